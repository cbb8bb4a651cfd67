/**
 * Computes how far out of date an agent's catalog of all apps may be. The catalog receives each region's apps over a
 * connection (`reader.link`), and is as old as the region that lags most.
 */
import type { Clock } from "../clock.js";
import type { Borrowed } from "../worker/borrowed-region.js";
import type { CatalogRegion } from "./catalog-region.js";
import { linkLagMs } from "./link-lag.js";

/** The greatest lag among the regions that have any apps. `machineCounts` has one entry for each app of a region. */
export function ageOfAllAppsMs(regions: Iterable<CatalogRegion>, clock: Clock): number {
  let oldestMs = 0;
  for (const { reader, machineCounts } of regions) {
    if (machineCounts.size === 0) continue;
    // With `undefined` in place of an app, `linkLagMs` measures the connection as a whole.
    oldestMs = Math.ceil(Math.max(oldestMs, linkLagMs(reader.link, undefined, clock.monotonicMs())));
  }
  return oldestMs;
}

/** The greatest lag of one app, among the regions in which it runs. */
export function ageOfAppMs(app: string, regions: Iterable<CatalogRegion>, clock: Clock): number {
  let oldestMs = 0;
  for (const { reader, machineCounts } of regions) {
    if (!machineCounts.has(app)) continue;
    const nowMs = clock.monotonicMs();
    // Normally, the catalog uses the app's last state from the connection, which `mirror` caches.
    const fromLink = reader.link.mirror.get(app);
    // But if this agent's replica of its own region is stale, a copy from a router (a global index server) may replace
    // that state. The age is that of whichever copy is in use.
    const fromRouter = reader.viaRouter?.replacementFor(app, fromLink?.part);
    if (fromRouter === undefined) oldestMs = Math.ceil(Math.max(oldestMs, linkLagMs(reader.link, fromLink, nowMs)));
    else oldestMs = Math.max(oldestMs, ageViaRouterMs(fromRouter, nowMs));
  }
  return oldestMs;
}

/** The copy travels from another agent of the region, through the router, to this agent. The worst delay counts. */
function ageViaRouterMs(copy: Borrowed, nowMs: number): number {
  // This is 0 unless no router is current any more, or the copy was combined with rows of the stale replica.
  const staleForMs = copy.staleMs;
  const sendingAgentLagMs = copy.part.age_ms ?? 0;
  const transitDelayMs = copy.ageMs(nowMs);
  return Math.max(staleForMs, sendingAgentLagMs, transitDelayMs);
}
