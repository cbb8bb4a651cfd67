/**
 * The registrar's main loop for one source of services, such as Docker. Each pass lists the services, combines them
 * with the results of their health checks, and updates their rows in the `machines` table. A pass runs after every
 * change, and at least every 30 seconds.
 *
 * While passes succeed, the registrar renews a lease that tells the agent that the rows are current. If the source or
 * the agent is down, the rows stay as they are, but the lease is no longer renewed.
 */
import { setTimeout as delay } from "node:timers/promises";
import { messageOf } from "@patina/base";
import { FAILING_TAG, formatAddress } from "@patina/endpoints";
import { appliesTo, type HealthChecks, type WatchedCheck } from "./checks/health.js";
import { type Lease, shortLine, leaseReportOf } from "./lease.js";
import { type DiscoveredService, type Listing, type Source, type SourceName, WHOLE_WORKER } from "./listing.js";
import type { OwnRows, Row, StoredRows } from "./own-rows.js";
import { serviceOfRow } from "./unlisted-row.js";
import { countsAsFailing, type Reason, reasonText, steadyReason, type Verdict, verdictOn } from "./verdict.js";
import type { WorkerLocation } from "./worker-address.js";
import type { Say } from "./say.js";

export interface RegistrarOptions {
  readonly name: SourceName;
  readonly source: Source;
  readonly rows: OwnRows;
  /** The source's rows as they were when the registrar started. */
  readonly earlier: StoredRows;
  readonly health: HealthChecks;
  readonly lease: Lease;
  readonly worker: WorkerLocation;
  readonly isOnlyPassing: boolean;
  /** Whether an error should make the registrar exit. All other errors are retried. */
  readonly isFatal?: (thrown: unknown) => boolean;
  readonly say: Say;
}

/** A pass waits this long for more changes, because a deploy causes several events for each container. */
const GATHER_MS = 50;
const FULL_PASS_EVERY_MS = 30_000;
const RETRY_AFTER_MS = 1000;
/**
 * A Consul API request is acknowledged after this time even if its row is not written yet. The change is on disk, so a
 * later pass writes it.
 */
const LISTED_WITHIN_MS = 1000;

export class Registrar {
  readonly #options: RegistrarOptions;
  /**
   * The ids of rows from before the start that the source has not listed, but that may belong to a file or container
   * which it cannot read.
   */
  readonly #unlistedIds: Set<string>;
  /** The worker's host at startup. An unlisted row with this host in its address follows the worker's address. */
  readonly #firstHost: string;
  /** Why each failing row was stopped in the last pass, by row id. */
  #reasons = new Map<string, Reason>();
  /**
   * The problems of the last write. They are reported until the next write has finished, so that the lease's report
   * does not flap.
   */
  #writeProblems: readonly string[] = [];
  /** The callers of `untilListed`. */
  readonly #waiting = new Set<() => void>();
  /** Set if `untilListed` has timed out since the last successful pass. Further callers then do not wait. */
  #isStalled = false;
  #hasListed = false;
  /** Aborting this ends the pause before the next pass. */
  #woken = new AbortController();

  constructor(options: RegistrarOptions) {
    this.#options = options;
    this.#unlistedIds = new Set(options.earlier.keys());
    this.#firstHost = options.worker.host;
    options.health.onChanged(this.wake);
  }

  readonly wake = (): void => this.#woken.abort();

