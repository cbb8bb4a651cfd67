/**
 * Assembles the documents about the fleet, a region or a worker that the dashboard and `patina status` read. It
 * combines what this agent knows by itself, such as each region's number of apps, with cached health reports from the
 * regions. An unreachable region is shown with its last report, and the reason as `failure`.
 */
import { setTimeout as delay } from "node:timers/promises";
import { AppError } from "@patina/base";
import { API } from "@patina/contract";
import type { EndpointRules } from "@patina/endpoints";
import type { View } from "@patina/view";
import type { FleetOverview, FoundWorkers, RegionOverview, WorkerReport } from "../overview-documents.ts";
import { FleetApps } from "./fleet-apps.ts";
import { FleetEmptied } from "./fleet-emptied.ts";
import type { FleetSource } from "./fleet-source.ts";
import type { Overview } from "./overview.ts";
import { RegionBackups } from "./region-backups.ts";
import { PATIENCE_MS, RegionReports, type ReportDetail } from "./region-reports.ts";

export interface OverviewDataParts extends FleetSource {
  /** This agent's reporter for its own cluster, and its reader of the object store. */
  readonly own: Overview;
  readonly view: View;
  readonly endpointRules: EndpointRules;
}

const SEARCH_WITHIN_MS = 1000;
const FOUND_MAX = 20;

export class OverviewData {
  readonly apps: FleetApps;
  readonly backups: RegionBackups;
  readonly #regions: RegionReports;
  readonly #source: OverviewDataParts;

  constructor(parts: OverviewDataParts) {
    this.#source = parts;
    this.#regions = new RegionReports(parts);
    this.backups = new RegionBackups(this.#regions, parts.own.restorePoints);
    const isUnreachable = async (region: string): Promise<boolean> =>
      (await this.#regions.latest(region, "summary")).failure !== null;
    const appSources = { ...parts, isSilent: isUnreachable };
    const appsThatLostAllEndpoints = new FleetEmptied(appSources);
    this.apps = new FleetApps({ ...appSources, emptied: appsThatLostAllEndpoints });
  }

  async fleet(): Promise<FleetOverview> {
    const { map: appIndex, regions: regionNames } = this.#source;
    const overviews = regionNames()
      .toSorted()
      .map(async (region) => this.#overview(region, "summary"));
    const [regions, unhealthyApps, routers] = await Promise.all([
      Promise.all(overviews),
      this.apps.countUnhealthy(PATIENCE_MS), // Waits briefly for a new count, or uses a recent count.
      this.#source.routers(),
    ]);
    const { addressColumn, only } = this.#source.endpointRules;
    return { apps: appIndex.size, regions, routers, endpointRules: { addressColumn, only }, hurt: unhealthyApps };
  }

  /** Fetches a worker's report. Throws `region-unknown`, `region-unreachable`, or the region's own error. */
  async worker(region: string, name: string): Promise<WorkerReport> {
    this.#regions.assertExists(region);
    const report = await this.#regions.askIfReachable(region, async (client) =>
      client.call(API.getWorkerReport, { path: { name } }),
    );
    if (report === undefined) throw new AppError("region-unreachable", `${region} does not answer`);
    return report;
  }

  /**
   * Searches all regions for workers whose names contain `named`, and returns the shortest names first. `missing` lists
   * the regions that did not respond in time.
   */
  async findWorkers(named: string): Promise<FoundWorkers> {
    const tooLate = delay(SEARCH_WITHIN_MS, undefined, { ref: false });
    const searches = this.#source.regions().map(async (region) => {
      const report = this.#regions.askIfReachable(region, async (client) =>
        client.call(API.getClusterReport, { query: { named } }),
      );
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

  /** Returns a region's overview with its workers. Throws `region-unknown`. */
  async region(region: string): Promise<RegionOverview> {
    this.#regions.assertExists(region);
    return this.#overview(region, "with-workers");
  }

  async #overview(region: string, detail: ReportDetail): Promise<RegionOverview> {
    const { map: appIndex, knownStateOf } = this.#source;
    const { report, failure } = await this.#regions.latest(region, detail);
    // A region may be unreachable because its agents are waiting to start. Such agents write their reason to the object
    // store, which this agent can still read.
    const waiting = failure === null ? undefined : await this.backups.waitingReason(region);
    return {
      region,
      apps: appIndex.appCountIn(region),
      ...knownStateOf(region),
      report,
      failure,
      ...(waiting !== undefined && { waiting }),
    };
  }
}
