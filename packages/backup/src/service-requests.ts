/**
 * Creates the two components that request backup work outside the schedule: `Upkeep` for repairs, and `Checkpoints` for
 * the API. Both can request a full checkpoint (a "base") or a test restore (a "drill"). `BackupJobs` does the work, and
 * announces the result to the other members.
 */
import { Checkpoints } from "./checkpoints.ts";
import { findRestoreObstacles } from "./restoring/restore-obstacles.ts";
import { Upkeep } from "./schedule/upkeep.ts";
import { revokedNodesIn } from "./shut-out-watch.ts";
import { type BackupContext, reportFailure } from "./service-context.ts";
import type { BackupJobs } from "./service-jobs.ts";

/** Creates the component that checks the backup in the background, and repairs any damage. */
export function createUpkeep(context: BackupContext, jobs: BackupJobs, mayUseStore: () => boolean): Upkeep {
  const { openAfresh, damageAtStart, database, log } = context.options;
  return new Upkeep({
    ...context.membership, // The object store, the cluster's live members, and their newest checkpoints.
    openAfresh, // Opens the store without the cached key, to test that a new host could open the store too.
    damageAtStart, // Set if a damaged backup made this agent copy its data from a member.
    revoked: () => revokedNodesIn(database),
    mayUseStore, // False if this host was revoked, its CA was replaced, or the store is another fleet's.
    takeBase: async () => jobs.takeAndAnnounceBase(),
    drill: async (id) => jobs.runAndAnnounceDrill(id),
    onFailed: (work, err) => reportFailure(context, work, err),
    onMissingOrDamagedRecords: (repairs) =>
      log.warn(repairs, "records in the checkpoint store were missing or are damaged; copies replace them"),
  });
}

/** Creates the component that serves operators' requests, such as `patina checkpoint create`. */
export function createApi(context: BackupContext, jobs: BackupJobs, upkeep: Upkeep): Checkpoints {
  const { options, membership, status } = context;
  return new Checkpoints({
    ...membership,
    cluster: membership.cluster.name,
    takeBase: async () => jobs.takeAndAnnounceBase({ isManual: true }),
    deltas: jobs.deltaThread, // The background thread for incremental checkpoints.
    drill: async (id) => upkeep.drill(id), // `Upkeep` runs every drill, because it must learn of every failed drill.
    restoreObstacles: async (planned) => findRestoreObstacles(context, planned),
    status,
    onFailed: (work, err) => {
      status.onFailed(work, err);
      options.log.error({ err, work }, "a requested checkpoint or test restore failed");
    },
  });
}
