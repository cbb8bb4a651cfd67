/**
 * Decides whether the catalog of all apps lists one region's machines, and keeps the link to that region subscribed to
 * all apps. The link stores what it receives in its `mirror`. A region is in one of five states:
 *
 *   loading    listed     The first load is in progress.
 *   unknown    unlisted   The region stopped responding before every app had arrived.
 *   arriving   listed     It was `unknown`, but is responding again. Its public `status` is still `unknown`.
 *   known      listed     Every app has arrived.
 *   lost       unlisted   The link has failed, and nothing has been confirmed for `keepMs`.
 *
 * If a region takes the catalog over its limit of machines, the catalog calls `refuse`. The region then becomes
 * `unknown` or `lost`, is unsubscribed, and is requested again after a long pause.
 */
import type { RegionLink } from "../sources/region-answers.js";

export type RegionStatus = "loading" | "unknown" | "known" | "lost";

/**
 * The pause before retrying a region that was too large, and will probably send all its machines in vain again. It is a
 * multiple of the last load's duration, so that a slow connection stays free for updates to the routers' app index.
 */
const RETRY_TOO_MANY = { minMs: 60_000, maxMs: 3_600_000, timesLoad: 20 } as const;

export class RegionListing {
  readonly #link: RegionLink;
  readonly #addedMs: number;
  readonly #keepMs: number;
  readonly #onListedChange: () => void;
  /** `arriving` exists so that the apps that have arrived are listed while large ones are still loading. */
  #state: RegionStatus | "arriving" = "loading";
  /** When the region's machines were requested. Undefined once they have arrived. */
  #loadStartedAtMs: number | undefined;
  /** Set if the region was rejected for its size. It is not requested again before this time. */
  #retryAtMs: number | undefined;
  #wasEverRefused = false;

  constructor(link: RegionLink, nowMs: number, keepMs: number, onListedChange: () => void) {
    this.#link = link;
    this.#addedMs = nowMs;
    this.#loadStartedAtMs = nowMs;
    this.#keepMs = keepMs;
    this.#onListedChange = onListedChange;
  }

  get status(): RegionStatus {
    return this.#state === "arriving" ? "unknown" : this.#state;
  }

  get isListed(): boolean {
    return this.#state !== "unknown" && this.#state !== "lost";
  }

  get isRefused(): boolean {
    return this.#retryAtMs !== undefined;
  }

  /** Derives the status from the link. The catalog calls it regularly, and whenever the link's status changes. */
  update(nowMs: number): void {
    const link = this.#link;
    if (this.#retryAtMs !== undefined) {
      if (nowMs < this.#retryAtMs) return;
      this.#loadStartedAtMs = nowMs;
      this.#retryAtMs = undefined;
    }
    link.followAll(true);
    const unconfirmedForMs = nowMs - Math.max(this.#addedMs, link.mirror.currentAtMs);
    const isLost = link.failure !== undefined && unconfirmedForMs > this.#keepMs;
    const hasEveryApp = link.mirror.isWhole;
    if (isLost) {
      if (hasEveryApp) this.#requestEveryAppAgain();
      this.#setState("lost");
    } else if (hasEveryApp) {
      this.#setState("known");
    } else {
      this.#updateWhileAppsAreMissing();
    }
    // Check the state again: listing the region may have exceeded the catalog's limit, and made it call `refuse`.
    if (this.#state === "known") this.#loadStartedAtMs = undefined;
  }

  /** Subscribing anew clears `mirror.isWhole`, so a lost region is `known` only after it has sent everything again. */
  #requestEveryAppAgain(): void {
    this.#link.followAll(false);
    this.#link.followAll(true);
  }

  #updateWhileAppsAreMissing(): void {
    // A response does not count if its agent is behind the rest of its region.
    const isResponding = this.#link.failure === undefined && !this.#link.isBehind;
    if (this.#state === "loading" && !isResponding) return this.#setState("unknown");
    // A region that was rejected for its size is not listed early, or it would appear and disappear with every retry.
    if (this.#wasEverRefused) return;
    if (this.#state === "unknown" || this.#state === "arriving") this.#setState(isResponding ? "arriving" : "unknown");
  }

  refuse(nowMs: number): void {
    const { minMs, maxMs, timesLoad } = RETRY_TOO_MANY;
    const loadMs = nowMs - (this.#loadStartedAtMs ?? nowMs);
    this.#wasEverRefused = true;
    this.#retryAtMs = nowMs + Math.min(maxMs, Math.max(minMs, timesLoad * loadMs));
    // As in `update`, a region cannot be lost during its first `keepMs` in the catalog.
    const isNewRegion = nowMs - this.#addedMs <= this.#keepMs;
    this.#setState(isNewRegion ? "unknown" : "lost");
    this.#link.followAll(false);
  }

  /** Unlists a region that is being removed from the catalog. */
  end(): void {
    this.#setState("lost");
  }

  #setState(state: RegionStatus | "arriving"): void {
    const wasListed = this.isListed;
    this.#state = state;
    if (this.isListed !== wasListed) this.#onListedChange();
  }
}
