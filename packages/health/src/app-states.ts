/** Judges an app across regions, from the index and from each region's list of its hurt apps. */
import type { Apps } from "./facts.js";

/** The worst first. `standby`: it is meant to run nowhere. `unknown`: a region that runs it has not counted its apps. */
export const APP_STATES = ["down", "degraded", "unknown", "healthy", "standby"] as const;
export type AppState = (typeof APP_STATES)[number];

const NAMED_MAX = 5;

export interface AppPlace {
  readonly region: string;
  /** As the index has it. */
  readonly class: string;
  /** Why no machine passes there, although some should. */
  readonly cause?: string | undefined;
}

/** An uncounted region may well serve the app, so no app is called down for lack of knowledge. */
export function appStateOf(places: readonly AppPlace[], uncounted: readonly string[]): AppState {
  const serving = places.filter((it) => it.cause === undefined && it.class === "serving");
  if (places.some(({ cause }) => cause !== undefined)) return serving.length === 0 ? "down" : "degraded";
  if (places.some(({ region }) => uncounted.includes(region))) return "unknown";
  return serving.length === 0 ? "standby" : "healthy";
}

/** Sums up apps of one state. It names the first ones by name, in whichever order they are added. */
export class AppTally {
  #count = 0;
  #names: string[] = [];
  readonly #causes = new Map<string, { region: string; cause: string; apps: number }>();

  add(app: string, places: readonly Pick<AppPlace, "region" | "cause">[]): void {
    this.#count++;
    if (app < (this.#names[NAMED_MAX - 1] ?? "\u{10FFFF}"))
      this.#names = [...this.#names, app].sort().slice(0, NAMED_MAX);
    for (const { region, cause } of places) {
      if (cause === undefined) continue;
      const same = this.#causes.get(`${region} ${cause}`) ?? { region, cause, apps: 0 };
      this.#causes.set(`${region} ${cause}`, same);
      same.apps++;
    }
  }

  get apps(): Apps {
    return {
      count: this.#count,
      names: this.#names,
      causes: [...this.#causes.values()].sort((a, b) => b.apps - a.apps),
    };
  }
}

/** A region's own list, for an observer that has no index to check it against. */
export function tallyOf(region: string, byCause: Readonly<Record<string, readonly string[]>>): Apps {
  const tally = new AppTally();
  for (const [cause, apps] of Object.entries(byCause)) for (const app of apps) tally.add(app, [{ region, cause }]);
  return tally.apps;
}
