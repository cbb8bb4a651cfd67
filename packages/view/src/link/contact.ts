/**
 * Decides when a router treats a region as lost, so that traffic goes to other regions. Only contact on the router's
 * link counts, and not the age of any data. A region that comes back is `returning` for a while, so that a flapping
 * link does not move traffic back and forth.
 *
 *   live ──no contact for lostAfterMs──► lost ──contact──► returning ──contact for returnAfterMs──► live
 *                                         ▲──no contact for lostAfterMs──┘
 *
 * A region skips `returning` if this router may itself have been isolated, unless the link then fails again within
 * `returnAfterMs`.
 */
import type { Contact } from "@patina/endpoints";
import type { LinkConfig } from "../config.js";

export class ContactWatch {
  readonly #config: Pick<LinkConfig, "lostAfterMs" | "returnAfterMs">;
  #verdict: Contact | undefined;
  #unheardSinceMs: number | undefined;
  #heardSinceMs: number | undefined;
  #wasEverHeard = false;
  /** The current outage is attributed to the region, rather than to this router. */
  #isBlamed = false;
  /** The end of the last outage that was not attributed to the region. */
  #excusedMs = -Infinity;
  #isMinority = false;

  constructor(config: Pick<LinkConfig, "lostAfterMs" | "returnAfterMs">) {
    this.#config = config;
  }

  /** Undefined for a live region. */
  get verdict(): Contact | undefined {
    return this.#verdict;
  }

  /** The region is live, but only a minority of its agents is left. */
  get isMinority(): boolean {
    return this.#isMinority && this.#verdict === undefined;
  }

  /** How long contact with the region has been unbroken. */
  heardForMs(nowMs: number): number {
    return nowMs - (this.#heardSinceMs ?? nowMs);
  }

  noteContact(nowMs: number, isMinority: boolean): void {
    this.#isMinority = isMinority;
    this.#unheardSinceMs = undefined;
    this.#heardSinceMs ??= nowMs;
    // A region that answers for the first time has not flapped, so it need not prove itself.
    const isProven = !this.#wasEverHeard || nowMs - this.#heardSinceMs >= this.#config.returnAfterMs;
    if (this.#verdict === "lost" && !this.#isBlamed) this.#excusedMs = nowMs;
    if (isProven) this.#isBlamed = false;
    this.#verdict = this.#isBlamed ? "returning" : undefined;
    this.#wasEverHeard = true;
  }

  /**
   * `noticedAfterMs` is how long the link needed to notice the failure. Earlier time does not count, because this
   * process may have been paused. `isRegionAtFault` says whether anything other than this link shows that the region is
   * in trouble.
   */
  noteNoContact(nowMs: number, noticedAfterMs: number, isRegionAtFault: () => boolean): void {
    this.#heardSinceMs = undefined;
    this.#unheardSinceMs ??= nowMs - noticedAfterMs;
    if (nowMs - this.#unheardSinceMs < this.#config.lostAfterMs) return;
    this.#verdict = "lost";
    // An outage that soon follows an excused one is attributed to the region, even without other evidence.
    const followsExcusedOutage = this.#unheardSinceMs - this.#excusedMs < this.#config.returnAfterMs;
    this.#isBlamed ||= followsExcusedOutage || isRegionAtFault();
  }
}
