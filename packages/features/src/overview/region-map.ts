/**
 * Presents a worker's apps in the form of a router's map of apps to regions. A standalone fleet has one region and no
 * routers, so its workers need this to serve the dashboard and `patina status`. The apps are read from the worker's
 * tables, and only on request.
 */
import { monotonicMs } from "@patina/system";
import type { StandaloneRegion } from "../context.js";
import type { AppMap } from "./fleet-source.js";

/**
 * A list is reused for this multiple of the time it took to read, so that open dashboards cannot keep the worker busy.
 */
const REUSE_FACTOR = 10;

export class RegionMap implements AppMap {
  readonly #region: string;
  readonly #tables: StandaloneRegion;
  /** Each app's class, `serving` or `standby`. */
  #classes: ReadonlyMap<string, string> = new Map();
  /** The apps' names, sorted for the binary search in `appsAfter`. */
  #names: readonly string[] = [];
  #wasWholeFleet = false;
  #reading: Promise<void> | undefined;
  #keptUntilMs = -Infinity;

  constructor(region: string, tables: StandaloneRegion) {
    this.#region = region;
    this.#tables = tables;
  }

  /**
   * False if the map may lack apps. `isWholeFleet` means that the worker's replica is current, and that its peers agree
   * that there is no other region. That must be true now, and must have been true when the apps were read.
   */
  get isComplete(): boolean {
    return this.#wasWholeFleet && this.#tables.isWholeFleet();
  }

  get size(): number {
    return this.#names.length;
  }

  /** Reads the apps again if that is due. Concurrent callers share one reading. */
  async refresh(): Promise<void> {
    if (monotonicMs() < this.#keptUntilMs) return;
    await (this.#reading ??= this.#read().finally(() => (this.#reading = undefined)));
  }

  appsIn(region: string): number {
    return region === this.#region ? this.size : 0;
  }

  appsAfter(after: string, count: number): readonly string[] {
    let low = 0;
    let high = this.size;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if ((this.#names[middle] ?? "") > after) high = middle;
      else low = middle + 1;
    }
    return this.#names.slice(low, low + count);
  }

  lookup(app: string): ReturnType<AppMap["lookup"]> {
    const found = this.#classes.get(app);
    return found === undefined ? [] : [{ region: this.#region, class: found }];
  }

  async #read(): Promise<void> {
    const beganMs = monotonicMs();
    const wasWholeFleet = this.#tables.isWholeFleet();
    this.#classes = await this.#tables.appClasses();
    this.#names = [...this.#classes.keys()].sort();
    this.#wasWholeFleet = wasWholeFleet;
    this.#keptUntilMs = beganMs + REUSE_FACTOR * (monotonicMs() - beganMs);
  }
}
