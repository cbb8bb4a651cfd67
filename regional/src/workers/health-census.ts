/**
 * Counts the region's healthy, failing and unreachable machines, and finds its unhealthy apps (`hurt` in the API):
 * those that should be serving, but have no healthy machine. The results feed `patina status`, the dashboard and the
 * metrics. The region's coordinator counts continuously, and any other agent for ten minutes after a request. After
 * one round over all apps, only changed apps are recounted. The work is done in short time slices, so that it does not
 * delay replication or lookups.
 */
import { setTimeout as delay } from "node:timers/promises";
import type { Daemon } from "@patina/daemon";
import { failingText, shellWord } from "@patina/health";
import { SCHEMAS_TABLE_NAME } from "@patina/database";
import { everySecondsWithoutOverlap, inSlices, monotonicMs } from "@patina/system";
import { addMachineGauges } from "@patina/telemetry";
import { Census, type CensusInputs, type UnhealthyApps } from "./census.js";
import { joinNames } from "./finding-names.js";
import { HealthTally } from "./health-tally.js";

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

export interface HealthWatch {
  /** Starts counting if necessary, waits up to `ANSWER_WITHIN_MS`, and returns the unhealthy apps found by then. */
  readonly countUnhealthy: () => Promise<UnhealthyApps>;
  /** Returns the unhealthy apps found so far, without waiting. Undefined unless this agent is the coordinator. */
  readonly knownUnhealthyApps: () => UnhealthyApps | undefined;
}

/** Starts the count, which runs until the agent stops. */
export function startHealthCensus(inputs: CensusInputs & { readonly isCoordinator: () => boolean }): HealthWatch {
  const { daemon, isCoordinator } = inputs;
  /** Undefined while this agent is not counting. */
  let census: Census | undefined;
  let counting: Promise<void> | undefined;
  let lastRequestMs = -Infinity;
  forwardChanges(inputs, () => census);

  const countOnce = async (): Promise<void> => {
    const sinceRequestMs = monotonicMs() - lastRequestMs;
    try {
      const shouldCount = isCoordinator() || sinceRequestMs < KEEP_FOR_MS;
      if (shouldCount) census ??= new Census(inputs, new HealthTally(monotonicMs));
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

  const coordinatorCensus = (): Census | undefined => (census !== undefined && isCoordinator() ? census : undefined);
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
function forwardChanges({ daemon, availability }: CensusInputs, runningCensus: () => Census | undefined): void {
  availability.onChanged((workers) => {
    const affectsAllWorkers = workers === undefined;
    if (affectsAllWorkers) runningCensus()?.recountAll();
    else runningCensus()?.queueRecountOfWorkers(workers);
  });
  daemon.onEvent((event) => {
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
      : `every machine of these apps is failing its health checks in this region: ${joinNames(named, ", ")}. See why with \`patina apps explain ${shellWord(apps[0].app)}\``;
  });
}
