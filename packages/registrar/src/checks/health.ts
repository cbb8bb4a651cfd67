/**
 * Runs all health checks of a registrar, the process that writes one row for each service of its host (the _worker_).
 * The registrar finds services in several sources (Docker, files and the Consul API), and passes each source's current
 * list to `syncWithListing`, which starts and stops checks to match. The results decide which services get traffic.
 *
 * All sources share one `HealthChecks`, because the worker's own checks and maintenance mode apply to the services of
 * every source.
 */
import { EventEmitter, once } from "node:events";
import { isDeepStrictEqual } from "node:util";
import {
  type DiscoveredService,
  type Listing,
  describeServiceOrWorker,
  type SourceName,
  WHOLE_WORKER,
} from "../listing.ts";
import type { WorkerLocation } from "../worker-address.ts";
import { type CheckHistory, initialState } from "./initial-state.ts";
import { type InitialState, RunningCheck } from "./running-check.ts";
import type { Result } from "./tally.ts";
import type { TtlReports } from "./ttl-reports.ts";
import { checkKey, isKeyOfSource, type WantedCheck, wantedChecks } from "./wanted-checks.ts";

/** At startup, the registrar waits up to this long for each check's first result before it writes any rows. */
const FIRST_RESULTS_WITHIN_MS = 4000;

export interface WatchedCheck {
  readonly source: SourceName;
  readonly serviceId: string;
  /**
   * True for a check that is defined on its own, rather than inside a service's definition. Its `serviceId` can then
   * name a service of any source, or be `WHOLE_WORKER`.
   */
  readonly isSeparate: boolean;
  /** Whether the check already existed when the registrar started. */
  readonly existedAtStart: boolean;
  readonly running: RunningCheck;
}

export interface HealthOptions {
  readonly worker: WorkerLocation;
  /**
   * The `state` of each service's row when the registrar started, by source and service id. Every source in use has an
   * entry, even a source without rows.
   */
  readonly earlier: ReadonlyMap<SourceName, ReadonlyMap<string, string>>;
  /** Saves the states of TTL checks across restarts. A TTL check is not probed: its service reports the status. */
  readonly reports: TtlReports;
  /**
   * The maintenance reasons that an earlier run saved, by service id. This is set if the registrar now runs without
   * `--consul`, so that those services stay in maintenance mode.
   */
  readonly keptMaintenance?: ReadonlyMap<string, string> | undefined;
}

export class HealthChecks {
  readonly #options: HealthOptions;
  readonly #events = new EventEmitter();
  /** Each source's latest list of services. */
  readonly #listings = new Map<SourceName, Listing>();
  /** The running checks of all sources, by `checkKey`. */
  readonly #checksByKey = new Map<string, WatchedCheck>();
  /** The timers of `announceChangeAfter`. */
  readonly #announcements = new Map<SourceName, NodeJS.Timeout>();
  #isStopped = false;

  constructor(options: HealthOptions) {
    this.#options = options;
  }

  /** Starts, restarts and stops checks to match a source's current list of services. */
  syncWithListing(source: SourceName, listing: Listing): void {
    if (this.#isStopped) return;
    const previousListing = this.#listings.get(source);
    const isFirstListing = previousListing === undefined;
    this.#listings.set(source, listing);
    const wanted = wantedChecks(source, listing);
    const isMaintenanceChanged = isFirstListing || !isDeepStrictEqual(previousListing.maintenance, listing.maintenance);
    const stoppedCount = this.#stopUnwanted(source, wanted);
    const startedCount = this.#startNewAndEdited(source, wanted, isFirstListing);
    if (isMaintenanceChanged || stoppedCount + startedCount > 0) this.#events.emit("changed");
  }

  #stopUnwanted(source: SourceName, wanted: ReadonlyMap<string, WantedCheck>): number {
    let stoppedCount = 0;
    for (const [key, watched] of this.#checksByKey) {
      if (watched.source !== source || wanted.has(key)) continue;
      watched.running.stop();
      this.#checksByKey.delete(key);
      stoppedCount++;
    }
    // Also delete the saved TTL states of the checks that this source no longer has.
    this.#options.reports.forget((key) => isKeyOfSource(key, source) && !wanted.has(key));
    return stoppedCount;
  }

