/**
 * Decides when a router (global index server) treats a region as lost, so that traffic goes to other regions. Only
 * contact over the router's connection (link) to the region counts, and not the age of any data. A region that comes
 * back is `returning` for a while, so that a flapping link does not move traffic back and forth.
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
import type { Contact } from "@patina/endpoints";
import type { LinkConfig } from "../config.js";

export class ContactWatch {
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
