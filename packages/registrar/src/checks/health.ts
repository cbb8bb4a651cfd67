/**
 * Runs all health checks of a worker's registrar. The registrar finds services in several sources (Docker, files and
 * the Consul API), and passes each source's current list to `follow`, which starts and stops checks to match. It then
 * reads the results to decide which services get traffic.
 *
 * All sources share one instance, because a check of the whole worker, or its maintenance mode, applies to the services
 * of every source.
 */
import { EventEmitter, once } from "node:events";
import { isDeepStrictEqual } from "node:util";
import type { Check } from "@patina/consul-protocol";
import { type DiscoveredService, type Listing, nameOf, type SourceName, WHOLE_WORKER } from "../listing.js";
import type { WorkerLocation } from "../worker-address.js";
import { type InitialState, RunningCheck, type CheckTarget } from "./running-check.js";
import type { Result } from "./tally.js";
import type { TtlReports } from "./ttl-reports.js";

/** At startup, the registrar waits up to this long for each check's first result before it writes any rows. */
const FIRST_RESULTS_WITHIN_MS = 4000;
/**
 * At startup, a check that tolerates several failures gets up to this many quick retries, so that one failed probe does
 * not stop a healthy service.
 */
const FIRST_RETRIES_MAX = 2;

interface WantedCheck extends CheckTarget {
  readonly serviceId: string;
  /**
   * Whether the check is defined outside any service. It can then apply to a service of another source, or to the whole
   * worker.
   */
  readonly isSeparate: boolean;
}

export interface WatchedCheck {
  readonly source: SourceName;
  readonly serviceId: string;
  readonly isSeparate: boolean;
  /** Whether the check already existed when the registrar started. */
  readonly existedAtStart: boolean;
  readonly running: RunningCheck;
}

export interface HealthOptions {
  readonly worker: WorkerLocation;
  /** For each source, the `state` that each service's row had when the registrar started. */
  readonly earlier: ReadonlyMap<SourceName, ReadonlyMap<string, string>>;
  /** The saved states of TTL checks, which services update themselves instead of being probed. */
  readonly reports: TtlReports;
  /**
   * If the registrar now runs without `--consul`, the maintenance reasons that an earlier run saved, by service id.
   * They stay in effect.
   */
  readonly keptMaintenance?: ReadonlyMap<string, string> | undefined;
}

export class HealthChecks {
  readonly #options: HealthOptions;
  readonly #events = new EventEmitter();
  readonly #listings = new Map<SourceName, Listing>();
  /** The running checks of all sources, by `keyOf`. */
  readonly #watched = new Map<string, WatchedCheck>();
  #isStopped = false;

  constructor(options: HealthOptions) {
    this.#options = options;
  }

  onChanged(listener: () => void): void {
    this.#events.on("changed", listener);
  }

  /**
   * Calls `listener` with the id of a service that has been failing for longer than
   * `deregister_critical_service_after`.
   */
  onGivenUp(listener: (id: string) => void): void {
    this.#events.on("given-up", listener);
  }

  services(source: SourceName): readonly DiscoveredService[] {
    return this.#listings.get(source)?.services ?? [];
  }

