/**
 * Records a link's outages. A link connects a router to a region, or a worker to the routers. It reads from one of the
 * agents (peers) at the other end, the primary. An outage is a period in which no peer responds.
 *
 * On a router, this class also reports each success and failure to a `ContactWatch`, which declares the region lost
 * after a long time without contact.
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
  /** Decides whether the region is lost. It exists only on a router, whose links set the option `isRegionSilent`. */
  readonly contactWatch: ContactWatch | undefined;
  readonly #options: LinkOptions<Part>;
  readonly #peers: Peers<Part>;

  constructor(options: LinkOptions<Part>, peers: Peers<Part>) {
    this.#options = options;
    this.#peers = peers;
    this.contactWatch = options.isRegionSilent === undefined ? undefined : new ContactWatch(options.config);
  }

  /** Returns how a request has failed. It has timed out if any peer's response is still `awaited`. */
  failureKindOf({ awaited, tried }: Round<Part>): Failure["kind"] {
    if (awaited.size > 0) return "timed-out";
    // All connections that were tried have closed, which normally means that the peers refused. But during a long
    // timeout, the link closes the connections itself, with the reason `SILENT`. That still counts as a timeout.
    const continuesTimeout = this.current?.kind === "timed-out" && [...tried].every((it) => it.failure === SILENT);
    return continuesTimeout ? "timed-out" : "refused";
  }

  /**
   * Records a failed request, which counts as an outage only if the primary is unresponsive too. Returns true if an
   * outage has begun, or if the watch's verdict has changed.
   */
  noteFailure(failure: Failure): boolean {
    const wasWorking = this.current === undefined;
    if (!this.#peers.isPrimaryResponsive(failure.atMs, this.#options.config.failAfterMs)) this.current = failure;
    if (this.current === undefined) return false;
    const hasContactChanged = this.#updateContact();
    return hasContactChanged || wasWorking;
  }

  /** Records a response from the primary. Returns true if that ends an outage, or changes the watch's verdict. */
  noteResponse(): boolean {
    const endsOutage = this.current !== undefined;
    this.current = undefined;
    const hasContactChanged = this.#updateContact();
    return endsOutage || hasContactChanged;
  }

  /** Tells the watch whether there is contact with the region. Returns whether its verdict has changed. */
  #updateContact(): boolean {
    const watch = this.contactWatch;
    if (watch === undefined) return false;
    const { verdict: verdictBefore, isMinority: wasMinority } = watch;
    const { primary } = this.#peers;
    // A response counts as contact only if the agent can speak for its region: it has the region's rows, and knows
    // which members are running.
    if (this.current === undefined && primary?.speaksForRegion === true) {
      // `hasRollCall` means that the primary learns from the routers which members are running. An agent does that only
      // while it reaches less than half of its region.
      const reachesOnlyMinority = primary.hasRollCall;
      watch.noteContact(this.#options.clock.monotonicMs(), reachesOnlyMinority);
    } else {
      this.#noteNoContact(watch);
    }
    return watch.verdict !== verdictBefore || watch.isMinority !== wasMinority;
  }

  /** Reports a lack of contact: either no peer responds, or the primary responds but cannot speak for its region. */
  #noteNoContact(watch: ContactWatch): void {
    const { clock, config } = this.#options;
    // A refused connection is noticed at once, whereas a timeout means that the outage began earlier.
    const noticedAfterMs = this.current?.kind === "timed-out" ? config.failAfterMs : 0;
    // A lost region that was at fault must prove stable before it gets its traffic back. If the primary responds, the
    // network works, so the fault is the region's. An outage, however, could be a fault in this router's own network,
    // so it counts only if the region's heartbeats have stopped too (`isRegionSilent`).
    const isRegionAtFault = (): boolean => this.current === undefined || this.#options.isRegionSilent?.() === true;
    watch.noteNoContact(clock.monotonicMs(), noticedAfterMs, isRegionAtFault);
  }
}
