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
  const lacksColumns = appState.short;
  const regions: PlacedRegion[] = [];
  let expiresAtMs = Infinity;
  for (const { ageMaxMs = Infinity, shortened: lacksLongValues, ...reported } of received) {
    // The flag `shortened` warns of incomplete rows. Only a caller that needs whole rows gets it.
    const hasPartialRows = hasRows(reported) && (lacksLongValues ?? lacksColumns) === true;
    const flagged: PlacedRegion = need === "rows" && hasPartialRows ? { ...reported, shortened: true } : reported;

    const region = aged(flagged, nowMs - arrivedMs);
    // A region has an age limit if its machines were kept from the previous router, because the new router has none.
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
