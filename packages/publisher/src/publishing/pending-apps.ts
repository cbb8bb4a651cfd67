/**
 * The queue of apps whose rows have changed in a region's database. The region's publishing agent works through the
 * queue in small batches. It "examines" each app, which means reading whether the app is serving, on standby or gone,
 * and then updates the global index.
 *
 * That reading uses SQL from the user's schema (the "definition"), which can change at run time, and can fail on some
 * rows. An app whose name the index would reject is treated as gone.
 */
import { appNameProblem } from "@patina/base";
import type { PlacementClass } from "../rows.ts";
import type { RegionView } from "./region-view.ts";

export interface ExaminedApp {
  readonly app: string;
  /** `serving`, `standby`, or `unreadable` if the SQL fails. Undefined if the app is absent or has an invalid name. */
  readonly class: PlacementClass | "unreadable" | undefined;
}

/** The most invalid names that are remembered for reports. */
const UNPUBLISHABLE_MAX = 1000;

export class PendingApps {
  readonly #view: RegionView;
  readonly #touched = new Set<string>();
  /** The apps that were missing while the replica could not tell whether they are gone. */
  readonly #postponed = new Set<string>();
  readonly #unreadable = new Set<string>();
  /** The existing apps whose names routers would reject, with the reasons. */
  readonly unpublishable = new Map<string, string>();
  /** The version of the definition at the last `queueAllIfRedefined`. Undefined if the schema had no definition. */
  #definition: number | undefined;

  constructor(view: RegionView) {
    this.#view = view;
  }

  /** Changed apps that have not been examined yet. */
  get waiting(): number {
    return this.#touched.size;
  }

  /** Apps on whose rows the definition fails. */
  get unreadable(): readonly string[] {
    return [...this.#unreadable];
  }

  /** Adds apps to the queue. */
  touch(apps: Iterable<string>): void {
    for (const app of apps) this.#touched.add(app);
  }

  queuePostponed(): void {
    this.touch(this.#postponed);
    this.#postponed.clear();
  }

  /**
   * If there is a new definition, queues all apps, and returns true. That includes the apps that are `known` to the
   * publisher from the old definition, because they may no longer exist. Without routers, nothing is published, so
   * the first scan covers only the invalid names, which an operator must still hear of.
   */
  queueAllIfRedefined(hasRouters: boolean, ...known: readonly Iterable<string>[]): boolean {
    const { definition } = this.#view;
    if (definition === this.#definition) return false;
    const needsAllApps = hasRouters || this.#definition !== undefined;
    this.#definition = definition;
    if (definition === undefined) return false;
    this.touch(this.#view.apps().filter((app) => needsAllApps || appNameProblem(app) !== undefined));
    for (const apps of known) this.touch(apps);
    return true;
  }

  /** Examines up to `appsMax` changed apps. An unreadable app is returned only when it first becomes unreadable. */
  examine(appsMax: number): ExaminedApp[] {
    const examined: ExaminedApp[] = [];
    let left = appsMax;
    for (const app of this.#touched) {
      if (left-- === 0) break;
      this.#touched.delete(app);
      const localClass = this.#view.classOf(app);
      const nameProblem = appNameProblem(app);
      if (nameProblem !== undefined) this.#trackInvalidName(app, nameProblem, localClass !== undefined);
      const cls = nameProblem === undefined ? localClass : undefined;
      const remainsUnreadable = cls === "unreadable" && this.#unreadable.has(app);
      if (remainsUnreadable) continue;
      if (cls === "unreadable") this.#unreadable.add(app);
      else this.#unreadable.delete(app);
      if (cls === undefined && this.#view.mayLackApps === true) this.#postponed.add(app);
      else examined.push({ app, class: cls });
    }
    return examined;
  }

  #trackInvalidName(app: string, problem: string, appExists: boolean): void {
    if (!appExists) this.unpublishable.delete(app);
    else if (this.unpublishable.size < UNPUBLISHABLE_MAX) this.unpublishable.set(app, problem);
  }
}
