/**
 * Determines an app's health across all regions, for `patina status`, `patina apps list` and the dashboard. It combines
 * the global index, which says where the app should be serving, with each region's list of apps that have no healthy
 * machine. `AppTally` then summarises many apps for one finding.
 */
import type { ExampleMachine } from "@patina/endpoints";
import type { Apps, ImpairedApp } from "./facts.ts";

/**
 * The states of an app, worst first:
 * - `down`: it is unhealthy in some region, and no region serves it, or it is local in that region.
 * - `degraded`: it is unhealthy in some region, but another region serves it.
 * - `unknown`: a region that runs it has not counted its unhealthy apps.
 * - `healthy`: it is served, and is unhealthy nowhere.
 * - `standby`: it is not meant to be running anywhere.
 */
export const APP_STATES = ["down", "degraded", "unknown", "healthy", "standby"] as const;
export type AppState = (typeof APP_STATES)[number];

const NAMED_MAX = 5;

/** An app's situation in one region. */
export interface AppPlace {
  readonly region: string;
  /** The app's class in the index: `serving` if it has a started machine in the region, and otherwise `standby`. */
  readonly class: string;
  /** Why none of the app's machines in the region is healthy, although some should be. */
  readonly cause?: string | undefined;
  readonly example?: ExampleMachine | undefined;
  /** The region's clients get only the region's own machines of the app. */
  readonly local?: true;
}

/**
 * `uncounted` lists the regions whose unhealthy apps are unknown. They may well be serving the app, so missing
 * information never makes an app `down`.
 */
export function appStateOf(places: readonly AppPlace[], uncounted: readonly string[]): AppState {
  if (places.some(isDownLocally)) return "down";
  const serving = places.filter((it) => it.cause === undefined && it.class === "serving");
  if (places.some(({ cause }) => cause !== undefined)) return serving.length === 0 ? "down" : "degraded";
  if (places.some(({ region }) => uncounted.includes(region))) return "unknown";
  return serving.length === 0 ? "standby" : "healthy";
}

function isDownLocally({ cause, local }: Pick<AppPlace, "cause" | "local">): boolean {
  return cause !== undefined && local === true;
}

/** A count of apps, with the alphabetically first few names. */
class FirstNames {
  count = 0;
  names: string[] = [];

  add(app: string): void {
    this.count++;
    // Until the list is full, the highest code point stands in for its last name, so that every app is added.
    const lastListed = this.names[NAMED_MAX - 1] ?? "\u{10FFFF}";
    if (app < lastListed) this.names = [...this.names, app].sort().slice(0, NAMED_MAX);
  }
}

/** Summarises the apps in one state: their number, their causes by region, and the alphabetically first few names. */
export class AppTally {
  readonly #all = new FirstNames();
  readonly #local = new FirstNames();
  readonly #causes = new Map<string, { region: string; cause: string; apps: number }>();
  #examples: NonNullable<Apps["examples"]> = [];

  add(app: string, places: readonly Pick<AppPlace, "region" | "cause" | "example" | "local">[]): void {
    this.#all.add(app);
    if (places.some(isDownLocally)) this.#local.add(app);
    for (const { region, cause, example } of places) {
      if (cause === undefined) continue;
      if (cause === "failed-check" && example !== undefined) this.#addExample({ app, region, ...example });
      const causeCount = this.#causes.get(`${region} ${cause}`) ?? { region, cause, apps: 0 };
      this.#causes.set(`${region} ${cause}`, causeCount);
      causeCount.apps++;
    }
  }

  /** Keeps the examples of the same apps as `names`, so that a message explains the apps that it names. */
  #addExample(example: NonNullable<Apps["examples"]>[number]): void {
    if (!this.#all.names.includes(example.app)) return;
    const byApp = [...this.#examples, example].sort((a, b) => (a.app < b.app ? -1 : Number(a.app > b.app)));
    this.#examples = byApp.slice(0, NAMED_MAX);
  }

  get apps(): Apps {
    const examples = this.#examples.filter(({ app }) => this.#all.names.includes(app));
    return {
      count: this.#all.count,
      names: this.#all.names,
      ...(this.#local.count > 0 && { local: { count: this.#local.count, names: this.#local.names } }),
      causes: [...this.#causes.values()].sort((a, b) => b.apps - a.apps),
      ...(examples.length > 0 && { examples }),
    };
  }
}

/**
 * Summarises one region's own list of unhealthy apps, for when there is no index to show whether they run elsewhere.
 */
export function tallyOf(
  region: string,
  byCause: Readonly<Record<string, readonly string[]>>,
  impaired: readonly ImpairedApp[] = [],
): Apps {
  const examples = new Map(impaired.map(({ app, example }) => [app, example]));
  const tally = new AppTally();
  for (const [cause, apps] of Object.entries(byCause))
    for (const app of apps) tally.add(app, [{ region, cause, example: examples.get(app) }]);
  return tally.apps;
}
