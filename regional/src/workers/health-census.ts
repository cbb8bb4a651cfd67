/**
 * Counts the region's machines by health, and serves the list of its unhealthy apps (`hurt` in the API). The results
 * feed `patina status`, the dashboard and the metrics. The work is done in short time slices, so that it does not delay
 * replication or lookups.
 *
 * The coordinator counts continuously, so any other agent forwards a request to it. Only if the coordinator does not
 * respond does an agent count for itself, for the next ten minutes.
 */
import { setTimeout as delay } from "node:timers/promises";
import { PatinaClient, serve } from "@patina/api";
import { coordinatorOf } from "@patina/base";
import { type Answer, API } from "@patina/contract";
import type { Daemon } from "@patina/daemon";
import { SCHEMAS_TABLE_NAME } from "@patina/database";
import {
  type AppHealth,
  AppTrouble,
  countByHealth,
  type EndpointRules,
  exampleAmong,
  type ExampleMachine,
  failingWorkersOf,
  listMachines,
  NO_MACHINES,
} from "@patina/endpoints";
import { failingText, shellWord } from "@patina/health";
import { everySecondsWithoutOverlap, inSlices, monotonicMs } from "@patina/system";
import { addMachineGauges } from "@patina/telemetry";
import type { Hono } from "hono";
import { appNames } from "../machines/app-list.ts";
import type { AppReader } from "../machines/app-reader.ts";
import { scanInstances } from "../machines/instances.ts";
import { appsOn, workerColumns } from "../machines/machines.ts";
import { joinNames } from "./finding-names.ts";
import { HealthTally } from "./health-tally.ts";
import type { WorkerTracking } from "./worker-tracking.ts";

/**
 * A router waits two seconds for the response. This timeout leaves enough of that for this agent to count for itself.
 */
const COORDINATOR_TIMEOUT_MS = 800;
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
/** The number of rows that one call of `countNextPage` counts. */
const PAGE_ROWS = 100;
/** With more changed apps or workers waiting, all apps are counted again instead. */
const WAITING_MAX = { apps: 50_000, workers: 1000 };

type UnhealthyApps = Answer<typeof API.listHurtApps>;

interface Parts {
  readonly daemon: Daemon;
  readonly workers: WorkerTracking;
  readonly appReader: AppReader;
  readonly endpointRules: EndpointRules;
}

/**
 * Adds the route and starts the count. Returns a function that gives the latest result if this agent is the
 * coordinator.
 */
export function serveUnhealthyApps(app: Hono, parts: Parts): HealthWatch["knownUnhealthyApps"] {
  const health = startHealthCensus(parts);
  serve(app, API.listHurtApps, async (c) => {
    // A forwarded request has `own=true`, so that it is not forwarded again.
    const coordinatorResult = c.req.query("own") === "true" ? undefined : await askCoordinator(parts.daemon);
    return coordinatorResult ?? (await health.countUnhealthy());
  });
  return health.knownUnhealthyApps;
}

/** Returns undefined if this agent is the coordinator, or if the coordinator does not respond. */
async function askCoordinator(daemon: Daemon): Promise<UnhealthyApps | undefined> {
  const members = daemon.members();
  const coordinatorId = coordinatorOf(daemon.nodeId, members);
  const coordinator = members.find(({ nodeId }) => nodeId === coordinatorId);
  if (coordinator === undefined || coordinatorId === daemon.nodeId) return undefined;
  const client = new PatinaClient(coordinator.meta.api, { timeoutMs: COORDINATOR_TIMEOUT_MS });
  return client.call(API.listHurtApps, { query: { own: true } }).catch(() => undefined);
}

interface HealthWatch {
  /** Starts counting if necessary, waits up to `ANSWER_WITHIN_MS`, and returns the unhealthy apps found by then. */
  readonly countUnhealthy: () => Promise<UnhealthyApps>;
  /** Returns the unhealthy apps found so far, without waiting. Undefined unless this agent is the coordinator. */
  readonly knownUnhealthyApps: () => UnhealthyApps | undefined;
}

