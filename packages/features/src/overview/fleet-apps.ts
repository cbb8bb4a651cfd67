/**
 * Finds the fleet's unhealthy apps, and lists apps with their health, for `patina status`, the dashboard and the
 * metrics. Each region reports the apps that have no healthy machine there. The global index then shows whether another
 * region still serves such an app (`degraded`) or none does (`down`). The work is done only on request; it writes
 * nothing to the index, and subscribes to no app. The API's name for unhealthy apps is `hurt`.
 */
import { API, type GivenAnswer, type HEALTH_FILTERS, UNHEALTHY_APPS_MAX } from "@patina/contract";
import { type AppPlace, type AppState, appStateOf, AppTally, type UnhealthyApps } from "@patina/health";
import { Slices } from "@patina/system";
import { LRUCache } from "lru-cache";
import type { RegionUnhealthyApps } from "../overview-documents.js";
import type { Emptied, FleetEmptied } from "./fleet-emptied.js";
import type { FleetSource } from "./fleet-source.js";
import { Latest } from "./latest.js";
import {
  APPS_PER_BATCH,
  COUNT_EVERY_MS,
  forEachInBatches,
  RECENT_MS,
  REGION_PATIENCE_MS,
  REGIONS_MAX,
} from "./region-lists.js";

type Page = GivenAnswer<typeof API.listAppHealth>;

export interface AppsQuestion {
  readonly health: (typeof HEALTH_FILTERS)[number] | undefined;
  /** Text that an app's name must contain, in lower case. */
  readonly contains: string;
  /** If set, only this app is listed, and the filters are not used to select names. */
  readonly app: string | undefined;
  readonly isByName: boolean;
  readonly limit: number;
  /** The last app of the previous page, or an empty string for the first page. */
  readonly after: string;
}

export interface FleetAppsParts extends Pick<FleetSource, "map" | "mapped" | "agents" | "index"> {
  /** Whether the region is unreachable. */
  readonly isSilent: (region: string) => Promise<boolean>;
  /** Finds apps that recently lost their last endpoint. If it is omitted, the regions' histories are not read. */
  readonly emptied?: FleetEmptied;
}

interface HealthCount {
  readonly hurt: UnhealthyApps;
  /** Why each unhealthy app is unhealthy, by region and then by app. */
  readonly causes: ReadonlyMap<string, ReadonlyMap<string, string>>;
  /** `down` and `degraded` are both sorted by name. */
  readonly down: readonly string[];
  readonly degraded: readonly string[];
  readonly emptied?: Emptied["apps"] | undefined;
}

/** An unreachable region's apps are found by scanning the index. The scan stops after this many apps. */
const WALKED_MAX = 500_000;
/** How long a scan's result is reused. An unreachable region's entries in the index hardly change. */
const WALK_KEPT_MS = 10_000;

export class FleetApps {
  readonly #parts: FleetAppsParts;
  readonly #latestCount = new Latest(async () => this.#count(), COUNT_EVERY_MS);
  readonly #listByRegion = new LRUCache<string, Latest<RegionUnhealthyApps | undefined>>({ max: REGIONS_MAX });
  /** The last scan of the index, keyed by the set of regions that were unreachable. */
  readonly #indexScans = new LRUCache<string, Promise<Map<string, RegionUnhealthyApps>>>({ max: 1, ttl: WALK_KEPT_MS });

  constructor(parts: FleetAppsParts) {
    this.#parts = parts;
  }

