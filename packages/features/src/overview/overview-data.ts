/**
 * Collects health reports, worker details and restore points from the regions, for the routes in `fleet-routes.ts` that
 * the dashboard and `patina status` read. Reports are cached and shared between callers, so more open dashboards do not
 * mean more requests. No caller waits long for an unreachable region: it gets the region's last report instead.
 */
import { setTimeout as delay } from "node:timers/promises";
import type { PatinaClient } from "@patina/api";
import { AppError } from "@patina/base";
import { API } from "@patina/contract";
import { systemNow } from "@patina/system";
import type { View } from "@patina/view";
import { LRUCache } from "lru-cache";
import type {
  ClusterReport,
  FleetOverview,
  FoundWorkers,
  RegionOverview,
  RestorePoints,
  RestorePreview,
  WorkerReport,
} from "../overview-documents.js";
import { FleetApps } from "./fleet-apps.js";
import { FleetEmptied } from "./fleet-emptied.js";
import type { FleetSource } from "./fleet-source.js";
import { Latest } from "./latest.js";
import type { Overview } from "./overview.js";

export interface OverviewDataParts extends FleetSource {
  /** This agent's reporter for its own cluster, and its reader of the object store. */
  readonly own: Overview;
  readonly view: View;
}

const REPORT_EVERY_MS = 1000;
/** How long a caller waits for a fresh report before it gets the previous one, together with its age. */
const PATIENCE_MS = 250;
/** A region counts as unreachable after this long. The request itself may take longer, trying several frozen agents. */
const UNREACHABLE_AFTER_MS = 5000;
const SEARCH_WITHIN_MS = 1000;
const FOUND_MAX = 20;
/** How long results from the object store are cached, because listing it costs money. */
const RESTORE_POINTS_EVERY_MS = 5000;
const WAITING_EVERY_MS = 15_000;
const OBJECT_STORE_CALL = { timeoutMs: 20_000 };
/** The size of each cache. The least recently used entries are evicted, and fetched again if needed. */
const KEPT_MAX = 1000;

export class OverviewData {
  readonly apps: FleetApps;
  readonly #parts: OverviewDataParts;
  readonly #reports = new LRUCache<string, Latest<ClusterReport>>({ max: KEPT_MAX });
  readonly #waitingReasons = new LRUCache<string, Latest<string | undefined>>({ max: KEPT_MAX });
  readonly #storeResults = new LRUCache<string, Promise<object>>({ max: KEPT_MAX, ttl: RESTORE_POINTS_EVERY_MS });

  constructor(parts: OverviewDataParts) {
    this.#parts = parts;
    const isSilent = async (region: string): Promise<boolean> => (await this.#reportOf(region, false)).failure !== null;
    this.apps = new FleetApps({ ...parts, isSilent, emptied: new FleetEmptied({ ...parts, isSilent }) });
  }

  async fleet(): Promise<FleetOverview> {
    const { map, regions: names } = this.#parts;
    const overviews = names()
      .toSorted()
      .map(async (region) => this.#overview(region, false));
    const [regions, hurt, routers] = await Promise.all([
      Promise.all(overviews),
      this.apps.hurt(PATIENCE_MS),
      this.#parts.routers(),
    ]);
    return { apps: map.size, regions, routers, hurt };
  }

  /** Fetches a worker's report. Throws `region-unknown`, `region-unreachable`, or the region's own error. */
  async worker(region: string, name: string): Promise<WorkerReport> {
    this.#checkName(region);
    const report = await this.#ask(region, async (client) => client.call(API.getWorkerReport, { path: { name } }));
    if (report === undefined) throw new AppError("region-unreachable", `${region} does not answer`);
    return report;
  }

  /**
   * Searches all regions for workers whose names contain `named`. `missing` lists those regions that did not respond in
   * time.
   */
  async findWorkers(named: string): Promise<FoundWorkers> {
    const tooLate = delay(SEARCH_WITHIN_MS, undefined, { ref: false });
    const searches = this.#parts.regions().map(async (region) => {
      const report = this.#ask(region, async (client) => client.call(API.getClusterReport, { query: { named } }));
      // A report's `tiles` are pairs of a worker's name and its state.
      return { region, tiles: (await Promise.race([report.catch(() => undefined), tooLate]))?.tiles };
    });
    const answers = await Promise.all(searches);
    const workers = answers.flatMap(({ region, tiles = [] }) =>
      tiles.map(([worker, state]) => ({ region, worker, state })),
    );
    return {
      workers: workers
        .sort((a, b) => a.worker.length - b.worker.length || a.worker.localeCompare(b.worker))
        .slice(0, FOUND_MAX),
      missing: answers.flatMap(({ region, tiles }) => (tiles === undefined ? region : [])),
    };
  }

