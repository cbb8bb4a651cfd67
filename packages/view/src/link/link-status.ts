/**
 * Reports the health of a link, as the base class of `Link`. A link connects a router to a region's agents, or a worker
 * to the routers. One agent at the other end, the primary, sends the subscribed apps. `Part` is one app's state.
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

  /** The reason for the current outage, in which no agent responds. Undefined if there is no outage. */
  get failure(): string | undefined {
    return this.outages.current?.reason;
  }

  /** While the agents are timing out, a request fails only slowly. If they refuse connections, it fails at once. */
  get isTimingOut(): boolean {
    return this.outages.current?.kind === "timed-out";
  }

  /** The region's reachability: `lost` in a long outage, `returning` just after such an outage, or else undefined. */
  get contact(): Contact | undefined {
    return this.outages.contactWatch?.verdict;
  }

  get unbrokenContactMs(): number {
    return this.outages.contactWatch?.unbrokenContactMs(this.options.clock.monotonicMs()) ?? 0;
  }

  /** Whether the region responds, but the responding agent reaches less than half of the region's agents. */
  get isMinority(): boolean {
    return this.outages.contactWatch?.isMinority === true;
  }

  /** Unlike a stale primary, a primary that is still catching up with its cluster may lack even old rows. */
  get isPrimaryCatchingUp(): boolean {
    return this.peers.primary?.isBehind === true;
  }

  /** Whether the routers' index may lack some of this region's apps, because the region is timing out or lagging. */
  get isIndexUnreliable(): boolean {
    const isPrimaryStale = this.staleness.sinceMs !== undefined;
    const reportsLaggingMember = this.peers.primary?.isUneven === true;
    return this.isTimingOut || isPrimaryStale || reportsLaggingMember;
  }

  /** Whether the primary is responding, has current data, and is not cut off from other agents. */
  get isCurrent(): boolean {
    const primary = this.peers.primary;
    if (this.outages.current !== undefined || primary === undefined) return false;
    const hasCurrentReplica = !primary.isBehind && !primary.isStale;
    // `unreached` is 0 for a router that reaches every region, and for a worker that reaches half of its region or
    // more.
    const isWellConnected = primary.unreached === 0;
    return hasCurrentReplica && isWellConnected;
  }

  /** The workers that were most recently drained or removed. Undefined until a primary has reported them. */
  get excluded(): readonly string[] | undefined {
    return this.peers.primary?.excluded;
  }

  /** The shortest measured round-trip time, or undefined if there is no measurement yet. */
  get rttMs(): number | undefined {
    return this.peers.latency.shortestMs;
  }

  /** Whether the app's initial state may still arrive. */
  isAwaited({ part, failure, atMs: requestedAtMs }: Readonly<MirrorEntry<Part>>): boolean {
    if (part !== undefined || failure !== undefined) return false;
    if (this.outages.current === undefined) return true;
    // While agents refuse connections, each newly requested app triggers another attempt to connect. If this app was
    // requested after the last refusal, its attempt is still running, and may succeed.
    return this.outages.current.kind === "refused" && requestedAtMs > this.outages.current.atMs;
  }

  /**
   * Returns why one app's changes have stopped arriving, or undefined. Unlike `staleness`, this concerns the link's
   * cache rather than the primary's replica. A failover gets `failAfterMs` to finish.
   */
  whyStale({ failure, staleSinceMs }: Readonly<MirrorEntry<Part>>, nowMs: number): string | undefined {
    const isOverdue = staleSinceMs !== undefined && nowMs - staleSinceMs > this.options.config.failAfterMs;
    return this.failure ?? failure ?? (isOverdue ? "no agent has confirmed it yet" : undefined);
  }
}