  /** Summarises the unhealthy apps. If a recent count exists, this waits at most `patienceMs` for a newer one. */
  async hurt(patienceMs: number): Promise<UnhealthyApps> {
    return (await this.#recent(patienceMs)).hurt;
  }

  /**
   * Returns one page of apps. Like `GET /v1/apps`, it throws `not-ready` while the index is loading, because a script
   * would mistake a partial list for the whole.
   */
  async page(question: AppsQuestion): Promise<Page> {
    this.#parts.index.assertLoaded();
    const counted = await this.#recent(RECENT_MS);
    const { limit, app: only } = question;
    const names = only === undefined ? await this.#namesFor(question, counted) : [only];
    const apps = names.slice(0, limit).map((app) => {
      const regions = this.#placesOf(app, counted.causes);
      const emptied = counted.emptied?.get(app);
      // The index may still list an emptied app as serving.
      const health = emptied === undefined ? appStateOf(regions, counted.hurt.uncounted) : "standby";
      return { app, health, regions, emptied };
    });
    const next = names.length > limit ? (apps.at(-1)?.app ?? null) : null;
    return {
      total: this.#parts.map.size,
      hurt: counted.hurt,
      // An app without regions does not exist, but an emptied app may have left the index and must still be listed.
      apps: apps.filter(({ regions }) => regions.length > 0 || question.health === "emptied"),
      next,
    };
  }

  /**
   * Returns the latest count, and waits longer for it if there is no recent one. If counting has failed or not
   * finished, every region is reported as uncounted.
   */
  async #recent(patienceMs: number): Promise<HealthCount> {
    await this.#latestCount.refresh(this.#latestCount.ageMs < RECENT_MS ? patienceMs : RECENT_MS);
    const { last, failure } = this.#latestCount;
    if (last !== undefined && failure === null) return last.value;
    const none = new AppTally().apps;
    return {
      hurt: { down: none, degraded: none, uncounted: this.#parts.mapped() },
      causes: new Map(),
      down: [],
      degraded: [],
    };
  }

  /**
   * Returns a page's app names, plus one more if there is a next page. Unless sorted by name, unhealthy apps come
   * first.
   */
  async #namesFor(
    { health, contains, isByName, limit, after }: AppsQuestion,
    { down, degraded, emptied }: HealthCount,
  ): Promise<string[]> {
    const unhealthy = health === "down" ? down : [...down, ...degraded];
    const matching = health === "emptied" ? [...(emptied?.keys() ?? [])] : unhealthy;
    const isWanted = (app: string): boolean => app.toLowerCase().includes(contains);
    if (health !== undefined && isByName)
      return matching
        .filter((app) => app > after && isWanted(app))
        .sort()
        .slice(0, limit + 1);
    // The list has two parts: the `leading` apps, in order of severity or urgency, and then all other apps by name.
    // With a health filter, there is only the first part.
    const leading = isByName ? [] : matching;
    const cursorAt = leading.indexOf(after);
    // If the previous page's last app is not in `leading`, it is healthy or has recovered since. Continue by name then.
    let rest: readonly string[] = [];
    if (after === "" || cursorAt >= 0) rest = leading.slice(cursorAt + 1);
    else if (health !== undefined) rest = leading.filter((app) => app > after);
    const names = rest.filter(isWanted).slice(0, limit + 1);
    if (health !== undefined) return names;
    const listed = new Set(leading);
    // If the previous page ended within the first part, the second part starts at the beginning of the index.
    for await (const batch of this.#indexAfter(cursorAt >= 0 ? "" : after)) {
      if (names.length > limit) break;
      names.push(...batch.filter((app) => !listed.has(app) && isWanted(app)));
    }
    return names.slice(0, limit + 1);
  }

