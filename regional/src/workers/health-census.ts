/**
 * Counts the region's passing, failing and silent machines, and finds the apps that checks have emptied. Only the agent in charge counts,
 * and only in short slices, so that no change waits for it.
 */
import type { Daemon } from "@patina/daemon";
import {
  type AppHealth,
  type EndpointRules,
  healthOf,
  HEALTHS,
  isAllFailing,
  listMachines,
  NO_MACHINES,
} from "@patina/endpoints";
import { SCHEMAS_TABLE_NAME } from "@patina/store";
import { everySecondsAlone, inSlices, monotonicMs } from "@patina/system";
import { watchMachines } from "@patina/telemetry";
import { scanInstances } from "../machines/instances.js";
import { appsOn, workerColumns } from "../machines/machines.js";
import type { Vouching } from "../machines/vouching.js";
import { named } from "./findings.js";

const IN_EACH_SECOND = { workMs: 20, sliceMs: 1, pauseMs: 20 };
/** One step of the count. */
const PAGE_ROWS = 100;
/** With more changed apps or workers waiting, all apps are counted again instead. */
const WAITING_MAX = { apps: 50_000, workers: 1000 };
/** A new app fails until its first check has passed. */
const WARN_AFTER_MS = 15_000;

export interface CensusInputs {
  readonly daemon: Daemon;
  readonly vouching: Vouching;
  readonly rules: EndpointRules;
  readonly isInCharge: () => boolean;
  /** Every app that a row names. */
  readonly apps: () => Promise<readonly string[]>;
}

/** Ends when the agent stops. */
export function watchHealth(inputs: CensusInputs): void {
  const { daemon, vouching, isInCharge } = inputs;
  let census: Census | undefined;
  vouching.onChanged((workers) => census?.noteWorkers(workers));
  daemon.onEvent((event) => {
    if (event.kind !== "changed" || census === undefined) return;
    for (const { table, app, appBefore } of event.rows) {
      if (table === SCHEMAS_TABLE_NAME) census.noteWorkers(undefined);
      census.noteApp(app);
      census.noteApp(appBefore);
    }
  });
  const stop = everySecondsAlone(1, async () => {
    try {
      census = isInCharge() ? (census ?? new Census(inputs)) : undefined;
      census?.plan();
      await inSlices(() => census?.step() === true, IN_EACH_SECOND);
    } catch (err) {
      daemon.log.debug({ err }, "cannot count the machines, and begins again");
      census = undefined;
    }
  });
  daemon.onStop(() => {
    stop();
    census = undefined;
  });
  watchMachines(daemon.metrics.registry, {
    machines: () => census?.totals,
    failingApps: () => census?.failingApps().length ?? 0,
  });
  daemon.watchFault("failing-apps", () => {
    const apps = census?.failingApps() ?? [];
    return apps.length === 0
      ? undefined
      : `no machine of these apps passes its checks in this region: ${named(apps, ", ")}. \`patina apps explain APP\` shows why`;
  });
}

class Census {
  readonly #inputs: CensusInputs;
  /** Only apps with a counted machine. */
  readonly #byApp = new Map<string, AppHealth>();
  readonly #failingSinceMs = new Map<string, number>();
  readonly #totals = { ...NO_MACHINES };
  readonly #changed = new Set<string>();
  readonly #workers = new Set<string>();
  /** The rest of a round over all apps. */
  #round: string[] = [];
  #isRoundDue = true;
  #isListing = false;
  #hasCountedAll = false;
  readonly #steps = this.#countForEver();

  constructor(inputs: CensusInputs) {
    this.#inputs = inputs;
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
    if (this.#changed.size < WAITING_MAX.apps) this.#changed.add(app);
    else this.#isRoundDue = true;
  }

  /** Undefined stands for all. */
  noteWorkers(workers: readonly string[] | undefined): void {
    if (workers === undefined || this.#workers.size + workers.length > WAITING_MAX.workers) this.#isRoundDue = true;
    else for (const worker of workers) this.#workers.add(worker);
  }

  /** Finds the apps that must be counted again. Call it every second. */
  plan(): void {
    if (this.#isRoundDue && !this.#isListing && this.#round.length === 0) void this.#beginRound();
    if (this.#workers.size > 0)
      for (const app of appsOn(this.#inputs.daemon.store, [...this.#workers])) this.noteApp(app);
    this.#workers.clear();
  }

  /** Counts one page. Returns false if there is nothing to count. */
  step(): boolean {
    return this.#steps.next().value;
  }

  async #beginRound(): Promise<void> {
    [this.#isRoundDue, this.#isListing] = [false, true];
    try {
      this.#round = [...new Set([...(await this.#inputs.apps()), ...this.#byApp.keys()])];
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
      const [changed] = this.#changed;
      if (changed !== undefined) {
        this.#changed.delete(changed);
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
    const { daemon, vouching, rules } = this.#inputs;
    let health = NO_MACHINES;
    for (const instances of scanInstances(daemon.store, app, PAGE_ROWS)) {
      // Notes of moves concern the whole app. Each region counts the rows that it has.
      const { hosts, out } = vouching.about(instances, workerColumns(daemon.store));
      health = healthOf(listMachines([{ region: "", instances, hosts, ...(out && { out }) }], rules), health);
      yield true;
    }
    this.#record(app, health);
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
