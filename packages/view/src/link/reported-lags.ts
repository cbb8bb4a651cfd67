/**
 * Tracks which data in an agent's cache is older than the rest. Another agent pushes apps into the cache, and responds
 * to each ping with the time up to which the cache is current. The response also lists two kinds of exception: "late"
 * apps and "slow" regions. This class applies the lists from the latest response.
 */
import type { AgentStatus } from "../wire/messages.js";

/** The cache's entries by app. `lateSinceMs` is the time up to which a late app is current. */
type Entries = ReadonlyMap<string, { lateSinceMs: number | undefined }>;

export class ReportedLags {
  lateApps: readonly string[] = [];
  /** How far each slow region is behind the rest of the cache. Undefined if the response listed no slow regions. */
  extraMsByRegion: ReadonlyMap<string, number> | undefined;

  /**
   * Stores each slow region's lag, relative to the rest of the cache.
   *
   * Say that a response confirms the time 5000, and lists `["syd", 600]`, so syd is current up to 4400. Normally, the
   * cache is now at 5000 too, and 600 is stored. But if an earlier response has confirmed 5100, the cache stays at
   * 5100. `cacheAheadMs` is then 100, and 700 is stored.
   */
  replaceSlowRegions(slow: AgentStatus["slow"], cacheAheadMs: number): void {
    this.extraMsByRegion = slow && new Map(slow.map(([region, ms]) => [region, Math.ceil(ms + cacheAheadMs)]));
  }

  /** Sets `lateSinceMs` in the late apps' entries. For a ping sent at 5000, `["shop", 300]` sets it to 4700. */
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
