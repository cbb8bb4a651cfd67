/**
 * Starts an agent's scheduled backup work: bases (full checkpoints), deltas (incremental ones), drills (test restores),
 * pruning and repairs. The scheduler only supplies the ticks, and each component decides whether its work is due.
 */
import { readManifest } from "@patina/checkpoint";
import { CheckpointMaintenance } from "./schedule/maintenance.ts";
import { CheckpointScheduler } from "./schedule/scheduler.ts";
import type { Upkeep } from "./schedule/upkeep.ts";
import type { SeparateStoreWatch } from "./separate-store.ts";
import { DueCheckpoints } from "./taking/due-checkpoints.ts";
import { type BackupContext, reportFailure } from "./service-context.ts";
import type { BackupJobs } from "./service-jobs.ts";

interface ScheduledWork {
  readonly dueCheckpoints: DueCheckpoints;
  /** Runs drills, and repairs a damaged backup. */
  readonly upkeep: Upkeep;
  /** Checks that all members use the same object store. */
  readonly separateStore: SeparateStoreWatch;
}

export function createDueCheckpoints({ options, membership, clock }: BackupContext, jobs: BackupJobs): DueCheckpoints {
  return new DueCheckpoints({
    ...membership,
    database: options.database,
    taking: jobs.writer,
    clock,
    onTaken: async (manifest) => jobs.announceTaken(manifest),
  });
}

/** `schedule` is a cron expression. */
export function startScheduler(
  schedule: string,
  context: BackupContext,
  { dueCheckpoints, upkeep, separateStore }: ScheduledWork,
): CheckpointScheduler {
  const { options, membership, clock, status } = context;
  const { objects, driver, database, retention, log } = options;
  const readAuthorNode = async (id: string): Promise<string> =>
    (await readManifest(objects, database.cluster.name, id)).by.node;
  const drillsAndPruning = new CheckpointMaintenance({
    ...membership,
    retention,
    drill: async (id) => upkeep.drill(id),
    takerOf: rememberLast(readAuthorNode),
    onFailed: (work, err) => reportFailure(context, work, err),
    onPruned: ({ marked, swept }) => log.info({ marked, swept }, "checkpoints pruned"),
  });
  return new CheckpointScheduler(schedule, {
    isReady: () => driver.replica.may("back-up"),
    onTick: () => {
      status.measure();
      separateStore.check().catch((err: unknown) => log.debug({ err }, "cannot look for the newest checkpoint"));
    },
    takeDelta: async () => dueCheckpoints.takeDelta(),
    longWork: [
      async () => dueCheckpoints.takeBase(),
      async () => drillsAndPruning.doWhatIsDue(clock),
      async () => upkeep.doWhatIsDue(clock),
    ],
    onFailed: (err) => {
      status.onFailed("take", err);
      log.error({ err }, "cannot take a checkpoint");
    },
  });
}

/** Caches the result for the most recent id, which is safe because a manifest never changes. */
function rememberLast(lookUp: (id: string) => Promise<string>): (id: string) => Promise<string> {
  let last: { readonly id: string; readonly found: string } | undefined;
  return async (id) => {
    if (last?.id !== id) last = { id, found: await lookUp(id) };
    return last.found;
  };
}
