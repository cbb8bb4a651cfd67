/**
 * An agent caches apps that another agent pushes to it. In each response to a ping, the sender says up to which time it
 * has pushed all changes, and lists the apps and regions that lag behind that time. This class keeps the latest lists.
 */
import type { AgentStatus } from "../wire/messages.js";

/** The cache's entries by app. `lateSinceMs` is the time up to which a late app is current. */
type Entries = ReadonlyMap<string, { lateSinceMs: number | undefined }>;

export class ReportedLags {
  lateApps: readonly string[] = [];
  /** How far each slow region is behind the rest of the cache. Only a sender that covers many regions reports this. */
  extraMsByRegion: ReadonlyMap<string, number> | undefined;

  /**
   * `slow` has pairs of a region and its lag. For example, a response says "current up to 5000, but syd lags by 600",
   * so syd is current up to 4400. `cacheAheadMs` is normally 0. If an earlier response had already confirmed 5100, it
   * is 100, and syd is 700 behind the cache.
   */
  replaceSlowRegions(slow: AgentStatus["slow"], cacheAheadMs: number): void {
    this.extraMsByRegion = slow && new Map(slow.map(([region, ms]) => [region, Math.ceil(ms + cacheAheadMs)]));
  }

  /** Updates the cache's `entries`. `late` has pairs of an app and its lag, counted back from the time of the ping. */
  replaceLateApps(late: NonNullable<AgentStatus["late"]>, pingSentMs: number, entries: Entries): void {
    if (this.lateApps.length + late.length === 0) return;
    const lagMsByApp = new Map(late);
    // The previous list is included, so that `lateSinceMs` is cleared for the apps that have caught up.
    for (const app of [...this.lateApps, ...lagMsByApp.keys()]) {
      const entry = entries.get(app);
      const lagMs = lagMsByApp.get(app);
      if (entry !== undefined) entry.lateSinceMs = lagMs === undefined ? undefined : pingSentMs - lagMs;
    }
    this.lateApps = [...lagMsByApp.keys()];
  }
}
