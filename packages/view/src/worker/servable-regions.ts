/**
 * Prepares an app's regions, as a router sent them some time ago, to be served by a worker now. Their ages are brought
 * up to date, and those that have become too old are left out.
 */
import type { PlacedRegion } from "@patina/placement";
import type { Need } from "../app-snapshot.js";
import { aged } from "../sources/ages.js";
import type { FleetPart } from "../wire/messages.js";
import type { KeptRegion } from "./carry-over.js";

/** Returns the regions that may still be served, and when the first one expires. */
export function servableRegions(appState: FleetPart, arrivedMs: number, need: Need, nowMs: number) {
  const received: readonly KeptRegion[] = appState.regions;
  // To save space, the router may have sent only the columns that this worker has subscribed to.
  const isWholeAppShortened = appState.short;
  const regions: PlacedRegion[] = [];
  let expiresAtMs = Infinity;
  for (const { ageMaxMs = Infinity, shortened: isRegionShortened, ...reported } of received) {
    // Rows can be incomplete in this region alone, for example if the app is too large there, or in all regions.
    const hasPartialRows = hasRows(reported) && (isRegionShortened ?? isWholeAppShortened) === true;
    // Incomplete rows are enough for endpoints, so only a caller that needs whole rows is warned with `shortened`.
    const flagged: PlacedRegion = need === "rows" && hasPartialRows ? { ...reported, shortened: true } : reported;

    const region = aged(flagged, nowMs - arrivedMs);
    // Most regions have no age limit. One applies if the worker has switched to a router that lacks the region's
    // machines, and is still serving those from the previous router.
    if (region.ageMs > ageMaxMs) continue;
    regions.push(region);
    expiresAtMs = Math.min(expiresAtMs, whenTooOld(region.ageMs, ageMaxMs, nowMs));
  }
  return { regions, expiresAtMs };
}

/** False for a region that is only known from the index to have the app. */
export function hasRows({ source }: PlacedRegion): boolean {
  return source !== "index";
}

/** The first millisecond at which data that is now `ageMs` old exceeds `ageMaxMs`. */
export function whenTooOld(ageMs: number, ageMaxMs: number, nowMs: number): number {
  return nowMs + ageMaxMs - ageMs + 1;
}
