/**
 * Creates the two components that request bases (full checkpoints) and drills (test restores) when the need arises:
 * `Upkeep`, which repairs a damaged backup, and `Checkpoints`, which serves the API. `BackupJobs` does the work.
 */
import { Checkpoints } from "./checkpoints.js";
import { Upkeep } from "./schedule/upkeep.js";
import { revokedNodesIn } from "./shut-out-watch.js";
import { type BackupContext, reportFailure } from "./service-context.js";
import type { BackupJobs } from "./service-jobs.js";

export function createUpkeep(context: BackupContext, jobs: BackupJobs, mayUseStore: () => boolean): Upkeep {
  const { openAfresh, damageAtStart, database, log } = context.options;
  return new Upkeep({
    ...context.membership,
    openAfresh, // Opens the store as a new host would.
    damageAtStart, // Set if a damaged backup made this agent copy its data from a member.
    revoked: () => revokedNodesIn(database),
    isEntitled: mayUseStore,
    takeBase: async () => jobs.takeAndAnnounceBase(),
    drill: async (id) => jobs.runAndAnnounceDrill(id),
    onFailed: (work, err) => reportFailure(context, work, err),
    onRecords: (kept) =>
      log.warn(kept, "records in the checkpoint store were missing or are damaged; copies replace them"),
  });
}

export function createApi(context: BackupContext, jobs: BackupJobs, upkeep: Upkeep): Checkpoints {
  const { options, membership, status } = context;
  return new Checkpoints({
    ...membership,
    cluster: membership.cluster.name,
    takeBase: async () => jobs.takeAndAnnounceBase(),
    deltas: jobs.deltaThread,
    drill: async (id) => upkeep.drill(id), // Every drill goes through `Upkeep`, so that it knows of every failure.
    status,
    onFailed: (work, err) => {
      status.onFailed(work, err);
      options.log.error({ err, work }, "a requested checkpoint or test restore failed");
    },
  });
}