  checks(): WatchedCheck[] {
    return [...this.#watched.values()];
  }

  /** Returns the reason why a service, or `WHOLE_WORKER`, is in maintenance mode, or undefined if it is not. */
  maintenanceOf(id: string): string | undefined {
    const kept = this.#options.keptMaintenance?.get(id);
    if (kept !== undefined) return `(ending it needs --consul) ${kept}`;
    return this.#listings.get("consul")?.maintenance?.get(id);
  }

  /** Returns a warning for each check of this source that has the same id as an earlier check. */
  sharedIds(source: SourceName): string[] {
    const serviceIdByCheckId = new Map<string, string>();
    return this.checks().flatMap(({ source: checkSource, serviceId, running: { check } }) => {
      if (checkSource === "docker") return [];
      const firstServiceId = serviceIdByCheckId.get(check.id);
      if (firstServiceId === undefined) serviceIdByCheckId.set(check.id, serviceId);
      if (firstServiceId === undefined || checkSource !== source) return [];
      const both = `${nameOf(firstServiceId)} and ${nameOf(serviceId)}`;
      return [`${both} both have the check ${check.id}, so a report counts for both: give each its own id`];
    });
  }

  /**
   * Starts, restarts and stops checks to match a source's listing. A modified check keeps its status, unless its
   * service's address has changed too.
   */
  follow(source: SourceName, listing: Listing): void {
    if (this.#isStopped) return;
    const previousListing = this.#listings.get(source);
    this.#listings.set(source, listing);
    const wanted = new Map(wantedBy(source, listing).map((it) => [keyOf(source, it.serviceId, it.check), it]));
    let isChanged =
      previousListing === undefined || !isDeepStrictEqual(previousListing.maintenance, listing.maintenance);
    for (const [key, { source: owner, running }] of this.#watched) {
      if (owner !== source || wanted.has(key)) continue;
      running.stop();
      this.#watched.delete(key);
      isChanged = true;
    }
    // Drop the saved TTL states of this source's removed checks. Each key is a JSON array that starts with the source.
    this.#options.reports.forget((key) => key.startsWith(`["${source}"`) && !wanted.has(key));
    for (const [key, it] of wanted) {
      const existingCheck = this.#watched.get(key)?.running;
      if (isDeepStrictEqual([existingCheck?.check, existingCheck?.address], [it.check, it.address])) continue;
      existingCheck?.stop();
      const isFirstListing = previousListing === undefined;
      const replaced = isDeepStrictEqual(existingCheck?.address, it.address) ? existingCheck : undefined;
      this.#start(source, it, isFirstListing, replaced);
      isChanged = true;
    }
    if (isChanged) this.#events.emit("changed");
  }

  /** Applies a service's update to the TTL checks with this id. Returns false if there is no such check. */
  report(id: string, { status, output }: Result): boolean {
    const ttlChecks = [...this.#watched].filter(
      ([, { running }]) => running.check.id === id && running.check.kind === "ttl",
    );
    for (const [key, { running }] of ttlChecks) {
      const result = { status, output: output.slice(0, running.check.outputCharsMax) };
      this.#options.reports.take(key, result, running.check.intervalMs);
      running.report(result);
    }
    return ttlChecks.length > 0;
  }

  /** Waits, for a few seconds at most, until every check that may apply to this source's services has a result. */
  async untilFirstResults(source: SourceName, stop: AbortSignal): Promise<void> {
    // Any source except Docker can define checks for the services of other sources, so those sources must be listed
    // first. `earlier` has a key for every source in use.
    const areSourcesListed = (): boolean =>
      [...this.#options.earlier.keys()].every((name) => name === "docker" || this.#listings.has(name));
    const mayApply = (it: WatchedCheck): boolean => it.source === source || it.isSeparate;
    const hasAllResults = (): boolean =>
      areSourcesListed() && this.checks().every((it) => it.running.hasResult || !mayApply(it));
    const timeout = new AbortController();
    const timer = setTimeout(() => timeout.abort(), FIRST_RESULTS_WITHIN_MS);
    const signal = AbortSignal.any([stop, timeout.signal]);
    while (!hasAllResults() && !signal.aborted) await once(this.#events, "changed", { signal }).catch(() => undefined);
    clearTimeout(timer);
  }

  stop(): void {
    this.#isStopped = true;
    for (const { running } of this.#watched.values()) running.stop();
    this.#options.reports.save();
  }

  /** Starts one check. `replaced` is its previous version, whose status it inherits. */
  #start(source: SourceName, wanted: WantedCheck, existedAtStart: boolean, replaced: RunningCheck | undefined): void {
    const { serviceId, isSeparate, check } = wanted;
    const key = keyOf(source, serviceId, check);
    const fresh: InitialState = {
      ...(replaced?.result ?? { status: check.initial ?? "critical", output: "" }),
      // After a restart of the registrar, the first result sets the status regardless of the check's thresholds.
      // Otherwise that depends on the check's definition, and never applies if the check has inherited a result.
      isNextFinal: existedAtStart || (replaced?.hasResult !== true && check.isFirstResultFinal),
      retries: existedAtStart ? Math.min(FIRST_RETRIES_MAX, check.failuresToFail - 1) : 0,
      leftMs: check.intervalMs,
    };
    const initial = check.kind === "ttl" && existedAtStart ? { ...fresh, ...this.#remembered(source, wanted) } : fresh;
    if (check.kind === "ttl") this.#options.reports.set(key, initial, initial.leftMs);
    const running = new RunningCheck(wanted, this.#options.worker, initial, {
      onChanged: () => void this.#events.emit("changed"),
      onGivenUp: () => void this.#events.emit("given-up", serviceId),
    });
    this.#watched.set(key, { source, serviceId, isSeparate, existedAtStart, running });
  }

  /**
   * Returns a TTL check's state from before the restart. Earlier releases saved none, in which case the state of the
   * service's row is used.
   */
  #remembered(source: SourceName, { serviceId, check }: WantedCheck): Partial<InitialState> {
    const state = this.#options.earlier.get(source)?.get(serviceId);
    const last = this.#options.reports.last(keyOf(source, serviceId, check), check.intervalMs);
    return last ?? (state === undefined ? {} : { status: state === "started" ? "passing" : "critical" });
  }
}

/** Whether a check applies to the service `id` of the source `owner`. */
export function appliesTo({ source, serviceId, isSeparate }: WatchedCheck, owner: SourceName, id: string): boolean {
  return isSeparate ? serviceId === WHOLE_WORKER || serviceId === id : source === owner && serviceId === id;
}

/** Returns the checks to run for a listing: those of its started services, and those defined outside any service. */
function wantedBy(source: SourceName, { services, checks = [] }: Listing): WantedCheck[] {
  // Container labels cannot name a host, even though some of their checks have been expanded to full URLs.
  const namesNoHost = ({ target }: Check): boolean => source === "docker" || target === "" || target.startsWith("/");
  const running = services.filter(({ state = "started" }) => state === "started");
  return [
    ...running.flatMap(({ id, host, port, checks: own }) =>
      own.map((check) => ({
        serviceId: id,
        isSeparate: false,
        check,
        address: { host, port },
        isImplied: host === "" && namesNoHost(check),
      })),
    ),
    ...checks.map(({ serviceId, check }) => ({
      serviceId,
      isSeparate: true,
      check,
      address: { host: "", port: undefined },
      isImplied: false,
    })),
  ];
}

function keyOf(source: SourceName, serviceId: string, { id }: Check): string {
  return JSON.stringify([source, serviceId, id]);
}
