/**
 * Asks every region which apps have no healthy machine there, for `patina status` and the dashboard. An unreachable
 * region cannot answer, so its list is derived from the global index of apps. For example, if `fra` is unreachable,
 * every app that the index shows as serving in `fra` counts as unhealthy there.
 */
import { API } from "@patina/contract";
import { LRUCache } from "lru-cache";
import type { RegionUnhealthyApps } from "../overview-documents.ts";
import type { FleetSource } from "./fleet-source.ts";
import { CachedRequest } from "./latest.ts";
import { COUNT_EVERY_MS, RECENT_MS, REGION_PATIENCE_MS, REGIONS_MAX } from "./region-lists.ts";
import { UnreachableApps } from "./unreachable-apps.ts";

export interface AppListSource extends Pick<FleetSource, "map" | "indexedRegions" | "agents" | "index" | "localApps"> {
  /** Whether the region is unreachable. */
  readonly isSilent: (region: string) => Promise<boolean>;
}

export class UnhealthyAppLists {
  readonly #source: AppListSource;
  readonly #unreachableApps: UnreachableApps;
  /** Each region's last response. `refreshIfDue(ms)` waits at most `ms` for a new response. */
  readonly #responses = new LRUCache<string, CachedRequest<RegionUnhealthyApps | undefined>>({ max: REGIONS_MAX });

  constructor(source: AppListSource) {
    this.#source = source;
    this.#unreachableApps = new UnreachableApps(source);
  }

  /** The value is undefined for a reachable region without a recent response. */
  async fetchByRegion(): Promise<Map<string, RegionUnhealthyApps | undefined>> {
    const { indexedRegions, agents, isSilent: isUnreachable } = this.#source;
    const unreachable: string[] = [];
    const requests = indexedRegions().map(async (region) => {
      const ask = async () => agents.ask(region, async (client) => client.call(API.listHurtApps));
      const response = this.#responses.get(region) ?? new CachedRequest(ask, COUNT_EVERY_MS);
      this.#responses.set(region, response);
      // Every region is asked, but an unreachable one is not waited for.
      const refreshed = response.refreshIfDue(REGION_PATIENCE_MS);
      if (await isUnreachable(region)) unreachable.push(region);
      else await refreshed;
      const recentList = response.ageMs < RECENT_MS ? response.last?.value : undefined;
      if (recentList?.localApps !== undefined) this.#source.localApps.remember(region, recentList.localApps.patterns);
      return [region, recentList] as const;
    });
    const reportedLists = await Promise.all(requests);
    if (unreachable.length === 0) return new Map(reportedLists);
    // The list from the index replaces any earlier response of an unreachable region.
    const listsFromIndex = await this.#unreachableApps.listByRegion(unreachable);
    return new Map([...reportedLists, ...listsFromIndex]);
  }
}
