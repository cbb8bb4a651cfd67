/**
 * A catalog lists the machines of all apps in all regions. This class decides whether the catalog includes one region,
 * and keeps the connection (`link`) to that region subscribed to all apps. A region is left out if it is unreachable,
 * or if it has too many machines.
 */
import type { RegionLink } from "../sources/region-answers.js";
import { OversizeBackoff } from "./oversize-backoff.js";

/**
 *   status    meaning                           are its machines listed?
 *   loading   its first load is in progress     yes, as they arrive
 *   known     all its apps have arrived         yes
 *   unknown   its first load has failed         no, until it responds again
 *   lost      it has been missing for long      no
 *
 * A client that needs a complete list gets an error while a region is `unknown`, but does without a `lost` one.
 */
export type RegionStatus = "loading" | "known" | "unknown" | "lost";

export class RegionListing {
  readonly #link: RegionLink;
  readonly #addedMs: number;
  /** How long an unreachable region's machines stay listed. */
  readonly #keepMs: number;
  /** Notifies the catalog, which calls `refuse` at once if the newly listed machines exceed its limit. */
  readonly #onListedChange: () => void;
  /** Pauses the subscription after the region has turned out to have too many machines. */
  readonly #backoff: OversizeBackoff;
  #status: RegionStatus = "loading";
  /** Follows from the status, except that an `unknown` region can be listed while it is loading again. */
  #isListed = true;

  constructor(link: RegionLink, nowMs: number, keepMs: number, onListedChange: () => void) {
    this.#link = link;
    this.#addedMs = nowMs;
    this.#backoff = new OversizeBackoff(nowMs);
    this.#keepMs = keepMs;
    this.#onListedChange = onListedChange;
  }

  get status(): RegionStatus {
    return this.#status;
  }

  get isListed(): boolean {
    return this.#isListed;
  }

  /** Whether the region is left out because of its size. */
  get isRefused(): boolean {
    return this.#backoff.isPaused;
  }

  /** Derives the status from the link. The catalog calls it regularly, and whenever the link's status changes. */
  update(nowMs: number): void {
    this.#backoff.resumeIfDue(nowMs);
    if (this.#backoff.isPaused) return;
    this.#link.followAll(true); // Subscribes to all apps.
    this.#updateStatus(nowMs);
    if (this.#status === "known") this.#backoff.noteLoadFinished();
  }

  #updateStatus(nowMs: number): void {
    const { currentAtMs: lastConfirmedMs, isWhole: hasEveryApp } = this.#link.mirror; // The link's received data.
    const dataAgeMs = nowMs - Math.max(this.#addedMs, lastConfirmedMs);
    const isLost = this.#link.failure !== undefined && dataAgeMs > this.#keepMs;
    if (isLost) {
      if (hasEveryApp) this.#requestEveryAppAgain();
      this.#setStatus("lost");
    } else if (hasEveryApp) {
      this.#setStatus("known");
    } else {
      this.#updateDuringLoad();
    }
  }

  /** Subscribing anew clears `mirror.isWhole`, so a lost region is `known` only after it has sent everything again. */
  #requestEveryAppAgain(): void {
    this.#link.followAll(false);
    this.#link.followAll(true);
  }

  #updateDuringLoad(): void {
    // A response does not count if its agent is behind the rest of its region.
    const isResponding = this.#link.failure === undefined && !this.#link.isBehind;
    if (this.#status === "loading" && !isResponding) return this.#setStatus("unknown");

    // If an `unknown` region responds again, its apps are listed as they arrive, without waiting for the large ones.
    // The exception is a region that has been too large, which would appear and disappear with every retry.
    const mayListPartialLoad = this.#status === "unknown" && !this.#backoff.wasEverTooLarge;
    if (mayListPartialLoad) this.#setListed(isResponding);
  }

  /** Unlists a region that has too many machines, and unsubscribes from it. `update` retries after a long pause. */
  refuse(nowMs: number): void {
    this.#backoff.pause(nowMs);
    // To clients, the region looks unreachable. Those that need a complete list get errors at first (`unknown`), and
    // do without the region (`lost`) if it is still too large `keepMs` after it was added.
    const isNewRegion = nowMs - this.#addedMs <= this.#keepMs;
    this.#setStatus(isNewRegion ? "unknown" : "lost");
    this.#link.followAll(false);
  }

  /** Unlists a region that is being removed from the catalog. */
  end(): void {
    this.#setStatus("lost");
  }

  #setStatus(status: RegionStatus): void {
    this.#status = status;
    this.#setListed(status === "loading" || status === "known");
  }

  #setListed(isListed: boolean): void {
    if (isListed === this.#isListed) return;
    this.#isListed = isListed;
    this.#onListedChange();
  }
}
