/** Runs the checks of all sources. They are in one place, since a check of the node, or its maintenance, counts for every service. */
import { EventEmitter, once } from "node:events";
import { isDeepStrictEqual } from "node:util";
import type { Check } from "@patina/consul-protocol";
import { type Found, type Listing, nameOf, type SourceName, WHOLE_WORKER } from "../listing.js";
import type { WorkerPlace } from "../worker-address.js";
import { type Beginning, RunningCheck, type Subject } from "./running-check.js";
import type { Result } from "./tally.js";
import type { TtlReports } from "./ttl-reports.js";

/** At a start, the rows wait this long for the first result of each check. */
const FIRST_RESULTS_WITHIN_MS = 4000;
/** A check that forgives single failures also forgives them at a start, but not more than these. */
const FIRST_RETRIES_MAX = 2;

interface Wanted extends Subject {
  readonly serviceId: string;
  /** It is defined outside its service, which may be another source's. */
  readonly isSeparate: boolean;
}

export interface Watched {
  readonly source: SourceName;
  readonly serviceId: string;
  readonly isSeparate: boolean;
  /** It was there when the registrar started. */
  readonly isOld: boolean;
  readonly running: RunningCheck;
}

export interface HealthOptions {
  readonly worker: WorkerPlace;
  /** By source, the states of its rows at the start. */
  readonly earlier: ReadonlyMap<SourceName, ReadonlyMap<string, string>>;
  readonly reports: TtlReports;
  /** Without the source `consul`, the maintenance that it has left. */
  readonly keptMaintenance?: ReadonlyMap<string, string> | undefined;
}

export class Health {
  readonly #options: HealthOptions;
  readonly #events = new EventEmitter();
  readonly #listings = new Map<SourceName, Listing>();
  readonly #watched = new Map<string, Watched>();
  #isStopped = false;

  constructor(options: HealthOptions) {
    this.#options = options;
  }

  onChanged(listener: () => void): void {
    this.#events.on("changed", listener);
  }

  /** A service has failed a check for too long. */
  onGivenUp(listener: (id: string) => void): void {
    this.#events.on("given-up", listener);
  }

  services(source: SourceName): readonly Found[] {
    return this.#listings.get(source)?.services ?? [];
  }

  checks(): Watched[] {
    return [...this.#watched.values()];
  }

  maintenanceOf(id: string): string | undefined {
    const kept = this.#options.keptMaintenance?.get(id);
    if (kept !== undefined) return `(ending it needs --consul) ${kept}`;
    return this.#listings.get("consul")?.maintenance?.get(id);
  }

  /** A sentence for each check of the source whose id an earlier check has. */
  sharedIds(source: SourceName): string[] {
    const owners = new Map<string, string>();
    return this.checks().flatMap(({ source: own, serviceId, running: { check } }) => {
      if (own === "docker") return [];
      const first = owners.get(check.id);
      if (first === undefined) owners.set(check.id, serviceId);
      if (first === undefined || own !== source) return [];
      const both = `${nameOf(first)} and ${nameOf(serviceId)}`;
      return [`${both} both have the check ${check.id}, so a report counts for both: give each its own id`];
    });
  }

  /** Starts and stops checks. A check that changes keeps its status while its service's address stays. */
  follow(source: SourceName, listing: Listing): void {
    if (this.#isStopped) return;
    const before = this.#listings.get(source);
    this.#listings.set(source, listing);
    const wanted = new Map(wantedBy(source, listing).map((it) => [keyOf(source, it.serviceId, it.check), it]));
    let isChanged = before === undefined || !isDeepStrictEqual(before.maintenance, listing.maintenance);
    for (const [key, { source: owner, running }] of this.#watched) {
      if (owner !== source || wanted.has(key)) continue;
      running.stop();
      isChanged = this.#watched.delete(key);
    }
    this.#options.reports.forget((key) => key.startsWith(`["${source}"`) && !wanted.has(key));
    for (const [key, it] of wanted) {
      const known = this.#watched.get(key)?.running;
      if (isDeepStrictEqual([known?.check, known?.address], [it.check, it.address])) continue;
      known?.stop();
      this.#start(source, it, before === undefined, isDeepStrictEqual(known?.address, it.address) ? known : undefined);
      isChanged = true;
    }
    if (isChanged) this.#events.emit("changed");
  }

  /** False unless a TTL check has this id. */
  report(id: string, { status, output }: Result): boolean {
    const named = [...this.#watched].filter(
      ([, { running }]) => running.check.id === id && running.check.kind === "ttl",
    );
    for (const [key, { running }] of named) {
      const result = { status, output: output.slice(0, running.check.outputCharsMax) };
      this.#options.reports.take(key, result, running.check.intervalMs);
      running.report(result);
    }
    return named.length > 0;
  }

  /** Waits until all that may count for the source's services has a result, or for a few seconds. */
  async untilFirstResults(source: SourceName, stop: AbortSignal): Promise<void> {
    const isKnown = (): boolean =>
      [...this.#options.earlier.keys()].every((name) => name === "docker" || this.#listings.has(name)) &&
      this.checks().every((it) => it.running.hasResult || !(it.source === source || it.isSeparate));
    const late = new AbortController();
    const timer = setTimeout(() => late.abort(), FIRST_RESULTS_WITHIN_MS);
    const signal = AbortSignal.any([stop, late.signal]);
    while (!isKnown() && !signal.aborted) await once(this.#events, "changed", { signal }).catch(() => undefined);
    clearTimeout(timer);
  }

  stop(): void {
    this.#isStopped = true;
    for (const { running } of this.#watched.values()) running.stop();
    this.#options.reports.save();
  }

  #start(source: SourceName, wanted: Wanted, isOld: boolean, replaced: RunningCheck | undefined): void {
    const { serviceId, isSeparate, check } = wanted;
    const key = keyOf(source, serviceId, check);
    const fresh: Beginning = {
      ...(replaced?.result ?? { status: check.initial ?? "critical", output: "" }),
      isNextFinal: isOld || (replaced?.hasResult !== true && check.isFirstResultFinal),
      retries: isOld ? Math.min(FIRST_RETRIES_MAX, check.failuresToFail - 1) : 0,
      leftMs: check.intervalMs,
    };
    const beginning = check.kind === "ttl" && isOld ? { ...fresh, ...this.#remembered(source, wanted) } : fresh;
    if (check.kind === "ttl") this.#options.reports.set(key, beginning, beginning.leftMs);
    const running = new RunningCheck(wanted, this.#options.worker, beginning, {
      onChanged: () => void this.#events.emit("changed"),
      onGivenUp: () => void this.#events.emit("given-up", serviceId),
    });
    this.#watched.set(key, { source, serviceId, isSeparate, isOld, running });
  }

  /** Earlier releases kept no reports. Then the row tells. */
  #remembered(source: SourceName, { serviceId, check }: Wanted): Partial<Beginning> {
    const state = this.#options.earlier.get(source)?.get(serviceId);
    const last = this.#options.reports.last(keyOf(source, serviceId, check), check.intervalMs);
    return last ?? (state === undefined ? {} : { status: state === "started" ? "passing" : "critical" });
  }
}

export function countsFor({ source, serviceId, isSeparate }: Watched, owner: SourceName, id: string): boolean {
  return isSeparate ? serviceId === WHOLE_WORKER || serviceId === id : source === owner && serviceId === id;
}

function wantedBy(source: SourceName, { services, checks = [] }: Listing): Wanted[] {
  // The labels of a container cannot name a host, though some of their checks are given as whole URLs.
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
