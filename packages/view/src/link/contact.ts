/**
 * Decides when a region counts as lost. Only contact counts, and not the age of any data.
 *
 *   live ──unheard for lostAfterMs──► lost ──heard──► returning ──heard for returnAfterMs──► live
 *                                       ▲──unheard for lostAfterMs──┘
 *
 * A region skips `returning` if this router may have been the one that was cut off, unless the link fails again within that time.
 */
import type { Contact } from "@patina/endpoints";
import type { LinkConfig } from "../config.js";

export class ContactWatch {
  readonly #config: Pick<LinkConfig, "lostAfterMs" | "returnAfterMs">;
  #verdict: Contact | undefined;
  #unheardSinceMs: number | undefined;
  #heardSinceMs: number | undefined;
  #wasEverHeard = false;
  /** The present loss counts against the region. */
  #isBlamed = false;
  /** When the last loss ended that did not count against it. */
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

  /** How long the region has been heard without a break. */
  heardForMs(nowMs: number): number {
    return nowMs - (this.#heardSinceMs ?? nowMs);
  }

  heard(nowMs: number, isMinority: boolean): void {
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
   * `noticedAfterMs` is the silence that it took to notice. Earlier time does not count, since this process may have stood still.
   * `isRegionAtFault` says whether anything but this link shows that the region is in trouble.
   */
  unheard(nowMs: number, noticedAfterMs: number, isRegionAtFault: () => boolean): void {
    this.#heardSinceMs = undefined;
    this.#unheardSinceMs ??= nowMs - noticedAfterMs;
    if (nowMs - this.#unheardSinceMs < this.#config.lostAfterMs) return;
    this.#verdict = "lost";
    this.#isBlamed ||= this.#unheardSinceMs - this.#excusedMs < this.#config.returnAfterMs || isRegionAtFault();
  }
}
