/**
 * A catalog lists the machines of all apps in all regions. This class decides whether the catalog includes one region,
 * and keeps the connection (`link`) to that region subscribed to all apps. A region is left out if it is unreachable,
 * or if it has too many machines.
 */
import type { RegionLink } from "../sources/region-answers.js";

type State =
  /** Listed. The first load is in progress. */
  | "loading"
  /** Listed. Every app has arrived. */
  | "known"
  /** Not listed. The first load has failed. */
  | "unknown"
  /** Listed. An `unknown` region responds again, and its apps appear while large ones still load. */
  | "arriving"
  /** Not listed. The region has been unreachable for too long, or has grown too large. */
  | "lost";

export type RegionStatus = Exclude<State, "arriving">;

/**
 * The pause before retrying a region that was too large, and will probably send all its machines in vain again. It is a
 * multiple of the last load's duration, so that a slow connection stays free for updates to the routers' app index.
 */
const RETRY_TOO_MANY = { minMs: 60_000, maxMs: 3_600_000, timesLoad: 20 } as const;

export class RegionListing {
  readonly #link: RegionLink;
  readonly #addedMs: number;
  /** How long an unreachable region's machines stay listed. */
  readonly #keepMs: number;
  /** Notifies the catalog, which calls `refuse` at once if the newly listed machines exceed its limit. */
  readonly #onListedChange: () => void;
  #state: State = "loading";
  /** When the region's machines were requested. Undefined once they have arrived. */
  #loadStartedAtMs: number | undefined;
  /** Set if the region was rejected for its size. It is not requested again before this time. */
  #retryAtMs: number | undefined;
  #wasEverTooLarge = false;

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
    if (this.#retryAtMs !== undefined) {
      if (nowMs < this.#retryAtMs) return;
      this.#loadStartedAtMs = nowMs;
      this.#retryAtMs = undefined;
    }
    this.#link.followAll(true);
    this.#updateState(nowMs);
    if (this.#state === "known") this.#loadStartedAtMs = undefined;
  }

  #updateState(nowMs: number): void {
    const { currentAtMs: lastConfirmedMs, isWhole: hasEveryApp } = this.#link.mirror; // The link's received data.
    const dataAgeMs = nowMs - Math.max(this.#addedMs, lastConfirmedMs);
    const isLost = this.#link.failure !== undefined && dataAgeMs > this.#keepMs;
    if (isLost) {
      if (hasEveryApp) this.#requestEveryAppAgain();
      this.#setState("lost");
    } else if (hasEveryApp) {
      this.#setState("known");
    } else {
      this.#updateWhileAppsAreMissing();
    }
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
    if (this.#wasEverTooLarge) return;
    if (this.#state === "unknown" || this.#state === "arriving") this.#setState(isResponding ? "arriving" : "unknown");
  }

  /** Unlists a region that has too many machines, and unsubscribes from it. `update` retries after a long pause. */
  refuse(nowMs: number): void {
    const { minMs, maxMs, timesLoad } = RETRY_TOO_MANY;
    const loadMs = nowMs - (this.#loadStartedAtMs ?? nowMs);
    this.#wasEverTooLarge = true;
    this.#retryAtMs = nowMs + Math.min(maxMs, Math.max(minMs, timesLoad * loadMs));
    // A region cannot be lost during its first `keepMs` in the catalog.
    const isNewRegion = nowMs - this.#addedMs <= this.#keepMs;
    this.#setState(isNewRegion ? "unknown" : "lost");
    this.#link.followAll(false);
  }

  /** Unlists a region that is being removed from the catalog. */
  end(): void {
    this.#setState("lost");
  }

  #setState(state: State): void {
    const wasListed = this.isListed;
    this.#state = state;
    if (this.isListed !== wasListed) this.#onListedChange();
  }
}
