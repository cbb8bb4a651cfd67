/**
 * Defines `AppSnapshot`, the state of one app at one moment in an agent's in-memory cache (the view). The view builds
 * it from the data that a `ViewSource` supplies. HTTP, DNS and xDS format their responses from a snapshot, and reuse
 * them for as long as it `isCurrent`.
 *
 * A change to the app normally replaces the snapshot. There are two exceptions:
 * - If only columns that its callers do not need have changed, `renew` updates the snapshot in place.
 * - A large app's outdated snapshot is still served for a moment. `beginAgeing` makes its reported age show that.
 */
import type { Endpoint, EndpointRules } from "@patina/endpoints";
import { callerList, type Location, type Placement, type Spellings, type TooOld } from "@patina/placement";
import type { Columns } from "./wire/parts.js";
import { patchOf } from "./wire/patch.js";

/**
 * What may have changed about an app. `content` covers everything, and is assumed if no kind is given. `age` means that
 * the machines are the same, and only the agent's estimate of how far out of date they are has changed.
 */
export type AppChangeKind = "content" | "age";

/** The data that a source supplies for one snapshot. */
export interface Composed {
  /**
   * The app's machines by region, nearest first. Ages are as of the snapshot's creation, and are 0 for a region that is
   * sending its changes.
   */
  readonly placement: Omit<Placement, "endpoints">;
  /** A region or a router has not sent the app's initial state yet, and may still do so. */
  readonly isPending: boolean;
  /** This agent's map of apps to regions is incomplete, so the app may run in further regions. */
  readonly hasPartialMap: boolean;
  /**
   * The worker still has a router's last response about the app, or has no routers, so it need not wait for further
   * regions.
   */
  readonly expectsNoOtherRegion?: boolean | undefined;
  /** Other apps that a case-insensitive lookup of this name could mean. Set only for a lower-case name. */
  readonly names: Spellings | undefined;
  /** When the snapshot has to be rebuilt even if nothing changes, for example because a wait times out. */
  readonly expiresAtMs: number;
  /**
   * How far out of date the data may be now, in all regions or in the given ones. A worker is "late" if its changes
   * have not all reached the agent that sends its region's data. One worker that is 30 s late makes its region 30 s
   * old, unless the region is listed in `withoutLate`.
   */
  readonly ageMs: (nowMs: number, regions?: readonly string[], withoutLate?: readonly string[]) => number;
}

/** The view's cache entry that holds a snapshot. */
export interface SnapshotOwner {
  /** Whether this snapshot may still be served. The call counts as a request for the app. */
  mayServe(snapshot: AppSnapshot, nowMs: number): boolean;
  /** Rebuilds the app if this snapshot was invalidated by a change that may turn out not to affect it. */
  tryToRenew(snapshot: AppSnapshot): void;
  /** The current snapshot, or undefined if the app has changed since it was built. */
  readonly snapshot: AppSnapshot | undefined;
  readonly dependents: Set<(change: AppChangeKind | "dropped") => void>;
  /** When a client last requested the app. */
  askedMs: number;
}

export class AppSnapshot implements Composed {
  placement: Composed["placement"];
  /** Callers should wait for `View.settled`. */
  readonly isPending: boolean;
  readonly hasPartialMap: boolean;
  readonly expectsNoOtherRegion: boolean | undefined;
  readonly names: Spellings | undefined;
  readonly expiresAtMs: number;
  readonly madeMs: number;
  readonly #owner: SnapshotOwner;
  readonly #rules: EndpointRules;
  /** The source's function for the age of its data, which takes the same arguments as `ageMs`. */
  #sourceAgeMs: Composed["ageMs"];
  /** Set once the app has changed, to the time up to which this snapshot includes every change. */
  #completeUntilMs: number | undefined;

  constructor(composed: Composed, owner: SnapshotOwner, rules: EndpointRules, madeMs: number) {
    this.#owner = owner;
    this.#rules = rules;
    this.placement = composed.placement;
    this.isPending = composed.isPending;
    this.hasPartialMap = composed.hasPartialMap;
    this.expectsNoOtherRegion = composed.expectsNoOtherRegion;
    this.names = composed.names;
    this.expiresAtMs = composed.expiresAtMs;
    this.#sourceAgeMs = composed.ageMs;
    this.madeMs = madeMs;
  }

  /** Whether this snapshot may still be served. The call counts as a request, so the app stays subscribed. */
  isCurrent(nowMs: number): boolean {
    return this.#owner.mayServe(this, nowMs);
  }

  /**
   * Whether the app is unchanged. Unlike `isCurrent`, this does not count as a request, and is false for the outdated
   * snapshot of a large app that polling clients still get for a moment.
   */
  isLatest(nowMs: number): boolean {
    return this.#owner.snapshot === this && nowMs < this.expiresAtMs;
  }

  /**
   * Adopts a later state if it differs only outside `columns`, so that responses cached for this snapshot stay valid.
   * Returns whether it did.
   */
  renew(later: Composed, columns: Columns): boolean {
    if (statusFingerprint(this) !== statusFingerprint(later)) return false;
    const differsInColumns = patchOf(this.placement, later.placement, columns) !== undefined;
    if (differsInColumns) return false;
    this.placement = later.placement;
    this.#sourceAgeMs = later.ageMs;
    this.#completeUntilMs = undefined;
    return true;
  }

