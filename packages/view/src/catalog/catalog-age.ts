/**
 * Computes the age of an agent's catalog of all apps, which says how far out of date the catalog may be. Each region
 * sends its apps over a connection (`reader.link`), and the region that lags most determines the age.
 */
import type { Clock } from "../clock.ts";
import { borrowedAgeMs } from "../worker/borrowed-region.ts";
import type { CatalogRegion } from "./catalog-region.ts";
import { linkLagMs } from "./link-lag.ts";

/** Returns the age of the whole catalog. Regions that are left out of the catalog do not count. */
export function ageOfAllAppsMs(regions: Iterable<CatalogRegion>, clock: Clock): number {
  const nowMs = clock.monotonicMs();
  let oldestMs = 0;
  for (const { reader, listing, machineCounts, laggingApps } of regions) {
    // A stale replica without apps may have missed the region's first ones.
    if (machineCounts.size === 0 && listing.status !== "known") continue;
    const { link } = reader;
    // With `undefined` in place of an app, `linkLagMs` measures the connection as a whole.
    oldestMs = Math.max(oldestMs, linkLagMs(link, undefined, nowMs));
    for (const app of laggingApps) oldestMs = Math.max(oldestMs, linkLagMs(link, link.mirror.get(app), nowMs));
  }
  return Math.ceil(oldestMs);
}

/** Returns the age of one app. Only the regions that run the app count, and a borrowed copy even if it is empty. */
export function ageOfAppMs(app: string, regions: Iterable<CatalogRegion>, clock: Clock): number {
  let oldestMs = 0;
  for (const { reader, machineCounts } of regions) {
    const lent = reader.borrowedCopy(app);
    if (lent !== undefined) oldestMs = Math.max(oldestMs, borrowedAgeMs(lent, clock.monotonicMs()));
    else if (machineCounts.has(app))
      oldestMs = Math.max(oldestMs, linkLagMs(reader.link, reader.link.mirror.get(app), clock.monotonicMs()));
  }
  return Math.ceil(oldestMs);
}