  /** Yields the index's app names after `after` in batches, and lets other work run between them. */
  async *#indexAfter(after: string): AsyncGenerator<readonly string[]> {
    const slices = new Slices();
    for (let last: string | undefined = after; last !== undefined; await slices.next()) {
      const names = this.#parts.map.appsAfter(last, APPS_PER_BATCH);
      yield names;
      last = names.at(-1);
    }
  }

  async #count(): Promise<HealthCount> {
    const [lists] = await Promise.all([this.#lists(), this.#parts.emptied?.refresh()]);
    const uncounted = [...lists].flatMap(([region, list]) =>
      list?.isWhole === true && this.#parts.index.isLoaded ? [] : region,
    );
    const causes = new Map<string, Map<string, string>>();
    const names = new Set<string>();
    for (const [region, list] of lists) {
      const causeByApp = new Map<string, string>();
      for (const [cause, apps] of Object.entries(list?.byCause ?? {})) {
        await forEachInBatches(apps, (app) => {
          causeByApp.set(app, cause);
          names.add(app);
        });
      }
      if (causeByApp.size > 0) causes.set(region, causeByApp);
    }
    const newGroup = () => ({ tally: new AppTally(), names: [] as string[] });
    const down = newGroup();
    const degraded = newGroup();
    const groupByState: Partial<Record<AppState, typeof down>> = { down, degraded };
    await forEachInBatches([...names].sort(), (app) => {
      const places = this.#placesOf(app, causes);
      const group = groupByState[appStateOf(places, uncounted)];
      group?.tally.add(app, places);
      group?.names.push(app);
    });
    const emptied = await this.#parts.emptied?.find(names);
    const hurt = {
      down: down.tally.apps,
      degraded: degraded.tally.apps,
      ...(emptied && { emptied: emptied.summary }),
      uncounted,
    };
    return { hurt, causes, down: down.names, degraded: degraded.names, emptied: emptied?.apps };
  }

  /** Collects each region's list of unhealthy apps. The value is undefined for a region without a recent response. */
  async #lists(): Promise<Map<string, RegionUnhealthyApps | undefined>> {
    const { mapped, agents, isSilent } = this.#parts;
    const unreachable: string[] = [];
    const requests = mapped().map(async (region) => {
      const ask = async () => agents.ask(region, async (client) => client.call(API.listHurtApps));
      const latestList = this.#listByRegion.get(region) ?? new Latest(ask, COUNT_EVERY_MS);
      this.#listByRegion.set(region, latestList);
      // Every region is asked, but an unreachable one is not waited for.
      const refreshed = latestList.refresh(REGION_PATIENCE_MS);
      if (await isSilent(region)) unreachable.push(region);
      else await refreshed;
      return [region, latestList.ageMs < RECENT_MS ? latestList.last?.value : undefined] as const;
    });
    const lists = await Promise.all(requests);
    if (unreachable.length === 0) return new Map(lists);
    const key = unreachable.sort().join();
    const walk = this.#indexScans.get(key) ?? this.#servedIn(unreachable);
    // A scan of a partly loaded index is not cached. The scan's lists replace those of the unreachable regions.
    if (this.#parts.index.isLoaded) this.#indexScans.set(key, walk, { noUpdateTTL: true });
    return new Map([...lists, ...(await walk)]);
  }

  /**
   * Builds the lists of unreachable regions from the index: every app that such a region was serving is unhealthy
   * there.
   */
  async #servedIn(unreachable: readonly string[]): Promise<Map<string, RegionUnhealthyApps>> {
    const served = new Map(unreachable.map((region): [string, string[]] => [region, []]));
    let walked = 0;
    for await (const names of this.#indexAfter("")) {
      for (const app of names) {
        for (const route of this.#parts.map.lookup(app))
          if (route.class === "serving") served.get(route.region)?.push(app);
      }
      walked += names.length;
      if (walked > WALKED_MAX || [...served.values()].every((apps) => apps.length > UNHEALTHY_APPS_MAX)) break;
    }
    const listOf = (apps: string[]): RegionUnhealthyApps => ({
      byCause: { "region-lost": apps.slice(0, UNHEALTHY_APPS_MAX) },
      isWhole: walked <= WALKED_MAX && apps.length <= UNHEALTHY_APPS_MAX,
    });
    return new Map([...served].map(([region, apps]) => [region, listOf(apps)]));
  }

  /** Lists an app's regions and its problem in each. A region may report an app before the index lists it there. */
  #placesOf(app: string, causes: HealthCount["causes"]): AppPlace[] {
    const places = new Map<string, AppPlace>(
      this.#parts.map.lookup(app).map((it) => [it.region, { region: it.region, class: it.class }]),
    );
    for (const [region, causeByApp] of causes) {
      const cause = causeByApp.get(app);
      if (cause !== undefined) places.set(region, { region, class: places.get(region)?.class ?? "serving", cause });
    }
    return [...places.values()];
  }
}
