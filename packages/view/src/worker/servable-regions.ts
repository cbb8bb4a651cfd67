/**
 * Prepares an app's regions, which a router sent some time ago, for a worker to serve now. This file flags incomplete
 * rows, brings each region's age up to date, and leaves out the regions that have become too old.
 */
import { listsMachines, type PlacedRegion } from "@patina/placement";
import type { DetailLevel } from "../app-snapshot.ts";
import { withAddedAge } from "../sources/ages.ts";
import type { FleetPart } from "../wire/messages.ts";
import type { KeptRegion } from "./carry-over.ts";

/** Returns the regions that may still be served, and the earliest time at which any of them expires. */
export function servableRegions(appState: FleetPart, arrivedMs: number, need: DetailLevel, nowMs: number) {
  const received: readonly KeptRegion[] = appState.regions;
  // `short` says that the router has sent only the columns for endpoints, in every region.
  const hasOnlyEndpointColumns = appState.short;
  const regions: PlacedRegion[] = [];
  let expiresAtMs = Infinity;
  for (const { ageMaxMs = Infinity, shortened: isRegionShortened, ...reported } of received) {
    // A single region can also have incomplete rows, for example if the app exceeds that region's size limit.
    const hasPartialRows = listsMachines(reported) && (isRegionShortened ?? hasOnlyEndpointColumns) === true;
    // Incomplete rows are enough for endpoints, so only a caller that needs whole rows is warned with `shortened`.
    const flagged: PlacedRegion = need === "rows" && hasPartialRows ? { ...reported, shortened: true } : reported;

    const region = withAddedAge(flagged, nowMs - arrivedMs);
    // Most regions have no `ageMaxMs`. A region gets this limit when the worker switches to a router that lacks the
    // region's machines, and keeps serving the machines that the previous router sent.
    if (region.ageMs > ageMaxMs) continue;
    regions.push(region);
    expiresAtMs = Math.min(expiresAtMs, whenTooOld(region.ageMs, ageMaxMs, nowMs));
  }
  return { regions, expiresAtMs };
}

/** The first millisecond at which data that is now `ageMs` old exceeds `ageMaxMs`. */
export function whenTooOld(ageMs: number, ageMaxMs: number, nowMs: number): number {
  return nowMs + ageMaxMs - ageMs + 1;
}
