/**
 * Counts the region's healthy, failing and unreachable machines, and finds its unhealthy apps (`hurt` in the API):
 * those that should be serving, but have no healthy machine. The results feed `patina status`, the dashboard and the
 * metrics. The region's coordinator counts continuously, and any other agent only while it is being asked. After one
 * round over all apps, only changed apps are recounted. The work is done in short time slices, so that it does not
 * delay replication or lookups.
 */
import { setTimeout as delay } from "node:timers/promises";
import { appNameProblem } from "@patina/base";
import { type Answer, type API, UNHEALTHY_APPS_MAX } from "@patina/contract";
import type { Daemon } from "@patina/daemon";
import {
  type AppHealth,
  AppTrouble,
  type Cause,
  type EndpointRules,
  healthOf,
  HEALTHS,
  isAllFailing,
  listMachines,
  NO_MACHINES,
} from "@patina/endpoints";
import { shellWord } from "@patina/health";
import { SCHEMAS_TABLE_NAME } from "@patina/database";
import { everySecondsWithoutOverlap, inSlices, monotonicMs } from "@patina/system";
import { watchMachines } from "@patina/telemetry";
import { scanInstances } from "../machines/instances.js";
import { appsOn, workerColumns } from "../machines/machines.js";
import type { MachineAvailability } from "../machines/machine-availability.js";
import { joinNames } from "./findings.js";

/** The normal pace: how long to count in each second, and how long to pause between slices. */
const BACKGROUND_PACE = { workMs: 20, pauseMs: 20 };
/** The faster pace that applies for `HURRY_FOR_MS` after a request, because someone is waiting for the result. */
const HURRIED_PACE = { workMs: 250, pauseMs: 2 };
const HURRY_FOR_MS = 10_000;
/** How long an agent other than the coordinator keeps counting after the last request. */
const KEEP_FOR_MS = 600_000;
/** How long a request waits for the count to catch up. */
const ANSWER_WITHIN_MS = 400;
const POLL_EVERY_MS = 10;
/**
 * A result still counts as complete with this many apps waiting for a recount, because a busy region always has a few.
 */
const LAGGING_APPS_MAX = 100;
/** The number of rows that one step counts. */
const PAGE_ROWS = 100;
/** With more changed apps or workers waiting, all apps are counted again instead. */
const WAITING_MAX = { apps: 50_000, workers: 1000 };
/**
 * How long an app must be failing before it is reported, because every new app fails until its first check succeeds.
 */
const WARN_AFTER_MS = 15_000;

export interface CensusInputs {
  readonly daemon: Daemon;
  readonly availability: MachineAvailability;
  readonly rules: EndpointRules;
  readonly isCoordinator: () => boolean;
  /** The workers that are down, drained or removed. Their apps are counted first. */
  readonly unavailableWorkers: () => readonly string[];
  /** Lists every app that appears in a row. */
  readonly apps: () => Promise<readonly string[]>;
}

type UnhealthyApps = Answer<typeof API.listHurtApps>;

export interface HealthWatch {
  /** Brings the count up to date, starting one if necessary, and returns the unhealthy apps. */
  readonly countUnhealthy: () => Promise<UnhealthyApps>;
  /** Returns the unhealthy apps found so far, without waiting. Undefined unless this agent is the coordinator. */
  readonly knownUnhealthyApps: () => UnhealthyApps | undefined;
}

