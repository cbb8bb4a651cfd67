/**
 * Joins an app's machines in a worker's own region with those that a router has reported in the other regions. The
 * result is the data for one snapshot in the worker's cache, with its age and the time at which it expires.
 */
import { withTrustedCopies } from "@patina/endpoints";
import { joinSpellings, type Location, nearestFirst, type PlacedRegion, type Spellings } from "@patina/placement";
import type { Composed } from "../app-snapshot.js";
import { snapshotAgeFunction } from "../sources/snapshot-age.js";
import { CHECK_EVERY_MS } from "./borrowed-region.js";
import { combineRegions } from "./combine-regions.js";
import type { OtherRegions } from "./other-regions.js";
import type { OwnOutage } from "./own-outage.js";
import type { OwnRegion } from "./own-region.js";
import type { OwnRegionState } from "./own-state.js";

interface FoundApp {
  readonly app: string;
  readonly local: OwnRegionState;
  readonly others: OtherRegions;
  /** How other regions spell the app's name. DNS needs this to find `Shop` under `shop`. */
  readonly remoteSpellings: Spellings | undefined;
}

interface ThisWorker {
  readonly replica: OwnRegion;
  /** Labels the own region as lost some time after the worker has stopped reaching most of it. */
  readonly outage: OwnOutage;
  readonly locations: ReadonlyMap<string, Location | undefined>;
}

export function workerSnapshot(found: FoundApp, worker: ThisWorker, nowMs: number): Composed {
  const { app, local, others, remoteSpellings } = found;
  const { replica, outage } = worker;
  // `liveAge` measures the delay of the connection to a router, and is set only while that router is sending changes.
  const hearsRouter = others.liveAge !== undefined;
  const lostAtMs = hearsRouter ? outage.lostAtMs : Infinity;
  const regions = listRegions(found, worker, hearsRouter);
  return {
    placement: combineRegions(app, regions, { name: replica.name, failure: local.failure }, others),
    isPending: local.isPending === true || others.isPending === true,
    hasPartialMap: others.isWhole !== true, // The app may run in regions that this worker does not know about.
    expectsNoOtherRegion: others.expectsNoOtherRegion,
    names: joinSpellings(replica.spellingsOf(app), remoteSpellings),
    expiresAtMs: snapshotExpiryMs(local, others, lostAtMs, nowMs),
    ageMs: snapshotAge(local, others, regions, nowMs),
  };
}

/** The regions that have the app, with the nearest first. */
function listRegions({ local, others }: FoundApp, { replica, outage, locations }: ThisWorker, hearsRouter: boolean) {
  const labels = outage.labels(hearsRouter);
  const unsorted = local.here === undefined ? [...others.regions] : [{ ...local.here, ...labels }, ...others.regions];
  const sorted = nearestFirst(unsorted, replica.name, (region) => locations.get(region));
  if (hearsRouter) return sorted;
  // A machine that moves between regions has a row in both for a while. Without a router, the absence of one of these
  // regions does not prove that the machine is gone, so the copy in the other is trusted and stays listed.
  return sorted.map(withTrustedCopies);
}

/** When the snapshot must be built again, even if no change is reported. */
function snapshotExpiryMs(local: OwnRegionState, others: OtherRegions, lostAtMs: number, nowMs: number): number {
  const nextCheckMs = local.isPending === true ? nowMs + CHECK_EVERY_MS : Infinity;
  const ownRegionLossMs = nowMs < lostAtMs ? lostAtMs : Infinity;
  return Math.min(others.expiresAtMs, nextCheckMs, ownRegionLossMs);
}

function snapshotAge(local: OwnRegionState, others: OtherRegions, regions: readonly PlacedRegion[], nowMs: number) {
  // An app that runs only in this region does not age with the link to the router.
  const runsOnlyHere = regions.length > 0 && others.regions.length === 0;
  const liveAges = [runsOnlyHere ? undefined : others.liveAge, local.liveAge].filter((it) => it !== undefined);
  return snapshotAgeFunction(regions, nowMs, liveAges);
}
