/**
 * Starts and stops the backup components of a running agent. They take checkpoints and test restores, on request or on
 * a schedule. A component that checks for a problem (a "watch") has a `fault`, which is shown by `patina status`.
 */
import { isUpFor } from "@patina/base";
import { everySecondsWithoutOverlap, type Stop } from "@patina/system";
import type { Checkpoints } from "./checkpoints.ts";
import type { LostWritesWatch } from "./lost-writes/lost-writes-watch.ts";
import type { GenerationWatch } from "./restoring/generation-watch.ts";
import type { RunningAgent } from "./running-agent.ts";
import type { CheckpointScheduler } from "./schedule/scheduler.ts";
import type { Upkeep } from "./schedule/upkeep.ts";
import type { SeparateStoreWatch } from "./separate-store.ts";
import type { CheckpointServiceOptions } from "./service-options.ts";
import { createContext } from "./service-context.ts";
import { BackupJobs } from "./service-jobs.ts";
import { createApi, createUpkeep } from "./service-requests.ts";
import { createDueCheckpoints, startScheduler } from "./service-schedule.ts";
import {
  createGenerationWatch,
  createLostWritesWatch,
  createSeparateStoreWatch,
  createShutOutWatch,
} from "./service-watches.ts";
import type { ShutOutWatch } from "./shut-out-watch.ts";
import type { CheckpointStatus } from "./status.ts";
import type { StoreClock } from "./store-clock.ts";
import type { StoreOwnership } from "./store-ownership.ts";
import type { DueCheckpoints } from "./taking/due-checkpoints.ts";

/**
 * How often `lostWrites` runs. To save requests to the store, it skips an incremental checkpoint that a
 * member has announced through replication. Announcements come less often than this, so it sees them all.
 */
const COMPARE_EVERY_SECONDS = 5;

export class CheckpointService {
  /** Serves the API's requests for checkpoints and test restores. */
  readonly checkpoints: Checkpoints;
  /** Notices when an operator has restored the cluster. */
  readonly generations: GenerationWatch;
  /** Tracks how far the backup is behind, and which attempts have failed. */
  readonly status: CheckpointStatus;
  /** Checks that all members use the same object store. */
  readonly separateStore: SeparateStoreWatch;
  /** Checks that the store belongs to this fleet. */
  readonly ownership: StoreOwnership;
  /** Checks that this host has not been revoked. */
  readonly shutOut: ShutOutWatch;
  /** Estimates the time by the object store's clock. */
  readonly clock: StoreClock;
  /** Repairs a damaged backup. */
  readonly upkeep: Upkeep;
  /** Checks that this agent has all writes that were backed up. */
  readonly lostWrites: LostWritesWatch;
  /** Takes checkpoints and runs test restores, outside the main thread. */
  readonly #jobs: BackupJobs;
  readonly #stopComparing: Stop;
  readonly #dueCheckpoints: DueCheckpoints;
  readonly #scheduler: CheckpointScheduler | undefined;

  constructor(options: CheckpointServiceOptions) {
    const { schedule, driver } = options;
    const context = createContext(options, () => aliveIn(driver.members()));
    this.ownership = context.ownership;
    this.clock = context.clock;
    this.status = context.status;
    // `this.lostWrites` is not set yet, but the jobs call this callback only once a checkpoint is requested.
    this.#jobs = new BackupJobs(context, () => this.lostWrites);

    this.shutOut = createShutOutWatch(context);
    this.separateStore = createSeparateStoreWatch(context);
    const mayUseStore = (): boolean => this.shutOut.fault === undefined && this.ownership.fault === undefined;
    this.upkeep = createUpkeep(context, this.#jobs, mayUseStore);
    this.checkpoints = createApi(context, this.#jobs, this.upkeep);

    // This watch has its own timer instead of using the scheduler, because the watch must also run if the agent has no
    // schedule or its disk is full.
    this.lostWrites = createLostWritesWatch(context, mayUseStore);
    void this.lostWrites.doWhatIsDue();
    this.#stopComparing = everySecondsWithoutOverlap(COMPARE_EVERY_SECONDS, async () => this.lostWrites.doWhatIsDue());

    this.generations = createGenerationWatch(context);
    this.#dueCheckpoints = createDueCheckpoints(context, this.#jobs);
    const work = { dueCheckpoints: this.#dueCheckpoints, upkeep: this.upkeep, separateStore: this.separateStore };
    this.#scheduler = schedule === undefined ? undefined : startScheduler(schedule, context, work);
  }

  async close(): Promise<void> {
    this.generations.close();
    this.ownership.close();
    this.shutOut.close();
    this.#stopComparing();
    this.#dueCheckpoints.close();
    await this.#scheduler?.close();
    await this.#jobs.close();
  }
}

/** Returns the node ids of the members that are up, and so can take a share of the work. */
export function aliveIn(members: ReturnType<RunningAgent["members"]>): string[] {
  return members.flatMap(({ nodeId: node, state }) => (isUpFor("work", state) ? [node] : []));
}