/** Starts the count, which runs until the agent stops. */
export function watchHealth(inputs: CensusInputs): HealthWatch {
  const { daemon, availability, isCoordinator } = inputs;
  let census: Census | undefined;
  let counting: Promise<void> | undefined;
  let lastRequestMs = -Infinity;
  availability.onChanged((workers) => census?.noteWorkers(workers));
  daemon.onEvent((event) => {
    if (event.kind !== "changed" || census === undefined) return;
    for (const { table, app, appBefore } of event.rows) {
      if (table === SCHEMAS_TABLE_NAME) census.noteWorkers(undefined);
      census.noteApp(app);
      census.noteApp(appBefore);
    }
  });
  const countOnce = async (): Promise<void> => {
    const sinceRequestMs = monotonicMs() - lastRequestMs;
    try {
      census = isCoordinator() || sinceRequestMs < KEEP_FOR_MS ? (census ?? new Census(inputs)) : undefined;
      census?.plan();
      await inSlices(() => census?.step() === true, sinceRequestMs < HURRY_FOR_MS ? HURRIED_PACE : BACKGROUND_PACE);
    } catch (err) {
      daemon.log.debug({ err }, "cannot count the machines, so the count will restart");
      census = undefined;
    }
  };
  // Concurrent callers share one run.
  const count = async (): Promise<void> => (counting ??= countOnce().finally(() => (counting = undefined)));
  const stop = everySecondsWithoutOverlap(1, count);
  daemon.onStop(() => {
    stop();
    census = undefined;
  });
  const coordinatorCensus = (): Census | undefined => (census !== undefined && isCoordinator() ? census : undefined);
  reportChecks(daemon, coordinatorCensus);
  const countUnhealthy = async (): Promise<UnhealthyApps> => {
    const beganMs = monotonicMs();
    lastRequestMs = beganMs;
    do {
      void count();
      await delay(POLL_EVERY_MS);
    } while (census?.isWithin(0) !== true && monotonicMs() - beganMs < ANSWER_WITHIN_MS);
    return census?.unhealthyApps ?? { byCause: {}, isWhole: false };
  };
  return { countUnhealthy, knownUnhealthyApps: () => coordinatorCensus()?.unhealthyApps };
}

/**
 * Registers the metrics and the finding `failing-apps`. Only the coordinator reports them, so that a sum over a
 * region's agents counts each machine once.
 */
function reportChecks(daemon: Daemon, census: () => Census | undefined): void {
  watchMachines(daemon.metrics.registry, {
    machines: () => census()?.totals,
    failingApps: () => census()?.failingApps().length ?? 0,
  });
  daemon.watchFinding("failing-apps", () => {
    const apps = census()?.failingApps() ?? [];
    return apps[0] === undefined
      ? undefined
      : `every machine of these apps is failing its health checks in this region: ${joinNames(apps, ", ")}. See why with \`patina apps explain ${shellWord(apps[0])}\``;
  });
}

class Census {
  readonly #inputs: CensusInputs;
  /** The machine counts of each app that has at least one counted machine. */
  readonly #byApp = new Map<string, AppHealth>();
  readonly #failingSinceMs = new Map<string, number>();
  /** The apps that are meant to serve but have no healthy machine, each with the cause. */
  readonly #unhealthy = new Map<string, Cause>();
  readonly #totals = { ...NO_MACHINES };
  readonly #changedApps = new Set<string>();
  /** The workers whose apps have to be recounted. */
  readonly #workers = new Set<string>();
  /** The apps that remain in the current round over all apps. */
  #round: string[] = [];
  #isRoundDue = true;
  /** True while the names of the apps for a new round are being read. */
  #isListing = false;
  #hasCountedAll = false;
  readonly #steps = this.#countForEver();

  constructor(inputs: CensusInputs) {
    this.#inputs = inputs;
    this.noteWorkers(inputs.unavailableWorkers());
  }

  /** Whether the count is up to date, apart from at most `apps` recently changed apps. */
  isWithin(apps: number): boolean {
    const isInRound = this.#isRoundDue || this.#isListing || this.#round.length > 0;
    return !isInRound && this.#workers.size === 0 && this.#changedApps.size <= apps;
  }

  get unhealthyApps(): UnhealthyApps {
    const byCause: Partial<Record<Cause, string[]>> = {};
    let room = UNHEALTHY_APPS_MAX;
    for (const [app, cause] of this.#unhealthy) {
      if (room-- === 0) break;
      (byCause[cause] ??= []).push(app);
    }
    // `room` is negative only if an app had to be left out.
    return { byCause, isWhole: room >= 0 && this.isWithin(LAGGING_APPS_MAX) };
  }

