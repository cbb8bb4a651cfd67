/**
 * Tracks the apps and regions whose changes reach a cache (`Mirror`) more slowly than the rest. The agent that feeds
 * the cache lists them in each response to a ping, and each response replaces the previous lists.
 */
import type { AgentStatus } from "../wire/messages.js";

/** The cache's entries by app. `lateSinceMs` is the time up to which a late app is current. */
type Entries = ReadonlyMap<string, { lateSinceMs: number | undefined }>;

export class ReportedLags {
  lateApps: readonly string[] = [];
  /** On a worker, how much further behind than the rest of the cache each slow region is. */
  extraMsByRegion: ReadonlyMap<string, number> | undefined;

  /**
   * The response measures a slow region from the time that it confirms, but the cache may be ahead of that time. If the
   * response confirms 980, and the cache is current up to 990, a region reported as 100 ms behind is 110 ms behind.
   */
  replaceSlowRegions(slow: AgentStatus["slow"], cacheAheadMs: number): void {
    this.extraMsByRegion = slow && new Map(slow.map(([region, ms]) => [region, Math.ceil(ms + cacheAheadMs)]));
  }

  /** Sets `lateSinceMs` for each late app, and clears it for the apps that are no longer late. */
  replaceLateApps(late: NonNullable<AgentStatus["late"]>, pingSentMs: number, entries: Entries): void {
    if (this.lateApps.length + late.length === 0) return;
    const lagMsByApp = new Map(late);
    for (const app of [...this.lateApps, ...lagMsByApp.keys()]) {
      const entry = entries.get(app);
      const lagMs = lagMsByApp.get(app);
      if (entry !== undefined) entry.lateSinceMs = lagMs === undefined ? undefined : pingSentMs - lagMs;
    }
    this.lateApps = [...lagMsByApp.keys()];
  }
}
