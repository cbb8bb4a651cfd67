/** Collects the fleet's health from the regions, for the page and the command. All callers share each request, and none waits for a dead region. */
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

export interface PageParts extends FleetSource {
  readonly own: Overview;
  readonly view: View;
}

const REPORT_EVERY_MS = 1000;
/** How long a page waits for a fresh report, before it gets the last one with its age. */
const PATIENCE_MS = 250;
/** A request may try several frozen agents before it fails. The region counts as silent sooner. */
const SILENT_AFTER_MS = 5000;
const SEARCH_WITHIN_MS = 1000;
const FOUND_MAX = 20;
/** Listing an object store costs money. */
const RESTORE_POINTS_EVERY_MS = 5000;
const WAITING_EVERY_MS = 15_000;
const OF_STORE = { timeoutMs: 20_000 };
/** The entries used longest ago are dropped, and fetched again. */
const KEPT_MAX = 1000;

export class OverviewData {
  readonly apps: FleetApps;
  readonly #parts: PageParts;
  readonly #reports = new LRUCache<string, Latest<ClusterReport>>({ max: KEPT_MAX });
  readonly #waiting = new LRUCache<string, Latest<string | undefined>>({ max: KEPT_MAX });
  readonly #shared = new LRUCache<string, Promise<object>>({ max: KEPT_MAX, ttl: RESTORE_POINTS_EVERY_MS });

  constructor(parts: PageParts) {
    this.#parts = parts;
    const isSilent = async (region: string): Promise<boolean> => (await this.#reportOf(region, false)).failure !== null;
    this.apps = new FleetApps({ ...parts, isSilent, emptied: new FleetEmptied({ ...parts, isSilent }) });
  }

  async fleet(): Promise<FleetOverview> {
    const { map, regions: names } = this.#parts;
    const asked = names()
      .toSorted()
      .map(async (region) => this.#overview(region, false));
    const [regions, hurt, routers] = await Promise.all([
      Promise.all(asked),
      this.apps.hurt(PATIENCE_MS),
      this.#parts.routers(),
    ]);
    return { apps: map.size, regions, routers, hurt };
  }

  /** Throws `region-unknown`, and as the region does. */
  async worker(region: string, name: string): Promise<WorkerReport> {
    this.#checkName(region);
    const report = await this.#ask(region, async (client) => client.call(API.getWorkerReport, { path: { name } }));
    if (report === undefined) throw new AppError("region-unreachable", `${region} does not answer`);
    return report;
  }

  async findWorkers(named: string): Promise<FoundWorkers> {
    const tooLate = delay(SEARCH_WITHIN_MS, undefined, { ref: false });
    const asked = this.#parts.regions().map(async (region) => {
      const report = this.#ask(region, async (client) => client.call(API.getClusterReport, { query: { named } }));
      return { region, tiles: (await Promise.race([report.catch(() => undefined), tooLate]))?.tiles };
    });
    const answers = await Promise.all(asked);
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

  async restorePoints(region: string): Promise<RestorePoints> {
    const ownStore = async (): Promise<RestorePoints> => (await this.#parts.own.restorePoints()).list(region);
    return this.#once(region, "", async () =>
      this.#ask(region, async (client) => client.call(API.listRestorePoints, OF_STORE)).then(
        async (found) => found ?? ownStore(),
      ),
    );
  }

  async preview(region: string, id: string): Promise<RestorePreview> {
    return this.#once(region, id, async () => {
      const options = { path: { id }, ...OF_STORE };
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

  /** Undefined for a region that is down. Its checkpoints matter most then, and the router's own store usually has them. */
  async #ask<T>(region: string, request: (client: PatinaClient) => Promise<T>): Promise<T | undefined> {
    const { failure } = await this.#reportOf(region, false);
    if (failure !== null || this.#parts.standingOf(region).grade !== "fresh") return undefined;
    return this.#parts.agents.ask(region, request);
  }

  async #once<T extends object>(region: string, id: string, make: () => Promise<T>): Promise<T> {
    this.#checkName(region);
    const key = `${region} ${id}`;
    const made = this.#shared.get(key) ?? make();
    this.#shared.set(key, made, { noUpdateTTL: true });
    return made as Promise<T>;
  }

  #checkName(region: string): void {
    if (!this.#parts.regions().includes(region)) throw new AppError("region-unknown", `there is no region ${region}`);
  }

  async #overview(region: string, isDetailed: boolean): Promise<RegionOverview> {
    const { map, standingOf } = this.#parts;
    const { report, failure } = await this.#reportOf(region, isDetailed);
    const waiting = failure === null ? undefined : await this.#waitingIn(region);
    return {
      region,
      apps: map.appsIn(region),
      ...standingOf(region),
      report,
      failure,
      ...(waiting !== undefined && { waiting }),
    };
  }

  async #reportOf(region: string, isDetailed: boolean): Promise<Pick<RegionOverview, "report" | "failure">> {
    const { agents } = this.#parts;
    const ask = async (): Promise<ClusterReport> =>
      agents.ask(region, async (client) => client.call(API.getClusterReport, { query: { workers: isDetailed } }));
    const key = `${region} ${isDetailed}`;
    const asked = this.#reports.get(key) ?? new Latest(ask, REPORT_EVERY_MS);
    this.#reports.set(key, asked);
    await asked.refresh(PATIENCE_MS);
    const { last, ageMs, pendingMs } = asked;
    const isSilent = pendingMs > SILENT_AFTER_MS || (agents.isLost(region) && ageMs > SILENT_AFTER_MS);
    return {
      report: last === undefined ? null : { ...last.value, ageMs: Math.round(ageMs), tookMs: last.tookMs },
      failure: asked.failure ?? (isSilent ? "no agent answers in time" : null),
    };
  }

  /** The router's own store usually has the region's notes too. */
  async #waitingIn(region: string): Promise<string | undefined> {
    const read = async () => (await this.#parts.own.restorePoints()).waiting(region, systemNow().wallMs);
    const note = this.#waiting.get(region) ?? new Latest(read, WAITING_EVERY_MS);
    this.#waiting.set(region, note);
    await note.refresh(PATIENCE_MS);
    return note.ageMs < 2 * WAITING_EVERY_MS ? note.last?.value : undefined;
  }
}