  #startNewAndEdited(source: SourceName, wanted: ReadonlyMap<string, WantedCheck>, isFirstListing: boolean): number {
    let startedCount = 0;
    for (const [key, target] of wanted) {
      const existing = this.#checksByKey.get(key)?.running;
      const isSameProcess = existing?.run === target.run && isDeepStrictEqual(existing?.address, target.address);
      const isUnchanged = isSameProcess && isDeepStrictEqual(existing?.check, target.check);
      if (isUnchanged) continue;
      existing?.stop();
      // An edited check keeps its status, unless its service has restarted or changed its address.
      this.#start(source, target, { existedAtStart: isFirstListing, replaced: isSameProcess ? existing : undefined });
      startedCount++;
    }
    return startedCount;
  }

  #start(source: SourceName, wanted: WantedCheck, history: CheckHistory): void {
    const { serviceId, isSeparate, check } = wanted;
    const { existedAtStart } = history;
    const key = checkKey(source, wanted);
    let initial = initialState(check, history);
    if (check.kind === "ttl") {
      // No probe can recover a TTL check's status after a restart. So load the saved state at startup, and save the
      // initial state for the next restart.
      if (existedAtStart) initial = { ...initial, ...this.#ttlStateBeforeRestart(source, wanted) };
      const expiresInMs = initial.leftMs;
      this.#options.reports.set(key, initial, expiresInMs);
    }
    const running = new RunningCheck(wanted, this.#options.worker, initial, {
      onChanged: () => void this.#events.emit("changed"),
      onCriticalTooLong: () => void this.#events.emit("given-up", serviceId),
    });
    this.#checksByKey.set(key, { source, serviceId, isSeparate, existedAtStart, running });
  }

  #ttlStateBeforeRestart(source: SourceName, wanted: WantedCheck): Partial<InitialState> {
    const saved = this.#options.reports.last(checkKey(source, wanted), wanted.check.intervalMs);
    if (saved !== undefined) return saved;
    // Earlier releases saved no TTL states, so fall back on the state of the service's row.
    const rowState = this.#options.earlier.get(source)?.get(wanted.serviceId);
    if (rowState === undefined) return {};
    return { status: rowState === "started" ? "passing" : "critical" };
  }

  onChanged(listener: () => void): void {
    this.#events.on("changed", listener);
  }

  /** Calls the listeners of `onChanged` when a verdict will change with time alone. Replaces the source's last call. */
  announceChangeAfter(source: SourceName, afterMs: number | undefined): void {
    clearTimeout(this.#announcements.get(source));
    if (afterMs === undefined) return;
    this.#announcements.set(source, setTimeout(() => this.#events.emit("changed"), Math.ceil(afterMs)).unref());
  }

  /**
   * Calls `listener` with the id of a service that has been failing for longer than
   * `deregister_critical_service_after`.
   */
  onCriticalTooLong(listener: (id: string) => void): void {
    this.#events.on("given-up", listener);
  }

  services(source: SourceName): readonly DiscoveredService[] {
    return this.#listings.get(source)?.services ?? [];
  }

  checks(): WatchedCheck[] {
    return [...this.#checksByKey.values()];
  }

  /** `id` is a service's id, or `WHOLE_WORKER`. Returns undefined outside maintenance mode. */
  maintenanceReasonOf(id: string): string | undefined {
    const kept = this.#options.keptMaintenance?.get(id);
    if (kept !== undefined) return `(ending it needs --consul) ${kept}`;
    return this.#listings.get("consul")?.maintenance?.get(id);
  }

  /** Returns a warning for each check of this source whose id another check already uses. Ignores Docker's checks. */
  duplicateIdWarnings(source: SourceName): string[] {
    const serviceIdByCheckId = new Map<string, string>();
    const warnings: string[] = [];
    for (const watched of this.checks()) {
      if (watched.source === "docker") continue;
      const { check } = watched.running;
      const firstServiceId = serviceIdByCheckId.get(check.id);
      if (firstServiceId === undefined) {
        serviceIdByCheckId.set(check.id, watched.serviceId);
      } else if (watched.source === source) {
        const both = `${describeServiceOrWorker(firstServiceId)} and ${describeServiceOrWorker(watched.serviceId)}`;
        warnings.push(`${both} both have the check ${check.id}, so a report counts for both: give each its own id`);
      }
    }
    return warnings;
  }

  /** Applies a service's reported status to the TTL checks with this id. Returns false if there is no such check. */
  report(id: string, { status, output }: Result): boolean {
    const ttlChecks = [...this.#checksByKey].filter(
      ([, { running }]) => running.check.id === id && running.check.kind === "ttl",
    );
    for (const [key, { running }] of ttlChecks) {
      const result = { status, output: output.slice(0, running.check.outputCharsMax) };
      const ttlMs = running.check.intervalMs;
      this.#options.reports.setAndSaveIfNewStatus(key, result, ttlMs);
      running.report(result);
    }
    return ttlChecks.length > 0;
  }

  /** Waits, for a few seconds at most, until every check that may apply to this source's services has a result. */
  async untilFirstResults(source: SourceName, stop: AbortSignal): Promise<void> {
    const timeout = new AbortController();
    const timer = setTimeout(() => timeout.abort(), FIRST_RESULTS_WITHIN_MS);
    const signal = AbortSignal.any([stop, timeout.signal]);
    while (!this.#hasAllResults(source) && !signal.aborted)
      await once(this.#events, "changed", { signal }).catch(() => undefined);
    clearTimeout(timer);
  }

  #hasAllResults(source: SourceName): boolean {
    // Every source except Docker can define checks for another source's services. Until all those sources have
    // delivered their lists, some of the relevant checks may be unknown.
    const sourcesInUse = [...this.#options.earlier.keys()];
    const isListMissing = sourcesInUse.some((name) => name !== "docker" && !this.#listings.has(name));
    if (isListMissing) return false;
    const relevantChecks = this.checks().filter((it) => it.source === source || it.isSeparate);
    return relevantChecks.every(({ running }) => running.hasResult);
  }

  stop(): void {
    this.#isStopped = true;
    for (const { running } of this.#checksByKey.values()) running.stop();
    this.#options.reports.save();
  }
}

/** Whether a check applies to the service `id` of the source `owner`. */
export function appliesTo({ source, serviceId, isSeparate }: WatchedCheck, owner: SourceName, id: string): boolean {
  if (isSeparate) return serviceId === WHOLE_WORKER || serviceId === id;
  return source === owner && serviceId === id;
}
