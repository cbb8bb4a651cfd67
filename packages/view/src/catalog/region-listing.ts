/**
 * A catalog lists the machines of all apps in all regions. This class decides whether the catalog includes one region,
 * and keeps the connection (`link`) to that region subscribed to all apps. A region is left out if its first load
 * fails, if it stays unreachable for too long, or if it has too many machines.
 */
import type { RegionLink } from "../sources/region-state.ts";
import { OversizeBackoff } from "./oversize-backoff.ts";

/**
 *   status    meaning                           are its machines listed?
 *   loading   its first load is in progress     yes, as they arrive
 *   known     all its apps have arrived         yes
 *   unknown   its first load has failed         no, until it responds again
 *   lost      it is missing for over `keepMs`   no
 *
 * A client that needs a complete list gets an error while a region is `unknown`. Once the region is `lost`, the
 * client gets the list without that region.
 */
export type RegionStatus = "loading" | "known" | "unknown" | "lost";

/**
 * How long a region may take to respond for the first time. Connecting to a distant region can outlast a request's
 * timeout, and a router that has just started would then serve lists without that region's machines.
 */
const FIRST_RESPONSE_WITHIN_MS = 5000;

export class RegionListing {
  readonly #link: RegionLink;
  readonly #addedMs: number;
  /** How long an unreachable region's machines stay listed. */
  readonly #keepMs: number;
  /** Tells the catalog to add or remove the region's machines. The catalog may react with `unlistAsTooLarge`. */
  readonly #onListedChange: () => void;
  /** Pauses the subscription after the region has turned out to have too many machines. */
  readonly #backoff: OversizeBackoff;
  #status: RegionStatus = "loading";
  /** Whether the catalog includes the region's machines. This is the last column of the table above. */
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

  get isTooLarge(): boolean {
    return this.#backoff.isPaused;
  }

  /** Derives the status from the link. The catalog calls it regularly, and whenever the link's status changes. */
  update(nowMs: number): void {
    this.#backoff.resumeIfDue(nowMs);
    if (this.#backoff.isPaused) return;
    this.#link.setSubscribedToAll(true);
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
    } else if (!this.#isStillConnecting(nowMs)) {
      this.#updateDuringLoad();
    }
  }

  #isStillConnecting(nowMs: number): boolean {
    const hasNeverResponded = this.#link.mirror.currentAtMs === -Infinity;
    return hasNeverResponded && this.#link.isTimingOut && nowMs - this.#addedMs < FIRST_RESPONSE_WITHIN_MS;
  }

  /** Restarts the subscription, which clears `mirror.isWhole`. A lost region must resend every app to be `known`. */
  #requestEveryAppAgain(): void {
    this.#link.setSubscribedToAll(false);
    this.#link.setSubscribedToAll(true);
  }

  #updateDuringLoad(): void {
    // An agent that has not caught up with its region may lack rows, so it counts as not responding.
    const isResponding = this.#link.failure === undefined && !this.#link.isPrimaryCatchingUp;
    if (this.#status === "loading" && !isResponding) return this.#setStatus("unknown");

    // If an `unknown` region responds again, list its apps as they arrive, so that small apps do not wait for large
    // apps. Do not do this for a region that was too large before: each retry would list its first apps, reach the
    // limit, and remove those apps again.
    const mayListPartialLoad = this.#status === "unknown" && !this.#backoff.wasEverTooLarge;
    if (mayListPartialLoad) this.#setListed(isResponding);
  }

  /** Also unsubscribes from the region. `update` retries after a long pause. */
  unlistAsTooLarge(nowMs: number): void {
    this.#backoff.pause(nowMs);
    // Treat the region like one that could never be reached: `unknown` for the first `keepMs`, and `lost` after that.
    const isNewRegion = nowMs - this.#addedMs <= this.#keepMs;
    this.#setStatus(isNewRegion ? "unknown" : "lost");
    this.#link.setSubscribedToAll(false);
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
