/** Computes how far out of date the catalog of all apps may be. Its data is as old as its oldest region. */
import type { Clock } from "../clock.js";
import type { Borrowed } from "../worker/borrowed-region.js";
import type { CatalogRegion } from "./catalog-region.js";
import { linkLagMs } from "./link-lag.js";

/** The greatest lag among the connections (links) to the regions that have any apps. */
export function ageOfAllAppsMs(regions: Iterable<CatalogRegion>, clock: Clock): number {
  let oldestMs = 0;
  for (const { reader, machineCounts } of regions) {
    if (machineCounts.size === 0) continue;
    oldestMs = Math.ceil(Math.max(oldestMs, linkLagMs(reader.link, undefined, clock.monotonicMs())));
  }
  return oldestMs;
}

export function ageOfAppMs(app: string, regions: Iterable<CatalogRegion>, clock: Clock): number {
  let oldestMs = 0;
  for (const { reader, machineCounts } of regions) {
    if (!machineCounts.has(app)) continue;
    const nowMs = clock.monotonicMs();
    const fromLink = reader.link.mirror.get(app);
    // A worker whose replica of its own region is stale may have fetched the app through a router instead.
    const fromRouter = reader.viaRouter?.replacementFor(app, fromLink?.part);
    if (fromRouter === undefined) oldestMs = Math.ceil(Math.max(oldestMs, linkLagMs(reader.link, fromLink, nowMs)));
    else oldestMs = Math.max(oldestMs, ageViaRouterMs(fromRouter, nowMs));
  }
  return oldestMs;
}

/** The router's state may have been combined with rows of the stale replica, and is as old as its oldest source. */
function ageViaRouterMs(state: Borrowed, nowMs: number): number {
  const ageOfLocalRowsMs = state.staleMs;
  const ageOfSentRowsMs = state.part.age_ms ?? 0;
  const routerLagMs = state.ageMs(nowMs);
  return Math.max(ageOfLocalRowsMs, ageOfSentRowsMs, routerLagMs);
}
