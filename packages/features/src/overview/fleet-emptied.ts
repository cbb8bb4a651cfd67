/**
 * Finds the fleet's "emptied" apps, which have recently lost their last endpoint, for example through a bad deployment.
 * `refresh` fetches each region's list of the apps that were emptied in that region. `find` merges the lists, and keeps
 * the local apps, and those that no other region serves.
 */
import type { PatinaClient } from "@patina/api";
import { type Answer, API } from "@patina/contract";
import {
  type AppPlace,
  byUrgency,
  EMPTIED_SHOWN_MS,
  type EmptiedApp,
  type EmptiedApps,
  type EmptiedIn,
  emptiedInFleet,
  summariseEmptied,
} from "@patina/health";
import type { View } from "@patina/view";
import { LRUCache } from "lru-cache";
import type { FleetSource } from "./fleet-source.ts";
import { CachedRequest } from "./latest.ts";
import { COUNT_EVERY_MS, forEachInBatches, RECENT_MS, REGION_PATIENCE_MS, REGIONS_MAX } from "./region-lists.ts";

type RegionList = Answer<typeof API.listEmptiedApps>;

/** How long to wait for further agents after a region's first response. It limits the delay from a frozen agent. */
const LONGER_HISTORY_WITHIN_MS = 300;

export interface Emptied {
  readonly summary: EmptiedApps;
  /** The emptied apps by name, most urgent first. */
  readonly apps: ReadonlyMap<string, EmptiedApp>;
}

interface Parts extends Pick<FleetSource, "localApps" | "indexedRegions" | "agents" | "index"> {
  /** Whether the region is unreachable. */
  readonly isSilent: (region: string) => Promise<boolean>;
  readonly view: Pick<View, "isSubscribed">;
}

export class FleetEmptied {
  readonly #source: Parts;
  /** Caches each region's last list. A `CachedRequest` fetches its list again at most once per `COUNT_EVERY_MS`. */
  readonly #listByRegion = new LRUCache<string, CachedRequest<RegionList>>({ max: REGIONS_MAX });

  constructor(parts: Parts) {
    this.#source = parts;
  }

  /** Fetches the regions' lists, and waits at most `REGION_PATIENCE_MS` for them. */
  async refresh(): Promise<void> {
    const requests = this.#source.indexedRegions().map(async (region) => {
      const latestList =
        this.#listByRegion.get(region) ??
        new CachedRequest<RegionList>(async () => this.#fetchLongestHistory(region), COUNT_EVERY_MS);
      this.#listByRegion.set(region, latestList);
      // Every region is asked, but an unreachable one is not waited for.
      const refreshed = latestList.refreshIfDue(REGION_PATIENCE_MS);
      if (!(await this.#source.isSilent(region))) await refreshed;
    });
    await Promise.all(requests);
  }

  /** Returns the emptied apps. `placesOf` gives an app's regions, each with the cause if it is unhealthy there. */
  async find(placesOf: (app: string) => readonly AppPlace[]): Promise<Emptied> {
    const { localApps, indexedRegions, index, view } = this.#source;
    // First merge the regions' lists by app, and note each region whose list is unavailable or limited.
    const reported = new Map<string, EmptiedIn[]>();
    const unchecked: { region: string; reason: string }[] = [];
    let isWhole = true; // Becomes false if a region has reached a size limit, so that the count may be too low.
    for (const region of indexedRegions()) {
      if (!index.isLoaded) {
        unchecked.push({ region, reason: "this agent is still catching up" });
        continue;
      }
      const latestList = this.#listByRegion.get(region);
      if (latestList?.last === undefined || latestList.ageMs >= RECENT_MS) {
        unchecked.push({ region, reason: latestList?.failure ?? "no answer in time" });
        continue;
      }
      const list = latestList.last.value;
      // A `limitation` says why the list may lack apps. Report that reason, but still use the listed apps.
      if (list.limitation !== undefined) unchecked.push({ region, reason: list.limitation });
      isWhole &&= list.isWhole;
      await forEachInBatches(list.apps, (emptied) => {
        const { app } = emptied;
        reported.set(app, [...(reported.get(app) ?? []), { region, emptied, ...localApps.markOf(app, region) }]);
      });
    }
    // Then keep the apps whose clients no other region serves.
    const apps: EmptiedApp[] = [];
    await forEachInBatches([...reported], ([app, reports]) => {
      const emptied = emptiedInFleet(reports, placesOf(app));
      // An app that a client subscribes to at this agent is in demand, whatever the regions have reported.
      if (emptied !== undefined) apps.push(view.isSubscribed(app) ? { ...emptied, inDemand: true } : emptied);
    });
    apps.sort(byUrgency);
    const summary = { ...summariseEmptied(apps), isWhole, unchecked };
    return { summary, apps: new Map(apps.map((it) => [it.app, it])) };
  }

  /**
   * Fetches a region's list from the agent whose history goes back furthest (`coveredMs`). The first agent may not be
   * enough: if it joined a minute ago, it does not know of an app that was emptied two minutes ago.
   */
  async #fetchLongestHistory(region: string): Promise<RegionList> {
    let longestHistory: RegionList | undefined;
    // `longestHistory` keeps the best response so far. The promise ends the wait at (a) or (b), whichever comes first.
    const anyResponse = await new Promise<RegionList>((resolve, reject) => {
      const request = async (client: PatinaClient): Promise<RegionList> => {
        const list = await client.call(API.listEmptiedApps);
        if (list.coveredMs > (longestHistory?.coveredMs ?? -Infinity)) longestHistory = list;
        // (a) A short time has passed since the first response.
        setTimeout(resolve, LONGER_HISTORY_WITHIN_MS, list).unref();
        return list;
      };
      // (b) `ask` has finished. It tries further agents until a response covers all of `EMPTIED_SHOWN_MS`.
      this.#source.agents.ask(region, request, ({ coveredMs }) => coveredMs >= EMPTIED_SHOWN_MS).then(resolve, reject);
    });
    return longestHistory ?? anyResponse;
  }
}