  /** Whether the app is unchanged in the columns that its callers need. Finding out can cost a rebuild of the app. */
  recheck(nowMs: number): boolean {
    this.#owner.tryToRenew(this);
    return this.isLatest(nowMs);
  }

  /**
   * How far out of date the snapshot may be, in all regions or in the given `regions`. For the regions in
   * `withoutLate`, the delay of late workers is left out.
   */
  ageMs(nowMs: number, regions?: readonly string[], withoutLate?: readonly string[]): number {
    const sourceAgeMs = this.#sourceAgeMs(nowMs, regions, withoutLate);
    if (this.#completeUntilMs === undefined) return sourceAgeMs;
    const outdatedForMs = Math.ceil(nowMs - this.#completeUntilMs);
    return Math.max(sourceAgeMs, outdatedForMs);
  }

  /**
   * Lists what is older than `maxAgeMs`, in all regions or the `wanted` ones. This is only a region's late workers if
   * the rest is recent enough, and otherwise the whole region.
   */
  tooOld(nowMs: number, maxAgeMs: number, wanted?: readonly string[]): TooOld[] {
    const { regions, missing } = this.placement;
    return regions.flatMap(({ region, source, lateWorkers }): TooOld[] => {
      const isWanted = wanted === undefined || wanted.includes(region);
      if (!isWanted || this.ageMs(nowMs, [region]) <= maxAgeMs) return [];
      const wholeRegion = [{ region }];
      // If a region is unreachable or its agent is stale, all its data is old, whichever workers it reported as late.
      const isRegionResponding = source === "region" && !missing.some((it) => it.region === region);
      if (!isRegionResponding || lateWorkers === undefined) return wholeRegion;
      const withoutLate = [region];
      const areOtherWorkersRecent = this.ageMs(nowMs, [region], withoutLate) <= maxAgeMs;
      return areOtherWorkersRecent ? [{ region, workers: lateWorkers }] : wholeRegion;
    });
  }

  /**
   * Call it when the app has changed, but this snapshot will still be served for a moment. Its age grows from then on.
   */
  beginAgeing(nowMs: number): void {
    if (this.#completeUntilMs !== undefined) return;
    // An empty list of regions gives only the delay of the connections over which the data arrives.
    const connectionDelayMs = this.#sourceAgeMs(nowMs, []);
    this.#completeUntilMs = nowMs - connectionDelayMs;
  }

  /** Computes the endpoint list. This evaluates every machine, so it is done on demand rather than for each change. */
  endpoints(): readonly Endpoint[] | undefined {
    return callerList(this, {}, { rules: this.#rules }).endpoints;
  }

  /** Keeps the app subscribed, for a caller that serves requests from its own cache. */
  noteAsked(nowMs: number): void {
    this.#owner.askedMs = nowMs;
  }

  /**
   * Listeners that are called when the app changes or the view drops it. Unlike those of `View.watch`, they do not keep
   * the app subscribed. They must not read it synchronously, because the change may be only half applied.
   */
  get dependents(): SnapshotOwner["dependents"] {
    return this.#owner.dependents;
  }
}

/** The fields other than the regions. The expiry is a string, because JSON cannot express Infinity. */
function statusFingerprint(composed: Composed): string {
  const { isPending, hasPartialMap, expectsNoOtherRegion, names, expiresAtMs } = composed;
  const { complete, result } = composed.placement;
  return JSON.stringify([complete, result, isPending, hasPartialMap, expectsNoOtherRegion, names, String(expiresAtMs)]);
}

/**
 * How much of an app a caller needs, from the cheapest to the most expensive:
 * - `own`: the endpoints in a worker's own region, which need no router.
 * - `endpoints`: the endpoints in all regions, which need only some columns.
 * - `rows`: every column.
 */
export type Need = "own" | "endpoints" | "rows";

/** Where a view gets its apps. A router reads them from the regions, and a worker from its own replica and a router. */
export interface ViewSource {
  /**
   * Subscribes to the app for its callers' highest need, or unsubscribes if `need` is undefined. It is called before
   * `compose`.
   */
  want(app: string, need: Need | undefined): void;
  compose(app: string, need: Need): Composed;
  /** Whether some region is known to have the app. It has to be cheap. */
  isKnown(app: string): boolean;
  /** Whether the cached machines could not be fetched again, because their sender is unreachable. */
  isLastKnown(app: string): boolean;
  /** The number of machines in all subscribed apps. */
  readonly machines: number;
  /** The same object until a region comes or goes. */
  readonly regions: ReadonlyMap<string, Location | undefined>;
  readonly rules: EndpointRules;
  /** The columns that are available with the need `endpoints`. */
  readonly columns: Columns;
  /** The listener is called with an app that may have changed, or with undefined for all unknown names. */
  onChanged(listener: (app: string | undefined, kind?: AppChangeKind) => void): void;
}
