/**
 * Finds the fleet's unhealthy apps, and lists apps with their health, for `patina status`, the dashboard and the
 * metrics. Suppose that the region `iad` reports that `blog` has no healthy machine. If the global index of apps shows
 * that another region still serves `blog`, the app is `degraded`, and otherwise it is `down`. A local app is `down`
 * in either case.
 *
 * The work is done only on request; it writes nothing to the index, and subscribes to no app.
 */
import type { API, GivenAnswer } from "@patina/contract";
import { withoutOutput } from "@patina/endpoints";
import {
  type AppPlace,
  appStateOf,
  AppTally,
  type ImpairedApp,
  needsFailingNote,
  summariseMostlyFailing,
  type UnhealthyApps,
} from "@patina/health";
import type { RegionUnhealthyApps } from "../overview-documents.ts";
import { groupOf, namesForPage } from "./app-paging.ts";
import type { AppsQuestion } from "./apps-question.ts";
import type { Emptied, FleetEmptied } from "./fleet-emptied.ts";
import { CachedRequest } from "./latest.ts";
import { COUNT_EVERY_MS, forEachInBatches, RECENT_MS } from "./region-lists.ts";
import { type AppListSource, UnhealthyAppLists } from "./unhealthy-app-lists.ts";

type Page = GivenAnswer<typeof API.listAppHealth>;

/** The inputs. Of the inherited fields, `map` is the global index of apps, and `index` is its loading state. */
export interface FleetAppsParts extends AppListSource {
  /** Finds apps that recently lost their last endpoint. If it is omitted, the regions' histories are not read. */
  readonly emptied?: FleetEmptied;
}

/** The result of one count, which collects and classifies the unhealthy apps of all regions. */
interface HealthCount {
  /** The totals of unhealthy apps, which the API calls `hurt`. `uncounted` lists the regions without complete data. */
  readonly hurt: UnhealthyApps;
  /** Why each unhealthy app is unhealthy, by region and then by app. */
  readonly causes: ReadonlyMap<string, ReadonlyMap<string, string>>;
  /** The apps that have failing or unreachable machines, by region and then by app. */
  readonly impaired: ReadonlyMap<string, ReadonlyMap<string, ImpairedApp>>;
  /** The apps that a region still serves, although half or more of their machines there are failing. */
  readonly mostlyFailing: readonly string[];
  /** The names of the down apps, sorted. */
  readonly down: readonly string[];
  /** The names of the degraded apps, sorted. */
  readonly degraded: readonly string[];
  /** The apps that recently lost their last endpoint, apart from those that a region reports as unhealthy. */
  readonly emptied?: Emptied["apps"] | undefined;
}

export class FleetApps {
  readonly #source: FleetAppsParts;
  readonly #regionLists: UnhealthyAppLists;
  /** Caches the last count. Its `refreshIfDue` counts again, at most once per `COUNT_EVERY_MS`. */
  readonly #latestCount = new CachedRequest(async () => this.#count(), COUNT_EVERY_MS);

  constructor(parts: FleetAppsParts) {
    this.#source = parts;
    this.#regionLists = new UnhealthyAppLists(parts);
  }

  /** If a recent count exists, this waits at most `patienceMs` for a new count. */
  async countUnhealthy(patienceMs: number): Promise<UnhealthyApps> {
    return (await this.#recentCount(patienceMs)).hurt;
  }

  /**
   * Returns one page of apps. Like `GET /v1/apps`, it throws `not-ready` while the index is loading, because a script
   * would mistake a partial list for the whole.
   */
  async page(question: AppsQuestion): Promise<Page> {
    this.#source.index.assertLoaded();
    const counted = await this.#recentCount(RECENT_MS); // Waits up to ten seconds for a new count.
    const { limit, app: only } = question;
    // Mostly failing apps match no filter, but the full list has them near its top, among the degraded apps.
    const groups =
      question.health === undefined
        ? { ...counted, degraded: [...new Set([...counted.degraded, ...counted.mostlyFailing])].sort() }
        : counted;
    // `namesForPage` returns one name more than `limit` if there is a next page.
    const names = only === undefined ? await namesForPage(question, groups, this.#source.map) : [only];
    const apps = names.slice(0, limit).map((app) => {
      const regions = this.#regionsWithCauses(app, counted.causes).map((place) => {
        const { machines, example } = counted.impaired.get(place.region)?.get(app) ?? {};
        // This list needs only `discover`, and a region of 0.7.0 quotes a check's output if its table has no `meta`.
        const cause = example?.cause && withoutOutput(example.cause);
        return { ...place, machines, example: example && { ...example, ...(cause && { cause }) } };
      });
      const emptied = counted.emptied?.get(app);
      // An emptied app has just lost its last endpoint. It counts as not running, even if the index still lists it as
      // serving. A local app may have been emptied in only some of its regions.
      const remaining = regions.filter(
        ({ region }) => emptied === undefined || emptied.localIn?.includes(region) === false,
      );
      return { app, health: appStateOf(remaining, counted.hurt.uncounted), regions, emptied };
    });
    const next = names.length > limit ? (apps.at(-1)?.app ?? null) : null;
    return {
      total: this.#source.map.size,
      hurt: counted.hurt,
      // Leave out apps without regions, except in the list of emptied apps, which may have left the index.
      apps: apps.filter(({ regions }) => regions.length > 0 || question.health === "emptied"),
      next,
      nextGroup: next === null ? undefined : groupOf(next, question, groups),
    };
  }

