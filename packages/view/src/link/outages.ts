/**
 * Records a link's outages, the periods in which no peer responds.
 *
 * On a router, `Outages` also reports each success and failure to a `ContactWatch`, which declares the region lost
 * after a long time without contact.
 */
import type { Contact } from "@patina/endpoints";
import type { LinkConfig } from "../config.ts";
import type { LinkOptions } from "./options.ts";
import { type Peers, SILENT } from "./peers.ts";
import type { Round } from "./rounds.ts";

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
    if (this.current === undefined && primary?.speaksForRegion === true) {
      // An agent takes a roll call only while it reaches less than half of its region.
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

/**
 * Decides when a router treats a region as lost, so that traffic goes to other regions. Only contact over the router's
 * link to the region counts, and not the age of any data. A region that comes back is `returning` for a while, so that
 * a flapping link does not move traffic back and forth.
 *
 *   live ──no contact for lostAfterMs──► lost ──contact──► returning ──contact for returnAfterMs──► live
 *                                         ▲──no contact for lostAfterMs──┘
 *
 * If nothing else shows that the region was in trouble, this router may itself have been isolated. The outage is then
 * excused, and the region skips `returning`. A second outage within `returnAfterMs` is not excused.
 *
 * For example, if fra loses power, it is lost after 10 s, and live again a minute after it answers. If only this
 * router's cable was pulled, fra is live with its first answer.
 */
class ContactWatch {
  readonly #config: Pick<LinkConfig, "lostAfterMs" | "returnAfterMs">;
  #verdict: Contact | undefined;
  /** When the present outage began. Undefined while there is contact. */
  #unheardSinceMs: number | undefined;
  /** When the present unbroken contact began. Undefined during an outage. */
  #heardSinceMs: number | undefined;
  #wasEverHeard = false;
  /** The region must pass through `returning`. An outage that is not excused sets this until the region is live. */
  #mustProveStable = false;
  /** When the last excused outage ended. */
  #excusedOutageEndMs = -Infinity;
  #isMinority = false;

  constructor(config: Pick<LinkConfig, "lostAfterMs" | "returnAfterMs">) {
    this.#config = config;
  }

  /** Undefined for a live region. */
  get verdict(): Contact | undefined {
    return this.#verdict;
  }

  /** The region is live, but the responding agent reaches less than half of the region's agents. */
  get isMinority(): boolean {
    return this.#isMinority && this.#verdict === undefined;
  }

  /** Returns 0 during an outage. */
  unbrokenContactMs(nowMs: number): number {
    return nowMs - (this.#heardSinceMs ?? nowMs);
  }

  noteContact(nowMs: number, isMinority: boolean): void {
    this.#isMinority = isMinority;
    this.#unheardSinceMs = undefined;
    this.#heardSinceMs ??= nowMs;
    const endsExcusedOutage = this.#verdict === "lost" && !this.#mustProveStable;
    if (endsExcusedOutage) this.#excusedOutageEndMs = nowMs;

    const isContactStable = this.unbrokenContactMs(nowMs) >= this.#config.returnAfterMs;
    // A region that answers for the first time has not flapped, so it is live at once.
    if (isContactStable || !this.#wasEverHeard) this.#mustProveStable = false;
    this.#verdict = this.#mustProveStable ? "returning" : undefined;
    this.#wasEverHeard = true;
  }

  /**
   * The outage counts from `noticedAfterMs` ago, which is how long the link needed to notice it. It does not count from
   * the last contact, because this process may have been paused since then. `isRegionAtFault` says whether anything
   * other than this link shows that the region is in trouble.
   */
  noteNoContact(nowMs: number, noticedAfterMs: number, isRegionAtFault: () => boolean): void {
    this.#heardSinceMs = undefined;
    this.#unheardSinceMs ??= nowMs - noticedAfterMs;
    if (nowMs - this.#unheardSinceMs < this.#config.lostAfterMs) return;
    this.#verdict = "lost";
    // An outage that soon follows an excused one is attributed to the region, even without other evidence.
    const betweenOutagesMs = this.#unheardSinceMs - this.#excusedOutageEndMs;
    const followsExcusedOutage = betweenOutagesMs < this.#config.returnAfterMs;
    this.#mustProveStable ||= followsExcusedOutage || isRegionAtFault();
  }
}