/** Starts the count, which runs until the agent stops. */
function startHealthCensus(parts: Parts): HealthWatch {
  const { daemon } = parts;
  const { lifeCycle } = parts.workers;
  /** Undefined while this agent is not counting. */
  let census: Census | undefined;
  let counting: Promise<void> | undefined;
  let lastRequestMs = -Infinity;
  forwardChanges(parts, () => census);

  const countOnce = async (): Promise<void> => {
    const sinceRequestMs = monotonicMs() - lastRequestMs;
    try {
      const shouldCount = lifeCycle.isCoordinator || sinceRequestMs < KEEP_FOR_MS;
      if (shouldCount) census ??= new Census(parts);
      else census = undefined;
      census?.findAppsToRecount();
      await inSlices(
        () => census?.countNextPage() === true,
        sinceRequestMs < HURRY_FOR_MS ? HURRIED_PACE : BACKGROUND_PACE,
      );
    } catch (err) {
      daemon.log.debug({ err }, "cannot count the machines, so the count will restart");
      census = undefined;
    }
  };
  // Concurrent callers share one run.
  const count = async (): Promise<void> => {
    counting ??= countOnce().finally(() => (counting = undefined));
    return counting;
  };
  const stop = everySecondsWithoutOverlap(1, count);
  daemon.onStop(() => {
    stop();
    census = undefined;
  });

  const coordinatorCensus = (): Census | undefined =>
    census !== undefined && lifeCycle.isCoordinator ? census : undefined;
  registerMetricsAndFinding(daemon, coordinatorCensus);
  const countUnhealthy = async (): Promise<UnhealthyApps> => {
    const beganMs = monotonicMs();
    lastRequestMs = beganMs;
    do {
      void count();
      await delay(POLL_EVERY_MS);
    } while (census?.isUpToDate() !== true && monotonicMs() - beganMs < ANSWER_WITHIN_MS);
    return census?.unhealthyApps ?? { byCause: {}, isWhole: false };
  };
  return { countUnhealthy, knownUnhealthyApps: () => coordinatorCensus()?.unhealthyApps };
}

/** Tells the running census, if there is one, what it has to recount. */
function forwardChanges(parts: Parts, runningCensus: () => Census | undefined): void {
  parts.workers.availability.onChanged((workers) => {
    const affectsAllWorkers = workers === undefined;
    if (affectsAllWorkers) runningCensus()?.recountAll();
    else runningCensus()?.queueRecountOfWorkers(workers);
  });
  parts.daemon.onEvent((event) => {
    const census = runningCensus();
    if (event.kind !== "changed" || census === undefined) return;
    for (const { table, app, appBefore } of event.rows) {
      if (table === SCHEMAS_TABLE_NAME) census.recountAll();
      census.queueRecount(app);
      census.queueRecount(appBefore);
    }
  });
}

/** Only the coordinator reports these, so that a sum over a region's agents counts each machine once. */
function registerMetricsAndFinding(daemon: Daemon, census: () => Census | undefined): void {
  addMachineGauges(daemon.metrics.registry, {
    machines: () => census()?.totals,
    failingApps: () => census()?.tally.failingApps().length ?? 0,
    mostlyFailingApps: () => census()?.tally.countMostlyFailing() ?? 0,
  });
  daemon.watchFinding("failing-apps", () => {
    const apps = census()?.tally.failingApps() ?? [];
    const named = apps.map((it) => `${it.app} (${failingText(it)})`);
    return apps[0] === undefined
      ? undefined
      : `no machine of these apps is healthy in this region: ${joinNames(named, ", ")}. See why with \`patina apps explain ${shellWord(apps[0].app)}\``;
  });
}

/**
 * A count begins with a "round" over all apps. After that, it recounts only the apps that have changed, or whose
 * workers have. For example, when `iad-2` dies, `queueRecountOfWorkers` queues the worker, and the next
 * `findAppsToRecount` looks up its apps. Calls of `countNextPage` then recount those apps.
 */
class Census {
  readonly tally = new HealthTally(monotonicMs);
  readonly #parts: Parts;
  readonly #changedApps = new Set<string>();
  /** The workers whose apps have to be recounted. */
  readonly #changedWorkers = new Set<string>();
  /** The apps that remain in the current round over all apps. */
  #appsLeftInRound: string[] = [];
  #isRoundDue = true;
  /** True while the names of the apps for a new round are being read. */
  #isListing = false;
  #hasCountedAll = false;
  readonly #steps = this.#countForEver();

  constructor(parts: Parts) {
    this.#parts = parts;
    this.queueRecountOfWorkers(unavailableWorkers(parts.daemon, parts.workers));
  }