  /**
   * Returns the latest count, after starting a new count if one is due. If the cached count is recent enough to fall
   * back on, this waits at most `patienceMs` for the new count. Otherwise it waits up to ten seconds (`RECENT_MS`).
   */
  async #recentCount(patienceMs: number): Promise<HealthCount> {
    const hasRecentCount = this.#latestCount.ageMs < RECENT_MS;
    const waitMsMax = hasRecentCount ? patienceMs : RECENT_MS;
    await this.#latestCount.refreshIfDue(waitMsMax);
    const { last, failure } = this.#latestCount;
    if (last !== undefined && failure === null) return last.value;
    // Counting has failed or never finished, so report no unhealthy apps, and every region as uncounted.
    const none = new AppTally().apps;
    return {
      hurt: { down: none, degraded: none, uncounted: this.#source.indexedRegions() },
      causes: new Map(),
      impaired: new Map(),
      mostlyFailing: [],
      down: [],
      degraded: [],
    };
  }

  async #count(): Promise<HealthCount> {
    // 1. Ask each region for its unhealthy apps.
    const [lists] = await Promise.all([this.#regionLists.fetchByRegion(), this.#source.emptied?.refresh()]);
    const uncounted = [...lists.keys()].filter((region) => {
      const isMissingOrTruncated = lists.get(region)?.isWhole !== true;
      return isMissingOrTruncated || !this.#source.index.isLoaded;
    });

    // 2. Turn each region's lists of apps by cause into a map from app to cause. Other work runs between batches.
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

    // 3. Classify each reported app. A tally summarises a group by its size, its causes and its first few names.
    const { impaired, mostlyFailing } = await indexImpaired(lists, names);
    const down = { tally: new AppTally(), names: [] as string[] };
    const degraded = { tally: new AppTally(), names: [] as string[] };
    await forEachInBatches([...names].sort(), (app) => {
      const regions = this.#regionsWithCauses(app, causes);
      // An uncounted region may well be serving the app, so missing data never makes an app `down`.
      const health = appStateOf(regions, uncounted);
      if (health !== "down" && health !== "degraded") return;
      const group = health === "down" ? down : degraded;
      group.tally.add(
        app,
        regions.map((it) => ({ ...it, example: impaired.get(it.region)?.get(app)?.example })),
      );
      group.names.push(app);
    });

    // 4. Add the emptied apps, except for those that a region has already reported as unhealthy.
    const emptied = await this.#source.emptied?.find((app) => this.#regionsWithCauses(app, causes));
    const hurt = {
      down: down.tally.apps,
      degraded: degraded.tally.apps,
      ...(emptied && { emptied: emptied.summary }),
      mostlyFailing: summariseMostlyFailing([...lists].map(([region, list]) => [region, list?.impaired] as const)),
      uncounted,
    };
    return {
      hurt,
      causes,
      impaired,
      mostlyFailing,
      down: down.names,
      degraded: degraded.names,
      emptied: emptied?.apps,
    };
  }

  /**
   * Lists an app's regions, each with the cause if the app is unhealthy in that region. A region may report the app
   * before the index lists the region. Such a region is included, with the class `serving`.
   */
  #regionsWithCauses(app: string, causes: HealthCount["causes"]): AppPlace[] {
    const places = new Map<string, AppPlace>(
      this.#source.map.lookup(app).map((it) => [it.region, { region: it.region, class: it.class }]),
    );
    for (const [region, causeByApp] of causes) {
      const cause = causeByApp.get(app);
      if (cause !== undefined) places.set(region, { region, class: places.get(region)?.class ?? "serving", cause });
    }
    return [...places.values()].map((it) => ({ ...it, ...this.#source.localApps.markOf(app, it.region) }));
  }
}

/** The `unhealthy` apps already have a place in the list, so they are left out of `mostlyFailing`. */
async function indexImpaired(
  lists: ReadonlyMap<string, RegionUnhealthyApps | undefined>,
  unhealthy: ReadonlySet<string>,
): Promise<Pick<HealthCount, "impaired" | "mostlyFailing">> {
  const impaired = new Map<string, Map<string, ImpairedApp>>();
  const mostlyFailing = new Set<string>();
  for (const [region, list] of lists) {
    const byApp = new Map<string, ImpairedApp>();
    impaired.set(region, byApp);
    await forEachInBatches(list?.impaired ?? [], (entry) => {
      byApp.set(entry.app, entry);
      if (needsFailingNote(entry) && !unhealthy.has(entry.app)) mostlyFailing.add(entry.app);
    });
  }
  return { impaired, mostlyFailing: [...mostlyFailing] };
}
