/**
 * An agent caches apps by subscribing to them at another agent, over a connection called a link. If that sender fails,
 * the link switches to another sender, and this class requests all subscribed apps again. It limits the requests in
 * flight, so that a client that looks up a new app does not wait behind them all. With 2,000 apps and a limit of 500,
 * 500 are requested at once, and each arrival releases one more.
 *
 * Until the apps have arrived, their cached states may be out of date. The link reports that to clients as an age,
 * which it counts from `interruptedAtMs`.
 */

/**
 * If at most this many apps have yet to arrive, these "stragglers" are probably large. The link then reports their ages
 * one by one, instead of reporting its whole cache as old. It finds that out through `hasOnlyStragglers`.
 */
const STRAGGLERS_MAX = 16;

export class Resumption {
  /** The apps that have been requested again, but have not arrived. */
  readonly inFlight = new Set<string>();
  /** When the apps that have yet to arrive were last known to be current. Undefined once all have arrived. */
  interruptedAtMs: number | undefined;
  /** The apps that have yet to be requested again. */
  #queue: string[] = [];
  #hasSender = false;
  readonly #inFlightMax: number;
  readonly #entries: ReadonlyMap<string, { readonly isFollowed: boolean }>;
  readonly #sendRequest: (app: string) => void;

  /** `entries` is the link's cache, in which `isFollowed` marks the apps that are subscribed by name. */
  constructor(
    inFlightMax: number,
    entries: ReadonlyMap<string, { readonly isFollowed: boolean }>,
    sendRequest: (app: string) => void,
  ) {
    this.#inFlightMax = inFlightMax;
    this.#entries = entries;
    this.#sendRequest = sendRequest;
  }

  get hasQueuedApps(): boolean {
    return this.#queue.length > 0;
  }

  get hasOnlyStragglers(): boolean {
    const hasRequestedAll = this.#hasSender && !this.hasQueuedApps;
    return hasRequestedAll && this.inFlight.size <= STRAGGLERS_MAX;
  }

  /**
   * Call it when the link loses its sender, which had sent all changes up to `currentAtMs`. If some apps have not
   * arrived since the previous switch, they are older than that, so the earlier time stays.
   */
  interrupt(currentAtMs: number): void {
    this.interruptedAtMs ??= currentAtMs;
    this.#hasSender = false;
    this.#queue = [];
    this.inFlight.clear();
  }

  /** Call it when the link has a new sender. */
  start(): void {
    this.#hasSender = true;
    this.#queue = [...this.#entries].flatMap(([app, { isFollowed }]) => (isFollowed ? [app] : []));
    this.#requestMore();
  }

  /** Requests the app whatever the limit, unless it is already in flight. */
  requestEarly(app: string): void {
    if (!this.inFlight.has(app)) this.#request(app);
  }

  /** Call it when an app has arrived, or is no longer subscribed. */
  finish(app: string): void {
    if (this.inFlight.delete(app)) this.#requestMore();
  }

  #requestMore(): void {
    while (this.inFlight.size < this.#inFlightMax) {
      const app = this.#queue.pop();
      if (app === undefined) break;
      const isStillSubscribed = this.#entries.get(app)?.isFollowed === true;
      if (isStillSubscribed) this.#request(app);
    }
    if (this.inFlight.size === 0) this.interruptedAtMs = undefined;
  }

  #request(app: string): void {
    this.inFlight.add(app);
    this.#sendRequest(app);
  }
}
