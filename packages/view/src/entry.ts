/**
 * One app in an agent's in-memory cache (the view). The entry holds the app's current snapshot, from which responses
 * are formatted and cached. A change calls `invalidate`, and the next request calls `compose` for a new snapshot.
 *
 * Formatting a large app is slow, so an invalidated snapshot can stay in use in two ways:
 * - Renewal: `compose` compares the old snapshot with the new data. If no endpoint has changed, the old snapshot
 *   becomes current again, and its responses stay cached.
 * - Pinning: once a client has polled the app, polling clients get the same snapshot for a moment, despite any change.
 */
import { callerList } from "@patina/placement";
import {
  type AppChangeKind,
  type SnapshotData,
  type SnapshotOwner,
  type DetailLevel,
  AppSnapshot,
  type ViewSource,
} from "./app-snapshot.ts";
import { type Pin, pinIfLarge } from "./snapshot-pin.ts";
import { machineCount } from "./wire/parts.ts";

/** Smaller apps are never renewed, because comparing their snapshots takes longer than formatting a new response. */
const RENEWED_MACHINES_MIN = 32;

export class Entry implements SnapshotOwner {
  readonly app: string;
  /** Whether callers want only endpoints, or whole `rows`. An app has one entry for each detail level. */
  readonly need: DetailLevel;
  /** When a client last requested the app. */
  askedMs: number;
  /** The callbacks of clients that watch the app. The view never drops an entry that has listeners. */
  listeners: Set<() => void> | undefined;
  /** Some region is known to have the app. */
  isKnown = false;
  /** The current snapshot, or undefined if the app has changed since it was built. */
  snapshot: AppSnapshot | undefined;
  /** The invalidated snapshot that the next `compose` tries to renew. */
  #awaitingRenewal: AppSnapshot | undefined;
  /** The pinned snapshot, and the time until which it is served. */
  #pin: Pin | undefined;
  /** The regions and their locations when the last snapshot was built. */
  #regionsAtLastBuild: ViewSource["regions"] | undefined;
  /** Whether any snapshot so far was ready, which means that it was not waiting for a region's data (`isPending`). */
  #wasEverReady = false;
  #dependents: SnapshotOwner["dependents"] | undefined;
  readonly #composeAgain: (entry: Entry) => void;

  /** `refresh` must call `entry.compose`. It is a callback because the entry does not hold the data source. */
  constructor(app: string, need: DetailLevel, nowMs: number, refresh: (entry: Entry) => void) {
    this.app = app;
    this.need = need;
    this.askedMs = nowMs;
    this.#composeAgain = refresh;
  }

  /** Whether this snapshot may still be served. The call counts as a request for the app. */
  mayServe(snapshot: AppSnapshot, nowMs: number): boolean {
    this.askedMs = nowMs;
    if (this.pinned(nowMs) === snapshot) return true;
    // Otherwise it must be current and unexpired. This call first comes back to `tryToRenew` below.
    return snapshot.renewAndCheckLatest(nowMs);
  }

  /** If this snapshot is awaiting renewal, runs `compose`, which either renews or replaces the snapshot. */
  tryToRenew(snapshot: AppSnapshot): void {
    if (this.#awaitingRenewal === snapshot) this.#composeAgain(this);
  }

  /**
   * The callbacks of caches that were built from the snapshot. Unlike `listeners`, they do not keep the entry alive.
   */
  get dependents(): SnapshotOwner["dependents"] {
    this.#dependents ??= new Set();
    return this.#dependents;
  }

  /** Returns the pinned snapshot, unless the pin has expired. */
  pinned(nowMs: number): AppSnapshot | undefined {
    if (this.#pin !== undefined && nowMs >= this.#pin.untilMs) this.#pin = undefined;
    return this.#pin?.snapshot;
  }

  /**
   * Pins the snapshot that a polling client has received, if the app is large and the snapshot is current and ready.
   * A snapshot of whole rows is never pinned.
   */
  notePolled(snapshot: AppSnapshot, nowMs: number): void {
    const isCurrentAndReady = snapshot === this.snapshot && !snapshot.isPending;
    if (isCurrentAndReady && this.need !== "rows") this.#pin = pinIfLarge(snapshot, nowMs) ?? this.#pin;
  }

  /**
   * Reads the app from the source, and returns the current snapshot: the renewed one if possible, or else a new one.
   */
  compose(source: ViewSource, nowMs: number): AppSnapshot {
    const data = source.compose(this.app, this.need);
    // Cached responses also depend on the regions' locations, so a new `source.regions` object rules out a renewal.
    const hasSameRegions = this.#regionsAtLastBuild === source.regions;
    const renewable = hasSameRegions ? this.#awaitingRenewal : undefined;
    this.#regionsAtLastBuild = source.regions;
    const latest = this.#withoutNeedlessWait(data, source);
    this.#awaitingRenewal = undefined;
    if (!latest.isPending) this.#wasEverReady = true;

    // `renewIfEquivalent` succeeds if the old and the latest data agree in all the columns that endpoints use.
    if (renewable?.renewIfEquivalent(latest, source.columns) === true) this.snapshot = renewable;
    else this.snapshot = new AppSnapshot(latest, this, source.rules, nowMs);
    return this.snapshot;
  }

  /**
   * Clears `isPending` if the app was ready before, and still has endpoints. When an app spreads from iad to fra,
   * clients thus keep getting iad's endpoints, instead of waiting for fra's data.
   */
  #withoutNeedlessWait(data: SnapshotData, source: ViewSource): SnapshotData {
    if (!data.isPending || !this.#wasEverReady) return data;
    const { endpoints = [] } = callerList(data, { regions: "all" }, { rules: source.rules });
    return endpoints.length > 0 ? { ...data, isPending: false } : data;
  }

  invalidate(nowMs: number, kind: AppChangeKind = "content"): void {
    // Notify the dependents even if the snapshot is already invalid. A dependent may have ignored an earlier `age`
    // change, which affects no machine, and must still hear of a `content` change that follows.
    for (const dependent of this.#dependents ?? []) dependent(kind);
    const { snapshot } = this;
    if (snapshot === undefined) return;
    // A pinned snapshot is still served, so the age that it reports must grow from now on.
    if (snapshot === this.#pin?.snapshot) snapshot.beginAgeing(nowMs);
    this.snapshot = undefined;
    // Renewal compares only the endpoints' columns, so it would hide changes from callers that want whole rows.
    if (this.need !== "rows" && machineCount(snapshot.placement) >= RENEWED_MACHINES_MIN)
      this.#awaitingRenewal = snapshot;
    for (const listener of this.listeners ?? []) listener();
  }

  /** Call it when the view drops this entry. */
  end(): void {
    this.snapshot = undefined;
    this.#awaitingRenewal = undefined;
    this.#pin = undefined;
    for (const dependent of this.#dependents ?? []) dependent("dropped");
  }
}
