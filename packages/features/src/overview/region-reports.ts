/**
 * Fetches each region's health report for the dashboard and `patina status`, and so learns which regions are reachable.
 * Reports are cached and shared between callers, so more open dashboards do not mean more requests. No caller waits
 * long for an unreachable region: it gets the region's last report instead, and other requests skip that region.
 */
import type { PatinaClient } from "@patina/api";
import { AppError } from "@patina/base";
import { API } from "@patina/contract";
import { LRUCache } from "lru-cache";
import type { ClusterReport, RegionOverview } from "../overview-documents.ts";
import type { FleetSource } from "./fleet-source.ts";
import { CachedRequest } from "./latest.ts";

const REPORT_EVERY_MS = 1000;
/** How long a caller waits for a fresh report before it gets the previous one, together with its age. */
export const PATIENCE_MS = 250;
/** A region counts as unreachable after this long. The request itself may take longer, trying several frozen agents. */
const UNREACHABLE_AFTER_MS = 5000;
/** The size of each cache. The least recently used entries are evicted, and fetched again if needed. */
export const KEPT_MAX = 1000;

export type ReportDetail = "summary" | "with-workers";

export class RegionReports {
  readonly #source: FleetSource;
  readonly #reports = new LRUCache<string, CachedRequest<ClusterReport>>({ max: KEPT_MAX });

  constructor(source: FleetSource) {
    this.#source = source;
  }

  /** Returns the region's last report, which may be old. `failure` is null unless the region is unreachable now. */
  async latest(region: string, detail: ReportDetail): Promise<Pick<RegionOverview, "report" | "failure">> {
    const { agents } = this.#source;
    const ask = async (): Promise<ClusterReport> =>
      agents.ask(region, async (client) =>
        client.call(API.getClusterReport, { query: { workers: detail === "with-workers" } }),
      );
    const key = `${region} ${detail}`;
    const latestReport = this.#reports.get(key) ?? new CachedRequest(ask, REPORT_EVERY_MS);
    this.#reports.set(key, latestReport);
    await latestReport.refreshIfDue(PATIENCE_MS);
    const { last, ageMs, pendingMs } = latestReport;
    // Without an error, a region still counts as unreachable if the current request is taking too long, or if the
    // router has lost contact with it and the last report is old.
    const isUnreachable = pendingMs > UNREACHABLE_AFTER_MS || (agents.isLost(region) && ageMs > UNREACHABLE_AFTER_MS);
    return {
      report: last === undefined ? null : { ...last.value, ageMs: Math.round(ageMs), tookMs: last.tookMs },
      failure: latestReport.failure ?? (isUnreachable ? "no agent answers in time" : null),
    };
  }

  /** Sends a request to a region. Returns undefined without trying if the region is unreachable. */
  async askIfReachable<T>(region: string, request: (client: PatinaClient) => Promise<T>): Promise<T | undefined> {
    const { failure } = await this.latest(region, "summary");
    // A grade other than `fresh` means that the region's heartbeat is overdue.
    if (failure !== null || this.#source.knownStateOf(region).grade !== "fresh") return undefined;
    return this.#source.agents.ask(region, request);
  }

  assertExists(region: string): void {
    if (!this.#source.regions().includes(region)) throw new AppError("region-unknown", `there is no region ${region}`);
  }
}
