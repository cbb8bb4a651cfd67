/**
 * A link connects a router to a region, or a worker to the routers. It uses one of the agents (peers) at the other end,
 * its primary. This class records when none of them responds, so that later requests need not run into the same outage.
 * On a router, it also informs `ContactWatch`, which declares the region lost if that goes on for long.
 */
import { ContactWatch } from "./contact.js";
import type { LinkOptions } from "./options.js";
import { type Peers, SILENT } from "./peers.js";
import type { Round } from "./round.js";

interface Failure {
  readonly reason: string;
  readonly atMs: number;
  readonly kind: "timed-out" | "refused";
}

export class Outages<Part> {
  /** The last failed request of the present outage, or undefined if there is no outage. */
  current: Failure | undefined;
  /** Undefined on a worker, whose link is created without the option `isRegionSilent`. */
  readonly contactWatch: ContactWatch | undefined;
  readonly #options: LinkOptions<Part>;
  readonly #peers: Peers<Part>;

  constructor(options: LinkOptions<Part>, peers: Peers<Part>) {
    this.#options = options;
    this.#peers = peers;
    this.contactWatch = options.isRegionSilent === undefined ? undefined : new ContactWatch(options.config);
  }

  /** Classifies a failed request by the peers that it has `tried`, and those whose response is still `awaited`. */
  failureKindOf({ awaited, tried }: Round<Part>): Failure["kind"] {
    if (awaited.size > 0) return "timed-out";
    // Every connection was closed, which normally means a refusal. But the link itself closes connections that stay
    // `SILENT`, and in that case an earlier timeout is simply continuing.
    const continuesTimeout = this.current?.kind === "timed-out" && [...tried].every((it) => it.failure === SILENT);
    return continuesTimeout ? "timed-out" : "refused";
  }

  /** A failed request starts an outage only if the primary is unresponsive too. Returns whether the status changed. */
  noteFailure(failure: Failure): boolean {
    const wasWorking = this.current === undefined;
    if (!this.#peers.isPrimaryResponsive(failure.atMs, this.#options.config.failAfterMs)) this.current = failure;
    if (this.current === undefined) return false;
    const hasContactChanged = this.#updateContact();
    return hasContactChanged || wasWorking;
  }

  /** A response of the primary ends any outage. Returns whether the status changed. */
  noteResponse(): boolean {
    const endsOutage = this.current !== undefined;
    this.current = undefined;
    const hasContactChanged = this.#updateContact();
    return endsOutage || hasContactChanged;
  }

  /** Informs `contactWatch`, and returns whether its opinion of the region has changed. */
  #updateContact(): boolean {
    const watch = this.contactWatch;
    if (watch === undefined) return false;
    const { verdict: verdictBefore, isMinority: wasMinority } = watch;
    const { primary } = this.#peers;
    // A response counts as contact only if the agent can speak for its region: it has the region's rows, and knows
    // which members are running.
    if (this.current === undefined && primary?.speaksForRegion === true) {
      // An agent gets a roll call, the routers' list of running hosts, only if it reaches less than half of its region.
      const reachesOnlyMinority = primary.hasRollCall;
      watch.noteContact(this.#options.clock.monotonicMs(), reachesOnlyMinority);
    } else {
      this.#noteNoContact(watch);
    }
    return watch.verdict !== verdictBefore || watch.isMinority !== wasMinority;
  }

  /** Handles two cases: there is an outage, or an agent responds but cannot speak for its region. */
  #noteNoContact(watch: ContactWatch): void {
    const { clock, config } = this.#options;
    // A refused connection is noticed at once, whereas a timeout means that the outage began earlier.
    const noticedAfterMs = this.current?.kind === "timed-out" ? config.failAfterMs : 0;
    // An outage could be due to this router's own network, so it is blamed on the region only if no router hears it.
    const isRegionAtFault = (): boolean => this.current === undefined || this.#options.isRegionSilent?.() === true;
    watch.noteNoContact(clock.monotonicMs(), noticedAfterMs, isRegionAtFault);
  }
}
