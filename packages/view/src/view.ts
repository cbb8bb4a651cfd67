/**
 * The view is an agent's in-memory cache of the apps that clients look up. The first request for an app subscribes to
 * the app, and its changes are then pushed to the agent. An app that nobody requests any more is dropped.
 *
 * A read returns an `AppSnapshot`, from which HTTP, DNS and xDS format their responses. Each read states its `need`:
 * - `own`: the endpoints in this region.
 * - `endpoints`: the endpoints in all regions.
 * - `rows`: every column, in all regions.
 *
 * Most calls that subscribe to an app can throw `too-many`, or `bad-request` for an invalid name.
 */
import { AppError, appNameProblem, asAppError } from "@patina/base";
import type { EndpointRules } from "@patina/endpoints";
import type { Location } from "@patina/placement";
import { Entries, type ViewOptions } from "./entries.ts";
import type { DetailLevel, AppSnapshot } from "./app-snapshot.ts";
import { resolveSpelling } from "./resolve-spelling.ts";
import { waitWhilePending } from "./wait-while-pending.ts";
import { columnsOf, hasColumns } from "./wire/parts.ts";

export class View {
  readonly #options: ViewOptions;
  /** Holds the cached apps, subscribes to new ones, and drops idle ones. */
  readonly #entries: Entries;
  #waitingRequests = 0;
  /** False during `inBackground`, when the agent reads for its own purposes. */
  #isClientRequest = true;
  #isClosed = false;

  constructor(options: ViewOptions) {
    this.#options = options;
    this.#entries = new Entries(options);
  }

  /**
   * Returns the app's latest snapshot without waiting. The snapshot `isPending` if a region has yet to send the app.
   */
  subscribeAndRead(app: string, need: DetailLevel = "rows"): AppSnapshot {
    const entry = this.#entries.getOrAdd(app, need);
    const nowMs = this.#options.clock.monotonicMs();
    if (this.#isClientRequest) entry.askedMs = nowMs; // Keeps the app subscribed.
    const cached = entry.snapshot;
    const snapshot = cached !== undefined && nowMs < cached.expiresAtMs ? cached : this.#entries.buildSnapshot(entry);
    // Suppose that a machine is moving from this region to fra. Whether to list the machine here depends on what fra
    // reports, so the app is read again with all regions.
    if (need === "own" && hasMovingMachine(snapshot)) return this.subscribeAndRead(app, "endpoints");
    return snapshot;
  }

  /** Like `subscribeAndRead`, but returns undefined if the name is invalid or the view is full. */
  subscribeIfPossible(app: string, need: DetailLevel = "rows"): AppSnapshot | undefined {
    try {
      return appNameProblem(app) === undefined ? this.subscribeAndRead(app, need) : undefined;
    } catch (thrown) {
      if (asAppError(thrown).code !== "too-many") throw thrown;
      return undefined;
    }
  }

  /**
   * Returns a snapshot like `subscribeAndRead`, but is cheaper for clients that poll a large app. A large app's
   * snapshot is "pinned" for a short time: further polls return the same snapshot, even if the app changes.
   */
  poll(app: string, need: DetailLevel): AppSnapshot {
    if (!this.#isClientRequest) return this.subscribeAndRead(app, need);
    const entry = this.#entries.getOrAdd(app, need);
    const nowMs = this.#options.clock.monotonicMs();
    const pinned = entry.pinned(nowMs);
    if (pinned !== undefined) return pinned;
    const snapshot = this.subscribeAndRead(app, need);
    entry.notePolled(snapshot, nowMs); // Pins the snapshot if the app is large.
    return snapshot;
  }

  /** Passes the app's snapshot to `done` once it is neither pending nor unsettled, which may be synchronously. */
  whenLoaded(app: string, done: (snapshot: AppSnapshot) => void, need: DetailLevel = "rows"): void {
    const first = this.poll(app, need);
    if (!first.isPending && !first.isUnsettled) return done(first);
    waitWhilePending(first, {
      clock: this.#options.clock,
      releaseSlot: this.acquireWaitingSlot(),
      watchApp: (listener) => this.watch(app, listener, need),
      readApp: () => this.subscribeAndRead(app, need),
      isClosed: () => this.#isClosed,
      done,
    });
  }

  /** Returns a function that releases the slot. Throws `too-many`. */
  acquireWaitingSlot(): () => void {
    const { waitingMax } = this.#options.config;
    if (this.#waitingRequests >= waitingMax)
      throw new AppError("too-many", `${waitingMax} resolutions are under way`, { hint: "Ask another agent." });
    this.#waitingRequests++;
    return () => {
      this.#waitingRequests--;
    };
  }

  /**
   * Keeps the app subscribed until the returned function is called. The listener is called when the last snapshot
   * becomes outdated. It must not read the app synchronously, because the change may be only half applied.
   */
  watch(app: string, listener: () => void, need: DetailLevel = "rows"): () => void {
    return this.#entries.addListener(this.#entries.getOrAdd(app, need), listener);
  }

  /**
   * Runs `read` without counting its reads as client requests. For example, the agent rereads an app after each change
   * to refresh a cache. If those reads counted, a busy app would stay subscribed for ever without any client.
   */
  inBackground<T>(read: () => T): T {
    this.#isClientRequest = false;
    try {
      return read();
    } finally {
      this.#isClientRequest = true;
    }
  }

  /**
   * Adds an entry, but no snapshot, for an app loaded from disk. `options.source` must already subscribe to the app.
   */
  adopt(app: string, need: DetailLevel): void {
    this.#entries.getOrAdd(app, need);
  }

  /**
   * Resolves an app's name case-insensitively, preferring the exact spelling, then lower case, then any other.
   * Undefined means that the answer is not known yet: wait for `whenLoaded` with the lower-case name.
   */
  appNamed(name: string, need: DetailLevel = "endpoints"): string | undefined {
    return resolveSpelling(this, name, need);
  }

  // Queries that subscribe to nothing.

  /** The number of subscribed apps, including unknown names. */
  get size(): number {
    return this.#entries.size;
  }

  /** The known regions, with their locations. */
  get regions(): ReadonlyMap<string, Location | undefined> {
    return this.#options.source.regions;
  }

  /** The cheapest need that includes every column that these rules read. */
  needFor(rules: EndpointRules): DetailLevel {
    return hasColumns(this.#options.source.columns, columnsOf(rules)) ? "endpoints" : "rows";
  }

  /** Whether some region is known to have the app. */
  isKnown(app: string): boolean {
    return this.#options.source.isKnown(app);
  }

  /** Whether a caller watches the app, or has asked for it recently. */
  isSubscribed(app: string): boolean {
    return this.#entries.highestNeed(app) !== undefined;
  }

  close(): void {
    this.#isClosed = true;
    this.#entries.close();
  }
}

/** Whether a machine is moving to or from this region. With the need `own`, `regions[0]` can only be this region. */
function hasMovingMachine({ placement }: AppSnapshot): boolean {
  return Object.keys(placement.regions[0]?.moves ?? {}).length > 0;
}