  /** Undefined until every app has been counted. */
  get totals(): AppHealth | undefined {
    return this.#hasCountedAll ? this.#totals : undefined;
  }

  failingApps(): string[] {
    const latestMs = monotonicMs() - WARN_AFTER_MS;
    return [...this.#failingSinceMs].flatMap(([app, sinceMs]) => (sinceMs <= latestMs ? app : []));
  }

  noteApp(app: string | undefined): void {
    if (app === undefined) return;
    if (this.#changedApps.size < WAITING_MAX.apps) this.#changedApps.add(app);
    else this.#isRoundDue = true;
  }

  /** Schedules a recount of these workers' apps, or of all apps if `workers` is undefined. */
  noteWorkers(workers: readonly string[] | undefined): void {
    if (workers === undefined || this.#workers.size + workers.length > WAITING_MAX.workers) this.#isRoundDue = true;
    else for (const worker of workers) this.#workers.add(worker);
  }

  /** Finds the apps that must be counted again. Call it every second. */
  plan(): void {
    if (this.#isRoundDue && !this.#isListing && this.#round.length === 0) void this.#beginRound();
    if (this.#workers.size > 0)
      for (const app of appsOn(this.#inputs.daemon.database, [...this.#workers])) this.noteApp(app);
    this.#workers.clear();
  }

  /** Counts one page. Returns false if there is nothing to count. */
  step(): boolean {
    return this.#steps.next().value;
  }

  async #beginRound(): Promise<void> {
    this.#isRoundDue = false;
    this.#isListing = true;
    try {
      // Include the apps counted earlier, so that those which have disappeared are removed from the results.
      this.#round = [...new Set([...(await this.#inputs.apps()), ...this.#byApp.keys(), ...this.#unhealthy.keys()])];
      this.#hasCountedAll ||= this.#round.length === 0;
    } catch (err) {
      this.#inputs.daemon.log.debug({ err }, "cannot list the apps to count yet");
      this.#isRoundDue = true;
    }
    this.#isListing = false;
  }

  /** Yields true after each page, and false while there is nothing to do. Changed apps and the round take turns, so neither starves. */
  *#countForEver(): Generator<boolean, never> {
    for (;;) {
      const [changed] = this.#changedApps;
      if (changed !== undefined) {
        this.#changedApps.delete(changed);
        yield* this.#count(changed);
      }
      const next = this.#round.at(-1);
      if (next !== undefined) {
        yield* this.#count(next);
        this.#round.pop();
        this.#hasCountedAll ||= this.#round.length === 0;
      }
      if (changed === undefined && next === undefined) yield false;
    }
  }

  *#count(app: string): Generator<boolean, void> {
    const { daemon, availability, rules } = this.#inputs;
    let health = NO_MACHINES;
    const trouble = new AppTrouble();
    for (const instances of scanInstances(daemon.database, app, PAGE_ROWS)) {
      // Moves between regions are ignored here, because resolving them needs the whole app. Each region counts the rows
      // that it has.
      const { hosts, out } = availability.about(instances, workerColumns(daemon.database));
      const region = { region: "", instances, hosts, ...(out && { out }) };
      health = healthOf(listMachines([region], rules), health);
      trouble.add(region, rules);
      yield true;
    }
    this.#record(app, health);
    // Apps with invalid names are skipped: no client can request them, and `unpublishable-apps` already reports them.
    const { cause } = trouble;
    if (cause === undefined || appNameProblem(app) !== undefined) this.#unhealthy.delete(app);
    else this.#unhealthy.set(app, cause);
  }

  #record(app: string, health: AppHealth): void {
    const before = this.#byApp.get(app) ?? NO_MACHINES;
    for (const kind of HEALTHS) this.#totals[kind] += health[kind] - before[kind];
    if (HEALTHS.some((kind) => health[kind] > 0)) this.#byApp.set(app, health);
    else this.#byApp.delete(app);
    if (isAllFailing(health)) this.#failingSinceMs.set(app, this.#failingSinceMs.get(app) ?? monotonicMs());
    else this.#failingSinceMs.delete(app);
  }
}
