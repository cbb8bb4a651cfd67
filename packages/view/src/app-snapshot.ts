/**
 * An `AppSnapshot` is the state of one app in an agent's in-memory cache (the view). HTTP, DNS and xDS format their
 * responses from a snapshot, and reuse those responses while the snapshot is valid. This file also declares the cache
 * entry that holds a snapshot (`SnapshotOwner`), and the source of the snapshot's data (`ViewSource`).
 */
import type { Endpoint, EndpointRules } from "@patina/endpoints";
import { callerList, type Location, type Placement, type Spellings, type TooOld } from "@patina/placement";
import { findTooOld } from "./too-old.ts";
import type { Columns } from "./wire/parts.ts";
import { patchOf } from "./wire/patch.ts";

/** The data in a snapshot, as `ViewSource.compose` returns it. */
export interface SnapshotData {
  /**
   * The app's machines by region, nearest first. Ages are as of the snapshot's creation, and are 0 for a region that is
   * sending its changes.
   */
  readonly placement: Omit<Placement, "endpoints">;
  /** True while the agent is waiting for a region or a router (a global index server) to send the app's first state. */
  readonly isPending: boolean;
  /** True while a worker that has just started is waiting for a peer's list, to replace that of its own replica. */
  readonly isProvisional?: boolean;
  /** True if the result is unknown, but a region or a router that is switching to restored data is about to tell. */
  readonly isUnsettled?: boolean;
  /** True if the app may run in further regions that this agent does not know about. */
  readonly hasPartialMap: boolean;
  /** True if a lookup need not wait for such regions: a router has ruled them out earlier, or there are no routers. */
  readonly expectsNoOtherRegion?: boolean | undefined;
  /** Other apps that a case-insensitive lookup of this name could mean. Set only for a lower-case name. */
  readonly names: Spellings | undefined;
  /** When the snapshot has to be rebuilt even if nothing changes, for example because a wait times out. */
  readonly expiresAtMs: number;
  /**
   * How far out of date the data may be now, in all regions or in the given ones. If one worker's changes arrive 30 s
   * late, its whole region counts as 30 s old, unless that region is in `ignoreLateWorkersIn`.
   */
  readonly ageMs: (nowMs: number, regions?: readonly string[], ignoreLateWorkersIn?: readonly string[]) => number;
}

export class AppSnapshot implements SnapshotData {
  placement: SnapshotData["placement"];
  /** If this or `isUnsettled` is true, callers should wait for a complete snapshot with `View.whenLoaded`. */
  readonly isPending: boolean;
  /** Pending for another reason than `isProvisional`, so that even a caller in a hurry has nothing to use. */
  readonly lacksData: boolean;
  readonly isProvisional: boolean;
  readonly isUnsettled: boolean;
  readonly hasPartialMap: boolean;
  readonly expectsNoOtherRegion: boolean | undefined;
  readonly names: Spellings | undefined;
  readonly expiresAtMs: number;
  readonly madeMs: number;
  /** The app's entry in the view, which knows whether the app has changed. */
  readonly #cacheEntry: SnapshotOwner;
  readonly #rules: EndpointRules;
  #sourceAgeMs: SnapshotData["ageMs"];
  /** The snapshot includes every change up to this time. Undefined until `beginAgeing` is called. */
  #completeUntilMs: number | undefined;

  constructor(data: SnapshotData, owner: SnapshotOwner, rules: EndpointRules, madeMs: number) {
    this.#cacheEntry = owner;
    this.#rules = rules;
    this.placement = data.placement;
    this.lacksData = data.isPending;
    this.isProvisional = data.isProvisional === true;
    this.isPending = this.lacksData || this.isProvisional;
    this.isUnsettled = data.isUnsettled === true;
    this.hasPartialMap = data.hasPartialMap;
    this.expectsNoOtherRegion = data.expectsNoOtherRegion;
    this.names = data.names;
    this.expiresAtMs = data.expiresAtMs;
    this.#sourceAgeMs = data.ageMs;
    this.madeMs = madeMs;
  }