  queueRecount(app: string | undefined): void {
    if (app === undefined) return;
    if (this.#changedApps.size < WAITING_MAX.apps) this.#changedApps.add(app);
    else this.#isRoundDue = true;
  }

  queueRecountOfWorkers(workers: readonly string[]): void {
    if (this.#changedWorkers.size + workers.length > WAITING_MAX.workers) this.#isRoundDue = true;
    else for (const worker of workers) this.#changedWorkers.add(worker);
  }

  recountAll(): void {
    this.#isRoundDue = true;
  }

  /** Begins a round if one is due, and queues the apps of the changed workers. Call it every second. */
  findAppsToRecount(): void {
    if (this.#isRoundDue && !this.#isInRound) void this.#beginRound();
    if (this.#changedWorkers.size > 0)
      for (const app of appsOn(this.#parts.daemon.database, [...this.#changedWorkers])) this.queueRecount(app);
    this.#changedWorkers.clear();
  }

  get #isInRound(): boolean {
    return this.#isListing || this.#appsLeftInRound.length > 0;
  }

  async #beginRound(): Promise<void> {
    this.#isRoundDue = false;
    this.#isListing = true;
    try {
      const apps = await appNames(this.#parts.daemon, this.#parts.appReader);
      // Include the apps counted earlier, so that those which have disappeared are removed from the results.
      this.#appsLeftInRound = [...new Set([...apps, ...this.tally.recordedApps()])];
      if (this.#appsLeftInRound.length === 0) this.#hasCountedAll = true;
    } catch (err) {
      this.#parts.daemon.log.debug({ err }, "cannot list the apps to count yet");
      this.#isRoundDue = true;
    }
    this.#isListing = false;
  }

  /** Returns false if there is nothing to count. */
  countNextPage(): boolean {
    return this.#steps.next().value === "counted-page";
  }

  /** Changed apps and the round take turns, so that neither starves. */
  *#countForEver(): Generator<"counted-page" | "idle", never> {
    for (;;) {
      const [changed] = this.#changedApps;
      if (changed !== undefined) {
        this.#changedApps.delete(changed);
        yield* this.#count(changed);
      }
      const next = this.#appsLeftInRound.at(-1);
      if (next !== undefined) {
        yield* this.#count(next);
        this.#appsLeftInRound.pop();
        if (this.#appsLeftInRound.length === 0) this.#hasCountedAll = true;
      }
      if (changed === undefined && next === undefined) yield "idle";
    }
  }

  *#count(app: string): Generator<"counted-page", void> {
    const { daemon, workers, endpointRules } = this.#parts;
    let health = NO_MACHINES;
    const failingWorkers = new Set<string>();
    let example: ExampleMachine | undefined;
    const trouble = new AppTrouble();
    for (const instances of scanInstances(daemon.database, app, PAGE_ROWS)) {
      // Moves between regions are ignored here, because resolving them needs the whole app. Each region counts the rows
      // that it has.
      const reasonsToAvoid = workers.availability.reasonsToAvoid(instances, workerColumns(daemon.database));
      // The health functions take a region's machines, so each page is passed as a nameless region.
      const page = { region: "", instances, ...reasonsToAvoid };
      const machines = listMachines([page], endpointRules);
      for (const worker of failingWorkersOf(machines)) failingWorkers.add(worker);
      health = countByHealth(machines, health);
      example = exampleAmong(machines, example);
      trouble.add(page, endpointRules);
      yield "counted-page";
    }
    this.tally.record(app, health, trouble.cause, [...failingWorkers], example);
  }

  /** Whether the count is up to date, apart from at most `toleratedApps` recently changed apps. */
  isUpToDate(toleratedApps = 0): boolean {
    if (this.#isRoundDue || this.#isInRound) return false;
    return this.#changedWorkers.size === 0 && this.#changedApps.size <= toleratedApps;
  }

  get unhealthyApps(): UnhealthyApps {
    const { byCause, isTruncated } = this.tally.unhealthyApps();
    return {
      byCause,
      isWhole: !isTruncated && this.isUpToDate(LAGGING_APPS_MAX),
      impaired: this.tally.impairedApps(),
      localApps: { patterns: this.#parts.daemon.database.orders.localApps?.patterns ?? [] },
    };
  }

  /** Undefined until every app has been counted. */
  get totals(): AppHealth | undefined {
    return this.#hasCountedAll ? this.tally.totals : undefined;
  }
}

/** The workers that are down, drained or removed. Their apps are counted first. */
function unavailableWorkers({ database }: Daemon, { workers, availability }: WorkerTracking): string[] {
  const down = [...workers.down.keys()];
  const withOrders = [...database.orders.all().keys()];
  return [...down, ...withOrders.filter((worker) => availability.exclusionOf(worker) !== undefined)];
}
