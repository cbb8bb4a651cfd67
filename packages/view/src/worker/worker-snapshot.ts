/**
 * Joins an app's machines in a worker's own region with those that a router has reported in the other regions. The
 * result is the data for one snapshot in the worker's cache, with its age and the time at which it expires.
 */
import { withTrustedCopies } from "@patina/endpoints";
import {
  asLocalIf,
  joinSpellings,
  type Location,
  nearestFirst,
  type PlacedRegion,
  placementOf,
  type Spellings,
} from "@patina/placement";
import type { SnapshotData } from "../app-snapshot.ts";
import { snapshotAgeFunction } from "../sources/snapshot-age.ts";
import { CHECK_EVERY_MS } from "./borrowed-region.ts";
import type { OtherRegions } from "./other-regions.ts";
import type { OwnOutage } from "./own-outage.ts";
import type { OwnRegion } from "./own-region.ts";
import type { OwnRegionState } from "./own-state.ts";

interface FoundApp {
  readonly app: string;
  /** The app in the worker's own region. `local.here` has the machines, or is undefined if the region lacks the app. */
  readonly local: OwnRegionState;
  /** What a router last reported about the app in all other regions. */
  readonly others: OtherRegions;
  /** How other regions spell the app's name. DNS needs this to find `Shop` under `shop`. */
  readonly remoteSpellings: Spellings | undefined;
  /** Whether the app's lookups stay in the caller's region. */
  readonly isLocal: boolean;
}

interface ThisWorker {
  readonly replica: OwnRegion;
  /** Decides when the worker's region is "lost": mostly unreachable for so long that clients should prefer others. */
  readonly outage: OwnOutage;
  readonly locations: ReadonlyMap<string, Location | undefined>;
}

export function workerSnapshot(found: FoundApp, worker: ThisWorker, nowMs: number): SnapshotData {
  const { app, local, others, remoteSpellings } = found;
  const { replica, outage } = worker;
  // `liveAge` measures the delay of the connection to a router, and is set only while that router is sending changes.
  const isRouterConnected = others.liveAge !== undefined;
  // A worker that reaches neither its region nor a router is probably isolated itself. The region can therefore become
  // lost only while a router is connected.
  const lostAtMs = isRouterConnected ? outage.lostAtMs : Infinity;
  const regions = listRegions(found, worker, isRouterConnected);
  const ownMissing = local.failure === undefined ? [] : [{ region: replica.name, reason: local.failure }];
  const placement = placementOf(app, regions, [...ownMissing, ...others.missing], others.isWhole === true);
  return {
    placement: asLocalIf(found.isLocal, placement),
    isPending: local.isPending === true || others.isPending === true, // A router's response is still on its way.
    isProvisional: local.isProvisional === true,
    // True if the app may run in further regions. Only a connected router can rule that out (`isWhole`).
    hasPartialMap: others.isWhole !== true,
    // True if lookups need not wait for further regions: a router ruled them out earlier, or there are no routers.
    expectsNoOtherRegion: others.expectsNoOtherRegion,
    names: joinSpellings(replica.spellingsOf(app), remoteSpellings),
    expiresAtMs: snapshotExpiryMs(local, others, lostAtMs, nowMs),
    ageMs: snapshotAge(local, others, regions, nowMs),
  };
}

/** The regions that have the app, with the nearest first. */
function listRegions(
  { local, others }: FoundApp,
  { replica, outage, locations }: ThisWorker,
  isRouterConnected: boolean,
) {
  // The labels are normally `{}`, and `{ contact: "lost" }` for a lost region.
  const labels = outage.labels(isRouterConnected, local.here);
  const unsorted = local.here === undefined ? [...others.regions] : [{ ...local.here, ...labels }, ...others.regions];
  const sorted = nearestFirst(unsorted, replica.name, (region) => locations.get(region));
  if (isRouterConnected) return sorted;
  // When a machine moves from iad to fra, iad keeps a copy of the machine's row. If fra later drops out of the app's
  // regions, the machine normally counts as gone. Without a router, however, the worker cannot tell whether the app has
  // really left fra. `withTrustedCopies` therefore keeps the machine listed from iad's copy.
  return sorted.map(withTrustedCopies);
}

/** When the snapshot must be built again, even if no change is reported. */
function snapshotExpiryMs(local: OwnRegionState, others: OtherRegions, lostAtMs: number, nowMs: number): number {
  const nextCheckMs = local.isPending === true || local.isProvisional === true ? nowMs + CHECK_EVERY_MS : Infinity;
  // If the worker's region is about to count as lost, rebuild the snapshot at that time to add the label `lost`.
  const ownRegionLossMs = nowMs < lostAtMs ? lostAtMs : Infinity;
  return Math.min(others.expiresAtMs, nextCheckMs, ownRegionLossMs);
}

/** Returns a function for the snapshot's age, which includes the delay of each connection that supplied its data. */
function snapshotAge(local: OwnRegionState, others: OtherRegions, regions: readonly PlacedRegion[], nowMs: number) {
  // If the app runs only in this region, the connection for the other regions supplies no machines, so its delay is
  // ignored.
  const runsOnlyHere = regions.length > 0 && others.regions.length === 0;
  // `local.liveAge` is set only while the replica is stale, when the worker reads its own region through a router too.
  const connectionDelays = [runsOnlyHere ? undefined : others.liveAge, local.liveAge].filter((it) => it !== undefined);
  return snapshotAgeFunction(regions, nowMs, connectionDelays);
}
