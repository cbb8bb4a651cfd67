/**
 * The registrar (`patina register`) keeps one row in the `machines` table for each service on its host. This class
 * makes those rows match one source of services, such as Docker, in a pass after every change. For example, a running
 * container whose HTTP check fails gets a row with the state `stopped`.
 *
 * The registrar also holds a lease at the host's agent. If the registrar dies, the lease expires, and the rows count as
 * unhealthy. Each renewal carries a report of failing checks and other problems.
 */
import { describingMeta, FAILING_TAG, formatAddress, type MachineStatus, withoutOutput } from "@patina/endpoints";
import { monotonicMs } from "@patina/system";
import { appliesTo, type HealthChecks, type WatchedCheck } from "./checks/health.ts";
import { type Lease, leaseReportOf, shortLine } from "./lease.ts";
import { type DiscoveredService, type Reason, type Source, type SourceName, WHOLE_WORKER } from "./listing.ts";
import type { OwnRows } from "./own-rows.ts";
import type { Row, StoredRows } from "./row-changes.ts";
import type { Say } from "./say.ts";
import { type JudgedService, Starts } from "./starts.ts";
import { UnlistedRows } from "./unlisted-row.ts";
import { readSource } from "./unreadable-source.ts";
import { countsAsFailing, reasonText, keepReasonIfSameCause, type Verdict, verdictOn } from "./verdict.ts";
import type { WorkerLocation } from "./worker-address.ts";

export interface RowSyncOptions {
  readonly name: SourceName;
  readonly source: Source;
  readonly rows: OwnRows;
  /** The source's rows as they were when the registrar started. */
  readonly earlier: StoredRows;
  readonly health: HealthChecks;
  readonly lease: Lease;
  readonly worker: WorkerLocation;
  /** If true, a check with the status `warning` stops its service. */
  readonly isOnlyPassing: boolean;
  readonly say: Say;
}

export class RowSync {
  readonly #options: RowSyncOptions;
  readonly #unlistedRows: UnlistedRows;
  readonly #starts: Starts;
  /** Why each failing row was stopped in the last pass, by row id. */
  #failureReasons = new Map<string, Reason>();
  /**
   * The problems of the last finished write. Each pass sends a report before its own write has finished. Without this
   * field, a lasting problem would drop out of that report, and reappear a moment later.
   */
  #lastWriteProblems: readonly string[] = [];
  #hasAwaitedFirstResults = false;

  constructor(options: RowSyncOptions) {
    this.#options = options;
    this.#unlistedRows = new UnlistedRows(options.earlier, options.worker.host);
    this.#starts = new Starts(options.earlier);
  }

  /** Brings the rows up to date, and returns the problems to log. Throws if the source or the agent is down. */
  async runPass(stop: AbortSignal): Promise<string[]> {
    const { name, source, rows, health, lease, say } = this.#options;
    // 1. List the services, and start or stop health checks to match. The source omits the services of a file or
    // container that it cannot read. `addTo` adds those services back, so that their rows are not deleted.
    const listing = this.#unlistedRows.addTo(await readSource(name, source));
    health.syncWithListing(name, listing);
    if (!this.#hasAwaitedFirstResults) await health.untilFirstResults(name, stop);
    this.#hasAwaitedFirstResults = true;
    if (stop.aborted) return [];

    // 2. Decide each service's state, and build its row.
    const checks = health.checks();
    const judged = health.services(name).map((service) => ({ service, ...this.#judge(service, checks) }));
    source.noteStarted?.(judged.filter(({ state }) => state === "started").map(({ service }) => service));
    const nowMs = monotonicMs();
    const described = this.#starts.describe(judged, nowMs);
    health.announceChangeAfter(name, this.#starts.msUntilNextEnd(nowMs));
    const wantedRows = new Map(described.map((it) => [it.service.id, this.#buildRow(it.service, it, it.shown)]));
    const warnings = judged.flatMap(({ service, warning }) =>
      warning ? [`${rows.idOf(service.id)}: ${warning}`] : [],
    );
    const failing = this.#recordFailures(judged);

    const currentProblems = (): string[] => [
      ...listing.problems,
      ...warnings,
      ...health.duplicateIdWarnings(name),
      ...this.#lastWriteProblems,
    ];

    // 3. Correct the existing rows, take the lease, and then add the new rows. If the lease came first, outdated rows
    // would count as healthy again. If it came last, a crash could leave a new row that has no lease to expire, and
    // stays healthy forever.
    const takeLease = async (): Promise<void> => lease.acquireAndRenewWith(leaseReportOf(failing, currentProblems()));
    this.#lastWriteProblems = await rows.write(wantedRows, say, takeLease);

    // 4. Update the lease's report, because `currentProblems` now includes the problems of this write.
    lease.renewWith(leaseReportOf(failing, currentProblems()));
    return currentProblems();
  }

  /** Decides a service's state from the registrar's checks, the source's own check results, and maintenance mode. */
  #judge(service: DiscoveredService, allChecks: readonly WatchedCheck[]): Verdict {
    const { name, health, earlier, isOnlyPassing } = this.#options;
    const checks = allChecks
      .filter((it) => appliesTo(it, name, service.id))
      .map(({ existedAtStart, running }) => ({
        ...running.result,
        name: running.check.name || running.check.id,
        // A check is awaited if the registrar has just started, and the first probe has not finished.
        isAwaited: existedAtStart && !running.hasResult,
      }));
    checks.push(...(service.results ?? []).map((result) => ({ ...result, isAwaited: false })));
    const maintenance = health.maintenanceReasonOf(service.id) ?? health.maintenanceReasonOf(WHOLE_WORKER);
    const stateAtStart = earlier.get(service.id)?.["state"] as string | undefined;
    return verdictOn({ service, maintenance, checks, earlier: stateAtStart, isOnlyPassing });
  }

  #buildRow(service: DiscoveredService, verdict: Verdict, status: MachineStatus): Row {
    const { app, host, port, isUnreachable = false } = service;
    const added = Object.entries(describingMeta(status, service.container));
    const meta = { ...service.meta, ...Object.fromEntries(added.filter(([key]) => !Object.hasOwn(service.meta, key))) };
    // `FAILING_TAG` marks a service that should be serving but is stopped. A service may not set this tag itself.
    const serviceTags = service.tags.filter((tag) => tag !== FAILING_TAG);
    const tags = countsAsFailing(verdict, service) ? [...serviceTags, FAILING_TAG] : serviceTags;
    const toCell = (value: object): string => (Object.keys(value).length === 0 ? "" : JSON.stringify(value));
    const address = isUnreachable ? "" : formatAddress(host || this.#options.worker.host, port);
    return { app, state: verdict.state, address, tags: toCell(tags), meta: toCell(meta) };
  }

  /** Returns the reason why each failing row is stopped, by row id, and logs each new cause without the output. */
  #recordFailures(judged: readonly JudgedService[]): Map<string, string> {
    const { rows, say } = this.#options;
    const before = this.#failureReasons;
    this.#failureReasons = new Map();
    for (const { service, reason } of judged) {
      const id = rows.idOf(service.id);
      if (reason === undefined) continue;
      // A check's output can differ with each probe. Keep the first output of each cause, so the report stays stable.
      this.#failureReasons.set(id, keepReasonIfSameCause(before.get(id), reason));
      if (before.get(id)?.cause !== reason.cause) say(`${id}: ${shortLine(withoutOutput(reasonText(reason)))}`);
    }
    return new Map([...this.#failureReasons].map(([id, reason]) => [id, reasonText(reason)]));
  }
}