  /** Throws `region-unknown`. */
  async region(region: string): Promise<RegionOverview> {
    this.#checkName(region);
    return this.#overview(region, true);
  }

  /**
   * If the region is down, which is when checkpoints matter most, this reads the router's own object store, which
   * usually has them.
   */
  async restorePoints(region: string): Promise<RestorePoints> {
    const ownStore = async (): Promise<RestorePoints> => (await this.#parts.own.restorePoints()).list(region);
    return this.#cached(region, "", async () =>
      this.#ask(region, async (client) => client.call(API.listRestorePoints, OBJECT_STORE_CALL)).then(
        async (found) => found ?? ownStore(),
      ),
    );
  }

  /**
   * Previews a restore to a checkpoint. `beyond` counts the rows written since, and is null if the region is down. The
   * sizes then come from this agent's object store.
   */
  async preview(region: string, id: string): Promise<RestorePreview> {
    return this.#cached(region, id, async () => {
      const options = { path: { id }, ...OBJECT_STORE_CALL };
      const [sizes, beyond] = await Promise.all([
        this.#ask(region, async (client) => client.call(API.previewRestore, options)),
        this.#ask(region, async (client) => client.call(API.countBeyondCheckpoint, options)),
      ]);
      return {
        ...(sizes ?? (await (await this.#parts.own.restorePoints()).preview(region, id))),
        beyond: beyond?.rows ?? null,
      };
    });
  }

  /** Sends a request to a region. Returns undefined without trying if the region is down. */
  async #ask<T>(region: string, request: (client: PatinaClient) => Promise<T>): Promise<T | undefined> {
    const { failure } = await this.#reportOf(region, false);
    // A grade other than `fresh` means that the region's heartbeat is overdue.
    if (failure !== null || this.#parts.knownStateOf(region).grade !== "fresh") return undefined;
    return this.#parts.agents.ask(region, request);
  }

  /** Shares a result from the object store between callers. `id` is a checkpoint's id, or empty for the list. */
  async #cached<T extends object>(region: string, id: string, make: () => Promise<T>): Promise<T> {
    this.#checkName(region);
    const key = `${region} ${id}`;
    const made = this.#storeResults.get(key) ?? make();
    this.#storeResults.set(key, made, { noUpdateTTL: true });
    return made as Promise<T>;
  }

  #checkName(region: string): void {
    if (!this.#parts.regions().includes(region)) throw new AppError("region-unknown", `there is no region ${region}`);
  }

  async #overview(region: string, isDetailed: boolean): Promise<RegionOverview> {
    const { map, knownStateOf } = this.#parts;
    const { report, failure } = await this.#reportOf(region, isDetailed);
    const waiting = failure === null ? undefined : await this.#waitingIn(region);
    return {
      region,
      apps: map.appsIn(region),
      ...knownStateOf(region),
      report,
      failure,
      ...(waiting !== undefined && { waiting }),
    };
  }

  /** Returns the region's last report, which may be old. `failure` is null unless the region is unreachable now. */
  async #reportOf(region: string, isDetailed: boolean): Promise<Pick<RegionOverview, "report" | "failure">> {
    const { agents } = this.#parts;
    const ask = async (): Promise<ClusterReport> =>
      agents.ask(region, async (client) => client.call(API.getClusterReport, { query: { workers: isDetailed } }));
    const key = `${region} ${isDetailed}`;
    const latestReport = this.#reports.get(key) ?? new Latest(ask, REPORT_EVERY_MS);
    this.#reports.set(key, latestReport);
    await latestReport.refresh(PATIENCE_MS);
    const { last, ageMs, pendingMs } = latestReport;
    // Without an error, a region still counts as unreachable if the current request is taking too long, or if the
    // router has lost contact with it and the last report is old.
    const isSilent = pendingMs > UNREACHABLE_AFTER_MS || (agents.isLost(region) && ageMs > UNREACHABLE_AFTER_MS);
    return {
      report: last === undefined ? null : { ...last.value, ageMs: Math.round(ageMs), tookMs: last.tookMs },
      failure: latestReport.failure ?? (isSilent ? "no agent answers in time" : null),
    };
  }

  /**
   * Finds out why an unreachable region's agents are waiting to start. They leave a note in their object store, which
   * is usually the router's too.
   */
  async #waitingIn(region: string): Promise<string | undefined> {
    const read = async () => (await this.#parts.own.restorePoints()).waiting(region, systemNow().wallMs);
    const note = this.#waitingReasons.get(region) ?? new Latest(read, WAITING_EVERY_MS);
    this.#waitingReasons.set(region, note);
    await note.refresh(PATIENCE_MS);
    return note.ageMs < 2 * WAITING_EVERY_MS ? note.last?.value : undefined;
  }
}