  /** Lists all regions' endpoints. This evaluates every machine, so it is done on demand rather than for each change. */
  endpoints(): readonly Endpoint[] | undefined {
    return callerList(this, { regions: "all" }, { rules: this.#rules }).endpoints;
  }

  /** How far out of date the data may be. Once this snapshot has missed a change, its age keeps growing. */
  ageMs(nowMs: number, regions?: readonly string[], ignoreLateWorkersIn?: readonly string[]): number {
    const sourceAgeMs = this.#sourceAgeMs(nowMs, regions, ignoreLateWorkersIn);
    if (this.#completeUntilMs === undefined) return sourceAgeMs;
    const outdatedForMs = Math.ceil(nowMs - this.#completeUntilMs);
    return Math.max(sourceAgeMs, outdatedForMs);
  }

  /** Lists the regions and workers whose data is older than `maxAgeMs`, among all regions or the `wanted` ones. */
  tooOld(nowMs: number, maxAgeMs: number, wanted?: readonly string[]): TooOld[] {
    return findTooOld(this, nowMs, maxAgeMs, wanted);
  }

  /** Whether the app is unchanged, and this snapshot has not expired. The call has no side effects. */
  isLatest(nowMs: number): boolean {
    return this.#cacheEntry.snapshot === this && nowMs < this.expiresAtMs;
  }

  /**
   * Whether this snapshot may still be served. Unlike `isLatest`, this can stay true for a moment after a large app
   * changes, because a large app is slow to format again. The call counts as a request, so the app stays subscribed.
   */
  touchAndCheckServable(nowMs: number): boolean {
    return this.#cacheEntry.mayServe(this, nowMs);
  }

  /** Records that this snapshot has missed a change, so that `ageMs` tells its clients how outdated it is. */
  beginAgeing(nowMs: number): void {
    if (this.#completeUntilMs !== undefined) return;
    // An empty list of regions gives only the delay of the connections over which the data arrives.
    const connectionDelayMs = this.#sourceAgeMs(nowMs, []);
    this.#completeUntilMs = nowMs - connectionDelayMs;
  }

  /** Asks the cache entry to `renewIfEquivalent` this snapshot if the app has changed, and then returns `isLatest`. */
  renewAndCheckLatest(nowMs: number): boolean {
    this.#cacheEntry.tryToRenew(this);
    return this.isLatest(nowMs);
  }

  /**
   * Replaces this snapshot's data with `later` if callers would see no difference, for example because only an unused
   * column has changed. Responses that were formatted from this snapshot then stay valid. Returns true on success.
   */
  renewIfEquivalent(later: SnapshotData, neededColumns: Columns): boolean {
    if (statusFingerprint(this) !== statusFingerprint(later)) return false;
    const differsInColumns = patchOf(this.placement, later.placement, neededColumns) !== undefined;
    if (differsInColumns) return false;
    this.placement = later.placement;
    this.#sourceAgeMs = later.ageMs;
    this.#completeUntilMs = undefined;
    return true;
  }

  /** Counts as a request for the app. It is for a caller that serves requests from its own cache. */
  keepSubscribed(nowMs: number): void {
    this.#cacheEntry.askedMs = nowMs;
  }

  /**
   * The callbacks to run when the app changes or leaves the view. They do not keep the app subscribed. A callback must
   * not read the app synchronously, because the change may be only half applied.
   */
  get dependents(): SnapshotOwner["dependents"] {
    return this.#cacheEntry.dependents;
  }
}

/** Encodes the status fields for comparison. The expiry becomes a string, because JSON cannot express Infinity. */
function statusFingerprint(data: SnapshotData): string {
  const { isProvisional = false, hasPartialMap, expectsNoOtherRegion, names, expiresAtMs } = data;
  const waits = [data.isPending || isProvisional, isProvisional, data.isUnsettled === true];
  const { complete, result } = data.placement;
  const flags = [complete, waits, hasPartialMap, expectsNoOtherRegion];
  return JSON.stringify([result, flags, names, String(expiresAtMs)]);
}

/** The view's cache entry that holds a snapshot. */
export interface SnapshotOwner {
  /** Whether this snapshot may still be served. The call counts as a request for the app. */
  mayServe(snapshot: AppSnapshot, nowMs: number): boolean;
  /** If the app's last change may be irrelevant to callers, calls `snapshot.renewIfEquivalent` with the new data. */
  tryToRenew(snapshot: AppSnapshot): void;
  /** The current snapshot, or undefined if the app has changed since it was built. */
  readonly snapshot: AppSnapshot | undefined;
  readonly dependents: Set<(change: AppChangeKind | "dropped") => void>;
  /** When a client last requested the app. */
  askedMs: number;
}

/**
 * What may have changed about an app. `content` covers everything, and is assumed if no kind is given. `age` means that
 * the machines are the same, and only the agent's estimate of how far out of date they are has changed.
 */
export type AppChangeKind = "content" | "age";

/**
 * How much of an app a caller needs, from the cheapest to the most expensive:
 * - `own`: the endpoints in a worker's own region, which need no router.
 * - `endpoints`: the endpoints in all regions, which need only some columns.
 * - `rows`: every column.
 */
export type DetailLevel = "own" | "endpoints" | "rows";

/** Where a view gets its apps. A router reads them from the regions, and a worker from its own replica and a router. */
export interface ViewSource {
  /** Subscribes to as much of the app as `need` says, or unsubscribes if it is undefined. Call it before `compose`. */
  setSubscription(app: string, need: DetailLevel | undefined): void;
  /** Returns the data for a new snapshot. */
  compose(app: string, need: DetailLevel): SnapshotData;
  /** Whether some region is known to have the app. It has to be cheap. */
  isKnown(app: string): boolean;
  /** Whether the app's sender is unreachable, so that the cached machines could not be fetched again if dropped. */
  isIrreplaceable(app: string): boolean;
  /** The number of machines in all subscribed apps. */
  readonly machines: number;
  /** Each region's location. The map stays the same object until a region is added or removed. */
  readonly regions: ReadonlyMap<string, Location | undefined>;
  readonly rules: EndpointRules;
  /** The columns that are available at the detail level `endpoints`. */
  readonly columns: Columns;
  /** Adds a listener for apps that may have changed. An undefined `app` stands for all apps that were unknown. */
  onChanged(listener: (app: string | undefined, kind?: AppChangeKind) => void): void;
}
