/**
 * The view is an agent's in-memory cache of the apps that clients look up. The first request for an app subscribes to
 * it, after which its changes are pushed to the agent. An app that nobody requests any more is dropped. Every interface
 * formats its responses from the view's `AppSnapshot`, and may cache them while that snapshot is current.
 *
 * `peek` and `poll` return at once, even if the snapshot `isPending` because a region has yet to send the app.
 * `settled` waits for that region, and `watch` reports later changes. Each takes the caller's need: the endpoints of
 * this region only (`own`), those of all regions (`endpoints`), or every column (`rows`).
 */
import { AppError } from "@patina/base";
import type { EndpointRules } from "@patina/endpoints";
import type { Location } from "@patina/placement";
import type { Cancel } from "./clock.js";
import { Entries, type ViewOptions } from "./entries.js";
import type { Need, AppSnapshot } from "./app-snapshot.js";
import { resolveSpelling } from "./resolve-spelling.js";
import { columnsOf, hasColumns } from "./wire/parts.js";

export class View {
  readonly #options: ViewOptions;
  /** Holds the cached apps, subscribes to new ones, and drops idle ones. */
  readonly #entries: Entries;
  #waitingRequests = 0;
  #isInBackground = false;

  constructor(options: ViewOptions) {
    this.#options = options;
    this.#entries = new Entries(options);
  }

  /** The number of subscribed apps, including unknown names. */
  get size(): number {
    return this.#entries.size;
  }

  /** The known regions, with their locations. */
  get regions(): ReadonlyMap<string, Location | undefined> {
    return this.#options.source.regions;
  }

  /** The cheapest need that includes every column that these rules read. */
  needFor(rules: EndpointRules): Need {
    return hasColumns(this.#options.source.columns, columnsOf(rules)) ? "endpoints" : "rows";
  }

  /** Whether some region is known to have the app. It does not subscribe to the app. */
  isKnown(app: string): boolean {
    return this.#options.source.isKnown(app);
  }

  /** Whether a caller watches the app, or has asked for it recently. */
  isFollowed(app: string): boolean {
    return this.#entries.highestNeed(app) !== undefined;
  }

  /** Adds an entry for an app to which the source has already subscribed. Throws like `peek`. */
  adopt(app: string, need: Need): void {
    this.#entries.getOrAdd(app, need);
  }

  /** The app as it is known now. Throws `bad-request` for a name that no app can have, and `too-many`. */
  peek(app: string, need: Need = "rows"): AppSnapshot {
    const entry = this.#entries.getOrAdd(app, need);
    const nowMs = this.#options.clock.monotonicMs();
    if (!this.#isInBackground) entry.askedMs = nowMs;
    const cached = entry.snapshot;
    const snapshot = cached !== undefined && nowMs < cached.expiresAtMs ? cached : this.#entries.buildSnapshot(entry);
    // If a machine is moving between this region and another, only the other region can tell whether it still counts.
    if (need === "own" && hasMovingMachine(snapshot)) return this.peek(app, "endpoints");
    return snapshot;
  }

  /**
   * Like `peek`, for clients that poll. If the app is large, `notePolled` pins its snapshot: for a short time, further
   * polls get the same one even if the app changes.
   */
  poll(app: string, need: Need): AppSnapshot {
    if (this.#isInBackground) return this.peek(app, need);
    const entry = this.#entries.getOrAdd(app, need);
    const nowMs = this.#options.clock.monotonicMs();
    const pinned = entry.pinned(nowMs);
    if (pinned !== undefined) return pinned;
    const snapshot = this.peek(app, need);
    entry.notePolled(snapshot, nowMs);
    return snapshot;
  }

  /**
   * Runs reads that do not count as requests. Otherwise, refreshing a cache after each change would keep a busy app
   * subscribed for ever, although no client asks for it.
   */
  inBackground<T>(read: () => T): T {
    this.#isInBackground = true;
    try {
      return read();
    } finally {
      this.#isInBackground = false;
    }
  }

  /**
   * Resolves an app's name case-insensitively, preferring the exact spelling, then lower case, then any other. If it
   * returns undefined, wait for `settled` with the lower-case name.
   */
  appNamed(name: string, need: Need = "endpoints"): string | undefined {
    return resolveSpelling(this, name, need);
  }

  /**
   * Calls `done` with the first snapshot that is not waiting for a region, immediately if there is one. Throws like
   * `peek`.
   */
  settled(app: string, done: (snapshot: AppSnapshot) => void, need: Need = "rows"): void {
    const first = this.poll(app, need);
    if (!first.isPending) return done(first);
    const watchedNeed = need === "own" ? "endpoints" : need; // `watch` always covers all regions.
    this.#waitUntilSettled(app, watchedNeed, first, done);
  }

  /** Checks the app after each change, and when its snapshot expires, which is when it stops waiting for a region. */
  #waitUntilSettled(
    app: string,
    need: Exclude<Need, "own">,
    first: AppSnapshot,
    done: (it: AppSnapshot) => void,
  ): void {
    const { clock } = this.#options;
    const readApp = (): AppSnapshot => this.peek(app, need);
    const msUntilExpiry = ({ expiresAtMs }: AppSnapshot): number => Math.max(1, expiresAtMs - clock.monotonicMs());
    let cancelCheck: Cancel | undefined;
    const stopWaiting = this.admitWaiting();
    const stopWatching = this.watch(app, () => checkAfter(0), need);
    checkAfter(msUntilExpiry(first));

    function checkAfter(delayMs: number): void {
      cancelCheck?.();
      cancelCheck = clock.after(delayMs, () => {
        const snapshot = readApp();
        if (snapshot.isPending) return checkAfter(msUntilExpiry(snapshot));
        stopWaiting();
        stopWatching();
        done(snapshot);
      });
    }
  }

  /** Counts a waiting request until the returned function is called. Throws `too-many`. */
  admitWaiting(): () => void {
    const { waitingMax } = this.#options.config;
    if (this.#waitingRequests >= waitingMax)
      throw new AppError("too-many", `${waitingMax} resolutions are under way`, { hint: "Ask another agent." });
    this.#waitingRequests++;
    return () => void this.#waitingRequests--;
  }

  /**
   * Keeps the app subscribed until the returned function is called. The listener is called when the last snapshot
   * becomes outdated. It must not read the app synchronously, because the change may be only half applied. Throws like
   * `peek`.
   */
  watch(app: string, listener: () => void, need: Exclude<Need, "own"> = "rows"): () => void {
    return this.#entries.addListener(this.#entries.getOrAdd(app, need), listener);
  }

  close(): void {
    this.#entries.close();
  }
}

/** Takes a snapshot with the need `own`, which lists no region but this one. */
function hasMovingMachine({ placement }: AppSnapshot): boolean {
  return Object.keys(placement.regions[0]?.moves ?? {}).length > 0;
}
