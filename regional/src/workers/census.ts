/**
 * Counts a region's machines by health for `patina status`, in small steps, so that the count never blocks lookups.
 *
 * It begins with a "round" over all apps. After that, it recounts only the apps that have changed, or whose workers
 * have. For example, when `iad-2` dies, `queueRecountOfWorkers` queues the worker, and the next `findAppsToRecount`
 * looks up its apps. Calls of `countNextPage` then recount those apps. If too many changes are waiting, a new round is
 * scheduled instead.
 */
import type { Answer, API } from "@patina/contract";
import type { Daemon } from "@patina/daemon";
import {
  type AppHealth,
  AppTrouble,
  type EndpointRules,
  countByHealth,
  failingWorkersOf,
  listMachines,
  NO_MACHINES,
} from "@patina/endpoints";
import { scanInstances } from "../machines/instances.js";
import { appsOn, workerColumns } from "../machines/machines.js";
import type { MachineAvailability } from "../machines/machine-availability.js";
import type { HealthTally } from "./health-tally.js";

/**
 * A result still counts as complete with this many apps waiting for a recount, because a busy region always has a few.
 */
const LAGGING_APPS_MAX = 100;
/** The number of rows that one call of `countNextPage` counts. */
const PAGE_ROWS = 100;
/** With more changed apps or workers waiting, all apps are counted again instead. */
const WAITING_MAX = { apps: 50_000, workers: 1000 };

export interface CensusInputs {
  readonly daemon: Daemon;
  readonly availability: MachineAvailability;
  readonly rules: EndpointRules;
  /** The workers that are down, drained or removed. Their apps are counted first. */
  readonly unavailableWorkers: () => readonly string[];
  /** Lists every app that appears in a row. */
  readonly apps: () => Promise<readonly string[]>;
}

export type UnhealthyApps = Answer<typeof API.listHurtApps>;

export class Census {
  readonly tally: HealthTally;
  readonly #inputs: CensusInputs;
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

  constructor(inputs: CensusInputs, tally: HealthTally) {
    this.tally = tally;
    this.#inputs = inputs;
    this.queueRecountOfWorkers(inputs.unavailableWorkers());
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
      for (const app of appsOn(this.#inputs.daemon.database, [...this.#changedWorkers])) this.queueRecount(app);
    this.#changedWorkers.clear();
  }

  get #isInRound(): boolean {
    return this.#isListing || this.#appsLeftInRound.length > 0;
  }

  async #beginRound(): Promise<void> {
    this.#isRoundDue = false;
    this.#isListing = true;
    try {
      const apps = await this.#inputs.apps();
      // Include the apps counted earlier, so that those which have disappeared are removed from the results.
      this.#appsLeftInRound = [...new Set([...apps, ...this.tally.recordedApps()])];
      if (this.#appsLeftInRound.length === 0) this.#hasCountedAll = true;
    } catch (err) {
      this.#inputs.daemon.log.debug({ err }, "cannot list the apps to count yet");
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
    const { daemon, availability, rules } = this.#inputs;
    let health = NO_MACHINES;
    const failingWorkers = new Set<string>();
    const trouble = new AppTrouble(); // Collects why the app is unhealthy, if it is.
    for (const instances of scanInstances(daemon.database, app, PAGE_ROWS)) {
      // Moves between regions are ignored here, because resolving them needs the whole app. Each region counts the rows
      // that it has.
      const reasonsToAvoid = availability.reasonsToAvoid(instances, workerColumns(daemon.database));
      // The health functions take a region's machines, so each page is passed as a nameless region.
      const page = { region: "", instances, ...reasonsToAvoid };
      const machines = listMachines([page], rules);
      for (const worker of failingWorkersOf(machines)) failingWorkers.add(worker);
      health = countByHealth(machines, health); // Adds this page to the counts so far.
      trouble.add(page, rules);
      yield "counted-page";
    }
    this.tally.record(app, health, trouble.cause, [...failingWorkers]);
  }

  /** Whether the count is up to date, apart from at most `toleratedApps` recently changed apps. */
  isUpToDate(toleratedApps = 0): boolean {
    if (this.#isRoundDue || this.#isInRound) return false;
    return this.#changedWorkers.size === 0 && this.#changedApps.size <= toleratedApps;
  }

  get unhealthyApps(): UnhealthyApps {
    const { byCause, isTruncated } = this.tally.unhealthyApps();
    return { byCause, isWhole: !isTruncated && this.isUpToDate(LAGGING_APPS_MAX), impaired: this.tally.impairedApps() };
  }

  /** Undefined until every app has been counted. */
  get totals(): AppHealth | undefined {
    return this.#hasCountedAll ? this.tally.totals : undefined;
  }
}
