/**
 * The read-only half of `Link`, which reports its health. A link connects a router to a region's agents, or a worker to
 * the routers. One of these peers, the primary, sends the subscribed apps. `Part` is the type of one app's state.
 */
import type { Contact } from "@patina/endpoints";
import type { MirrorEntry } from "./mirror.js";
import type { LinkOptions } from "./options.js";
import type { Outages } from "./outages.js";
import type { Peers } from "./peers.js";
import { Staleness } from "./staleness.js";

export abstract class LinkStatus<Part> {
  /** Tracks since when the primary has been stale, which means that its replica may lack recent changes. */
  readonly staleness = new Staleness();
  protected abstract readonly options: LinkOptions<Part>;
  protected abstract readonly peers: Peers<Part>;
  protected abstract readonly outages: Outages<Part>;

  /** Why no agent is responding. Undefined while one is, and before the first request. */
  get failure(): string | undefined {
    return this.outages.current?.reason;
  }

  /**
   * The link has failed through timeouts rather than refused connections, so a request would take its whole deadline.
   */
  get isSilent(): boolean {
    return this.outages.current?.kind === "timed-out";
  }

  /** `lost` after a long outage, `returning` for a while after that, and undefined while the region counts as live. */
  get contact(): Contact | undefined {
    return this.outages.contactWatch?.verdict;
  }

  /** How long contact with the region has been unbroken. */
  get heardForMs(): number {
    return this.outages.contactWatch?.heardForMs(this.options.clock.monotonicMs()) ?? 0;
  }

  /** The region is live, but only a minority of its agents is left. */
  get isMinority(): boolean {
    return this.outages.contactWatch?.isMinority === true;
  }

  /**
   * Worse than stale: the primary has not caught up with its cluster, so it may lack even old rows. A link uses such an
   * agent only while no other responds.
   */
  get isBehind(): boolean {
    return this.peers.primary?.isBehind === true;
  }

  /** The routers' index of this region's apps may be outdated, even if the region's heartbeats are fresh. */
  get isIndexUnreliable(): boolean {
    const isPrimaryStale = this.staleness.sinceMs !== undefined;
    const reportsLaggingMember = this.peers.primary?.isUneven === true;
    return this.isSilent || isPrimaryStale || reportsLaggingMember;
  }

  /** The primary is responding, and reports that it lacks nothing. */
  get isCurrent(): boolean {
    const primary = this.peers.primary;
    if (this.outages.current !== undefined || primary === undefined) return false;
    const hasCurrentReplica = !primary.isBehind && !primary.isStale;
    // A router must reach every region, and a worker at least half of its own region.
    const isWellConnected = primary.unreached === 0;
    return hasCurrentReplica && isWellConnected;
  }

  /** The workers that were most recently drained or removed. Undefined until a primary has reported them. */
  get excluded(): readonly string[] | undefined {
    return this.peers.primary?.excluded;
  }

  /** Undefined before the first answer. */
  get rttMs(): number | undefined {
    return this.peers.latency.shortestMs;
  }

  /** Whether the app's initial state may still arrive. */
  isAwaited({ part, failure, atMs: requestedAtMs }: Readonly<MirrorEntry<Part>>): boolean {
    if (part !== undefined || failure !== undefined) return false;
    if (this.outages.current === undefined) return true;
    // If the agents have refused connections, each newly requested app triggers another attempt, which may succeed.
    return this.outages.current.kind === "refused" && requestedAtMs > this.outages.current.atMs;
  }

  /** Why the app's changes are not arriving. Undefined while they are, and during a short switch to another agent. */
  whyStale({ failure, staleSinceMs }: Readonly<MirrorEntry<Part>>, nowMs: number): string | undefined {
    const isOverdue = staleSinceMs !== undefined && nowMs - staleSinceMs > this.options.config.failAfterMs;
    return this.failure ?? failure ?? (isOverdue ? "no agent has confirmed it yet" : undefined);
  }
}
