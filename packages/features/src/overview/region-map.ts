/**
 * The dashboard and `patina status` normally get their list of apps from a router, a server that indexes which regions
 * run each app. A standalone fleet has one region and no routers, so an ordinary agent (a worker) builds the same index
 * from its own tables, on request. For example, `lookup("blog")` returns `[{ region: "iad", class: "serving" }]`.
 */
import { monotonicMs } from "@patina/system";
import type { StandaloneRegion } from "../context.ts";
import type { AppMap } from "./fleet-source.ts";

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
  #wasCompleteWhenRead = false;
  #reading: Promise<void> | undefined;
  #nextReadDueMs = -Infinity;

  constructor(region: string, tables: StandaloneRegion) {
    this.#region = region;
    this.#tables = tables;
  }

  /**
   * False if the map may lack apps. `isWholeFleet` means that the worker's replica is current, and that its peers agree
   * that there is no other region. That must be true now, and must have been true when the apps were read.
   */
  get isComplete(): boolean {
    return this.#wasCompleteWhenRead && this.#tables.isWholeFleet();
  }

  get size(): number {
    return this.#names.length;
  }

  /** Reads the apps again if that is due. Concurrent callers share one reading. */
  async refresh(): Promise<void> {
    if (monotonicMs() < this.#nextReadDueMs) return;
    this.#reading ??= this.#read().finally(() => (this.#reading = undefined));
    await this.#reading;
  }

  appCountIn(region: string): number {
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
    this.#wasCompleteWhenRead = wasWholeFleet;
    this.#nextReadDueMs = beganMs + REUSE_FACTOR * (monotonicMs() - beganMs);
  }
}