  /** Triggers a pass, and resolves when it has succeeded or failed, or after `LISTED_WITHIN_MS`. */
  async untilListed(): Promise<void> {
    this.wake();
    if (this.#isStalled) return;
    return new Promise((resolve) => {
      const release = (): void => {
        clearTimeout(timer);
        this.#waiting.delete(release);
        resolve();
      };
      const timer = setTimeout(() => {
        this.#isStalled = true;
        release();
      }, LISTED_WITHIN_MS);
      this.#waiting.add(release);
    });
  }

  async run(stop: AbortSignal): Promise<void> {
    const { lease, rows, isFatal, say } = this.#options;
    stop.addEventListener("abort", this.wake);
    let previousFailure: string | undefined;
    const renewing = lease.run(stop, (failure) => {
      if (failure !== undefined && failure !== previousFailure)
        say(`cannot renew the lease for the rows ${rows.pattern}: ${failure}`, "warning");
      if (failure !== undefined) this.wake(); // The agent may come back with different rows, as after a restore.
      previousFailure = failure;
    });
    for (let loggedProblems = new Set<string>(); !stop.aborted;) {
      // This pass releases only the callers that are already waiting, because it may miss a later caller's change.
      const waiting = [...this.#waiting];
      this.#woken = new AbortController();
      const { signal } = this.#woken;
      let problems = new Set<string>();
      let pauseMs = FULL_PASS_EVERY_MS;
      try {
        problems = new Set(await this.#pass(stop));
        this.#isStalled = false;
      } catch (thrown) {
        // Suspend the renewals, because the rows may now be out of date.
        lease.renewWith(undefined);
        if (isFatal?.(thrown) === true) throw thrown;
        const problem = `the rows stay as they are, and their lease is not being renewed: ${messageOf(thrown)}`;
        problems = new Set([problem]);
        pauseMs = RETRY_AFTER_MS;
      }
      for (const problem of problems) if (!loggedProblems.has(problem)) say(problem, "warning");
      loggedProblems = problems;
      for (const release of waiting) release();
      await delay(pauseMs, undefined, { signal }).catch(() => undefined); // `wake` ends the pause.
      if (this.#waiting.size === 0) await delay(GATHER_MS);
    }
    await renewing;
  }

  /** Brings the rows up to date, and returns the problems to report. */
  async #pass(stop: AbortSignal): Promise<string[]> {
    const { name, source, rows, health, lease, say } = this.#options;
    const listing = this.#withUnlisted(await source.list());
    // Start and stop health checks to match the listing.
    health.follow(name, listing);
    if (!this.#hasListed) await health.untilFirstResults(name, stop);
    this.#hasListed = true;
    if (stop.aborted) return [];
    const checks = health.checks();
    const verdicts = health.services(name).map((service) => ({ service, ...this.#judge(service, checks) }));
    const wanted = new Map(verdicts.map((it) => [it.service.id, this.#rowOf(it.service, it)]));
    const warnings = verdicts.flatMap(({ service, warning }) =>
      warning ? [`${rows.idOf(service.id)}: ${warning}`] : [],
    );
    const failing = this.#failing(verdicts);
    const problems = (): string[] => [
      ...listing.problems,
      ...warnings,
      ...health.sharedIds(name),
      ...this.#writeProblems,
    ];
    // `write` calls back once it has corrected the stale rows, so the lease is taken before any new row is added.
    // Afterwards, the lease's report is updated with the problems of this write.
    this.#writeProblems = await rows.write(wanted, say, async () => lease.take(leaseReportOf(failing, problems())));
    lease.renewWith(leaseReportOf(failing, problems()));
    return problems();
  }

  /** Returns the reason why each failing row is stopped, by row id, and logs each new cause. */
  #failing(verdicts: readonly (Verdict & { readonly service: DiscoveredService })[]): Map<string, string> {
    const { rows, say } = this.#options;
    const before = this.#reasons;
    this.#reasons = new Map();
    for (const { service, reason } of verdicts) {
      const id = rows.idOf(service.id);
      if (reason === undefined) continue;
      this.#reasons.set(id, steadyReason(before.get(id), reason));
      if (before.get(id)?.cause !== reason.cause) say(`${id}: ${shortLine(reasonText(reason))}`);
    }
    return new Map([...this.#reasons].map(([id, reason]) => [id, reasonText(reason)]));
  }

  /** Adds a service for each row in `#unlistedIds`, so that an unreadable file or container does not lose its rows. */
  #withUnlisted(listing: Listing): Listing {
    for (const { id } of listing.services) this.#unlistedIds.delete(id);
    for (const id of this.#unlistedIds) if (listing.mayHave?.(id) !== true) this.#unlistedIds.delete(id);
    const { earlier } = this.#options;
    const kept = [...this.#unlistedIds].flatMap((id) => serviceOfRow(id, earlier.get(id) ?? {}, this.#firstHost) ?? []);
    return { ...listing, services: [...listing.services, ...kept] };
  }

  /** Decides a service's state from the registrar's checks, the source's own check results, and maintenance mode. */
  #judge(service: DiscoveredService, allChecks: readonly WatchedCheck[]): Verdict {
    const { name, health, earlier, isOnlyPassing } = this.#options;
    const checks = allChecks
      .filter((it) => appliesTo(it, name, service.id))
      .map(({ existedAtStart, running }) => ({
        ...running.result,
        name: running.check.name || running.check.id,
        isAwaited: existedAtStart && !running.hasResult,
      }));
    checks.push(...(service.results ?? []).map((result) => ({ ...result, isAwaited: false })));
    const maintenance = health.maintenanceOf(service.id) ?? health.maintenanceOf(WHOLE_WORKER);
    const state = earlier.get(service.id)?.["state"];
    return verdictOn({ service, maintenance, checks, earlier: state as string | undefined, isOnlyPassing });
  }

  #rowOf(service: DiscoveredService, verdict: Verdict): Row {
    const { app, host, port, meta, isUnreachable = false } = service;
    const serviceTags = service.tags.filter((tag) => tag !== FAILING_TAG);
    const tags = countsAsFailing(verdict, service) ? [...serviceTags, FAILING_TAG] : serviceTags;
    const json = (value: object): string => (Object.keys(value).length === 0 ? "" : JSON.stringify(value));
    const address = isUnreachable ? "" : formatAddress(host || this.#options.worker.host, port);
    return { app, state: verdict.state, address, tags: json(tags), meta: json(meta) };
  }
}
