/** Collects the web page's data from the regions. All open pages share each request, and no page waits for a dead region. */
import { setTimeout as delay } from "node:timers/promises";
import type { PatinaClient } from "@patina/api";
import { AppError, messageOf } from "@patina/base";
import { API } from "@patina/contract";
import { defaultRouterConfig, gradeOf, type Rib } from "@patina/placement";
import { systemNow } from "@patina/system";
import { LRUCache } from "lru-cache";
import type { RegionRequests } from "../context.js";
import type { Overview } from "./overview.js";
import type { ClusterReport, FleetOverview, RegionOverview, RestorePoints, RestorePreview } from "./documents.js";

export interface PageParts {
  readonly rib: Rib;
  readonly regions: () => readonly string[];
  readonly agents: RegionRequests;
  readonly own: Overview;
}

const REPORT_EVERY_MS = 1000;
/** How long a page waits for a fresh report, before it gets the last one with its age. */
const PATIENCE_MS = 250;
/** Listing an object store costs money. */
const RESTORE_POINTS_EVERY_MS = 5000;
const OF_STORE = { timeoutMs: 20_000 };
/** The entries used longest ago are dropped, and fetched again. */
const KEPT_MAX = 1000;

interface Asked {
  askedMs: number;
  last?: { readonly report: ClusterReport; readonly atMs: number; readonly tookMs: number };
  failure: string | null;
  waited?: Promise<void>;
}

export class PageData {
  readonly #parts: PageParts;
  readonly #reports = new LRUCache<string, Asked>({ max: KEPT_MAX });
  readonly #shared = new LRUCache<string, Promise<object>>({ max: KEPT_MAX, ttl: RESTORE_POINTS_EVERY_MS });

  constructor(parts: PageParts) {
    this.#parts = parts;
  }

  async fleet(): Promise<FleetOverview> {
    const { rib, own, regions: names } = this.#parts;
    const regions = await Promise.all(
      names()
        .toSorted()
        .map(async (region) => this.#overview(region, false)),
    );
    const reporter = await own.reporter();
    return { apps: rib.fib.size, regions, routers: { ...reporter.report(false), events: reporter.events() } };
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
    const { failure, grade } = await this.#overview(region, false);
    if (failure !== null || grade !== "fresh") return undefined;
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
    const key = `${region} ${isDetailed}`;
    const asked = this.#reports.get(key) ?? { askedMs: -Infinity, failure: null };
    this.#reports.set(key, asked);
    if (systemNow().monotonicMs - asked.askedMs >= REPORT_EVERY_MS) {
      asked.waited = Promise.race([this.#refresh(asked, region, isDetailed), delay(PATIENCE_MS)]);
    }
    await asked.waited;
    const [now, state, { last, failure }] = [systemNow(), this.#parts.rib.regions.get(region), asked];
    const { grade, ageMs } = gradeOf(state, now, defaultRouterConfig);
    const { generation = 0, location = null } = state ?? {};
    const report =
      last === undefined
        ? null
        : { ...last.report, ageMs: Math.round(now.monotonicMs - last.atMs), tookMs: last.tookMs };
    const heardAgeMs = state === undefined ? null : Math.round(ageMs);
    return {
      region,
      generation,
      apps: this.#parts.rib.fib.appsIn(region),
      location,
      grade,
      heardAgeMs,
      report,
      failure,
    };
  }

  async #refresh(asked: Asked, region: string, isDetailed: boolean): Promise<void> {
    const beganMs = systemNow().monotonicMs;
    asked.askedMs = Infinity; // One request at a time.
    try {
      const report = await this.#parts.agents.ask(region, async (client) =>
        client.call(API.getClusterReport, { query: { workers: isDetailed } }),
      );
      const atMs = systemNow().monotonicMs;
      asked.last = { report, atMs, tookMs: Math.ceil(atMs - beganMs) };
      asked.failure = null;
    } catch (thrown) {
      asked.failure = messageOf(thrown);
    }
    asked.askedMs = beganMs;
  }
}
