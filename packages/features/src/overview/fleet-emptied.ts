/**
 * Finds the fleet's "emptied" apps, which have recently lost their last endpoint anywhere, for example through a bad
 * deployment. It asks each region which apps have just lost their last endpoint there, and keeps those that no other
 * region serves. `fleet-apps.ts` calls `refresh` to fetch the regions' lists, and then `find` to combine them.
 */
import type { PatinaClient } from "@patina/api";
import { type Answer, API } from "@patina/contract";
import {
  byUrgency,
  EMPTIED_SHOWN_MS,
  type EmptiedApp,
  type EmptiedApps,
  joinEmptied,
  summariseEmptied,
} from "@patina/health";
import type { View } from "@patina/view";
import { LRUCache } from "lru-cache";
import type { FleetSource } from "./fleet-source.js";
import { Latest } from "./latest.js";
import { COUNT_EVERY_MS, forEachInBatches, RECENT_MS, REGION_PATIENCE_MS, REGIONS_MAX } from "./region-lists.js";

type RegionList = Answer<typeof API.listEmptiedApps>;

/** Once one agent has answered, a slow or frozen second one may delay the result only this long. */
const LONGER_HISTORY_WITHIN_MS = 300;

export interface Emptied {
  readonly summary: EmptiedApps;
  /** The emptied apps by name, most urgent first. */
  readonly apps: ReadonlyMap<string, EmptiedApp>;
}

interface Parts extends Pick<FleetSource, "map" | "indexedRegions" | "agents" | "index"> {
  readonly isSilent: (region: string) => Promise<boolean>;
  readonly view: Pick<View, "isFollowed">;
}

export class FleetEmptied {
  readonly #source: Parts;
  /** A `Latest` keeps the `last` successful response, and repeats its request at most once per interval. */
  readonly #listByRegion = new LRUCache<string, Latest<RegionList>>({ max: REGIONS_MAX });

  constructor(parts: Parts) {
    this.#source = parts;
  }

  /** Resolves when the regions have answered, or have had enough time to. */
  async refresh(): Promise<void> {
    const requests = this.#source.indexedRegions().map(async (region) => {
      const latestList =
        this.#listByRegion.get(region) ??
        new Latest<RegionList>(async () => this.#fetchLongestHistory(region), COUNT_EVERY_MS);
      this.#listByRegion.set(region, latestList);
      // Every region is asked, but an unreachable one is not waited for.
      const refreshed = latestList.refresh(REGION_PATIENCE_MS);
      if (!(await this.#source.isSilent(region))) await refreshed;
    });
    await Promise.all(requests);
  }

  /** Leaves out the `unhealthy` apps, such as those whose checks fail, because they have a finding of their own. */
  async find(unhealthy: ReadonlySet<string>): Promise<Emptied> {
    // The global index lists each app's regions. `appRegions` is its content, and `index` says whether it has loaded.
    const { map: appRegions, indexedRegions, index, view } = this.#source;
    // First merge the regions' lists by app, and note each region whose list is unavailable or limited.
    const reported = new Map<string, { emptied: EmptiedApp; regions: string[] }>();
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
      // A `limitation` says why the region's history cannot show every emptied app. The apps that it shows still count.
      if (list.limitation !== undefined) unchecked.push({ region, reason: list.limitation });
      isWhole &&= list.isWhole;
      await forEachInBatches(list.apps, (it) => {
        const before = reported.get(it.app);
        const emptied = before === undefined ? it : joinEmptied(before.emptied, it);
        reported.set(it.app, { emptied, regions: [...(before?.regions ?? []), region] });
      });
    }
    // Then keep the apps that, according to the global index, no other region serves.
    const apps: EmptiedApp[] = [];
    await forEachInBatches([...reported], ([app, { emptied, regions }]) => {
      // Trust a region's own report over the index, which lags behind it and deliberately delays a mass withdrawal.
      const isServedElsewhere = appRegions
        .lookup(app)
        .some((it) => it.class === "serving" && !regions.includes(it.region));
      // An app that a client subscribes to at this agent is in demand, whatever the regions have reported.
      if (!isServedElsewhere && !unhealthy.has(app))
        apps.push(view.isFollowed(app) ? { ...emptied, inDemand: true } : emptied);
    });
    apps.sort(byUrgency);
    const summary = { ...summariseEmptied(apps), isWhole, unchecked };
    return { summary, apps: new Map(apps.map((it) => [it.app, it])) };
  }

  /**
   * Fetches a region's list. A host that joined a minute ago has not seen an earlier deletion, so further agents are
   * asked, and the longest history wins.
   */
  async #fetchLongestHistory(region: string): Promise<RegionList> {
    let longestHistory: RegionList | undefined;
    // Each response updates `longestHistory`, by how far back it goes (`coveredMs`). The promise decides only when to
    // stop waiting for more responses: at (a) or (b), whichever comes first.
    const anyResponse = await new Promise<RegionList>((resolve, reject) => {
      const request = async (client: PatinaClient): Promise<RegionList> => {
        const list = await client.call(API.listEmptiedApps);
        if (list.coveredMs > (longestHistory?.coveredMs ?? -Infinity)) longestHistory = list;
        // (a) A short time has passed since the first response.
        setTimeout(resolve, LONGER_HISTORY_WITHIN_MS, list).unref();
        return list;
      };
      // (b) `ask` has finished. It sends the request to further agents until one's history is long enough.
      this.#source.agents.ask(region, request, ({ coveredMs }) => coveredMs >= EMPTIED_SHOWN_MS).then(resolve, reject);
    });
    return longestHistory ?? anyResponse;
  }
}
