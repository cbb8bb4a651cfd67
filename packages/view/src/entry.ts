/**
 * One app in an agent's in-memory cache (the view). The entry holds the app's current snapshot, from which responses
 * are formatted and cached. A change calls `invalidate`, and the next request calls `compose` for a new snapshot.
 *
 * Formatting a large app is slow, so its old snapshot can survive a change in two ways:
 * - It is renewed, with its cached responses, if the change turns out not to affect any endpoint.
 * - It is pinned for a moment, during which polling clients get it although it is outdated.
 */
import { callerList } from "@patina/placement";
import {
  type AppChangeKind,
  type Composed,
  type SnapshotOwner,
  type Need,
  AppSnapshot,
  type ViewSource,
} from "./app-snapshot.js";
import { type Pin, pinIfLarge } from "./snapshot-pin.js";
import { machineCount } from "./wire/parts.js";

/**
 * Only an app of at least this size reuses its snapshot after an irrelevant change. For a smaller app, comparing two
 * snapshots takes longer than formatting the response again.
 */
const RENEWED_MACHINES_MIN = 32;

export class Entry implements SnapshotOwner {
  readonly app: string;
  /** Whether callers want only endpoints, or whole `rows`. An app has one entry for each need. */
  readonly need: Need;
  /** When a client last requested the app. */
  askedMs: number;
  /** An entry with listeners is never dropped. */
  listeners: Set<() => void> | undefined;
  /** Some region is known to have the app. */
  isKnown = false;
  /** The current snapshot, or undefined if the app has changed since it was built. */
  snapshot: AppSnapshot | undefined;
  /** The invalidated snapshot, kept in case the change turns out not to affect it. */
  #awaitingRenewal: AppSnapshot | undefined;
  /** The pinned snapshot, and the time until which it is served. */
  #pin: Pin | undefined;
  /** The regions and their locations when the last snapshot was built. */
  #regionsAtLastBuild: ViewSource["regions"] | undefined;
  /** A snapshot is pending while clients should wait for some region's data, and is ready otherwise. */
  #wasEverReady = false;
  #dependents: SnapshotOwner["dependents"] | undefined;
  readonly #composeAgain: (entry: Entry) => void;

  /** `refresh` calls this entry's `compose`, and supplies the data source for it. */
  constructor(app: string, need: Need, nowMs: number, refresh: (entry: Entry) => void) {
    this.app = app;
    this.need = need;
    this.askedMs = nowMs;
    this.#composeAgain = refresh;
  }

  /** Whether this snapshot may still be served. The call counts as a request for the app. */
  mayServe(snapshot: AppSnapshot, nowMs: number): boolean {
    this.askedMs = nowMs;
    if (this.pinned(nowMs) === snapshot) return true;
    // True if the snapshot is current or can be renewed now, and has not expired.
    return snapshot.recheck(nowMs);
  }

  /** Called by a snapshot's `recheck`. If a change has invalidated that snapshot, it is renewed or replaced now. */
  tryToRenew(snapshot: AppSnapshot): void {
    if (this.#awaitingRenewal === snapshot) this.#composeAgain(this);
  }

  /** Caches that were built from the snapshot. Unlike `listeners`, they do not keep the entry from being dropped. */
  get dependents(): SnapshotOwner["dependents"] {
    this.#dependents ??= new Set();
    return this.#dependents;
  }

  /** The snapshot that polling clients still get, whatever has changed since. */
  pinned(nowMs: number): AppSnapshot | undefined {
    if (this.#pin !== undefined && nowMs >= this.#pin.untilMs) this.#pin = undefined;
    return this.#pin?.snapshot;
  }

  /**
   * Pins the snapshot that a polling client has received, if the app is large and the snapshot is current and ready.
   */
  notePolled(snapshot: AppSnapshot, nowMs: number): void {
    const isCurrentAndReady = snapshot === this.snapshot && !snapshot.isPending;
    if (isCurrentAndReady && this.need !== "rows") this.#pin = pinIfLarge(snapshot, nowMs) ?? this.#pin;
  }

  /** Builds the app's current snapshot, or reuses the outdated one if no relevant column has changed. */
  compose(source: ViewSource, nowMs: number): AppSnapshot {
    const composed = source.compose(this.app, this.need);
    // Cached responses also depend on the regions' locations. `source.regions` is the same object until they change.
    const hasSameRegions = this.#regionsAtLastBuild === source.regions;
    const renewable = hasSameRegions ? this.#awaitingRenewal : undefined;
    this.#regionsAtLastBuild = source.regions;
    const latest = this.#withoutNeedlessWait(composed, source);
    this.#awaitingRenewal = undefined;
    if (!latest.isPending) this.#wasEverReady = true;

    // `renew` succeeds if the old and the latest data agree in all the columns that endpoints use.
    if (renewable?.renew(latest, source.columns) === true) this.snapshot = renewable;
    else this.snapshot = new AppSnapshot(latest, this, source.rules, nowMs);
    return this.snapshot;
  }

  /** If an app that is already being served spreads to another region, its clients do not wait for that region. */
  #withoutNeedlessWait(composed: Composed, source: ViewSource): Composed {
    if (!composed.isPending || !this.#wasEverReady) return composed;
    const { endpoints = [] } = callerList(composed, {}, { rules: source.rules });
    return endpoints.length > 0 ? { ...composed, isPending: false } : composed;
  }

  invalidate(nowMs: number, kind: AppChangeKind = "content"): void {
    // Dependent caches hear of every change, even if the snapshot is already invalid. They may have kept their copies
    // after the previous change, if that affected only the data's `age` and no machine.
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
