/**
 * Builds the database from which a restored cluster will start, has the operator confirm the plan, and commits the
 * restore. The database has the backup's data, but preserves the running agents' current API tokens and worker drains.
 * If the global app index is recreated from the regions instead of a backup, the user's tables are preserved too.
 */
import { type ObjectStore, withManifestCache } from "@patina/checkpoint";
import { recentCheckpointOf } from "./cluster-up-or-down.ts";
import { openNextGeneration } from "./generations.ts";
import { keepLeasedRows, planLeases } from "./leased-rows.ts";
import { withInitialDatabase, type InitialDatabase } from "./opening.ts";
import { planOf } from "./plan.ts";
import type { RestorePlan, RestoreCluster } from "./request.ts";
import { type RunningAgent, findRunningAgents } from "./running-agents.ts";
import { uploadInitialDatabase } from "./store-opening.ts";

/** The result of the first build: the final plan, or the agents' newer state if the database must be built again. */
type FirstBuild = { readonly plan: RestorePlan } | { readonly retryWith: readonly RunningAgent[] };

/**
 * Builds the database, commits the restore, and returns its plan. A dry run neither asks the operator nor commits.
 * `generation` is the cluster's next generation, a number that each restore increases.
 */
export async function buildAndCommit(
  restore: RestoreCluster,
  objects: ObjectStore,
  running: readonly RunningAgent[],
  generation: number,
): Promise<RestorePlan> {
  const { fleet, cluster, say } = restore;
  const keepsUserTables = restore.from === undefined; // Without a checkpoint, the global index is being recreated.
  // `ordersDigest` changes with an agent's tokens and drains, and `userDataDigest` with the user's tables.
  const preservedDigestOf = ({ ordersDigest, userDataDigest }: RunningAgent): string =>
    ordersDigest + (keepsUserTables ? userDataDigest : "");
  const digestsBeforeBuild = new Set(running.map(preservedDigestOf));
  // The database may be built twice. Fix the list of checkpoints now, so that `latest` in the second build still means
  // the checkpoint that the operator has confirmed.
  const storeWithFixedList = withManifestCache(objects, cluster);
  const mayBeRunning = running.length === 0 ? await recentCheckpointOf(storeWithFixedList, cluster) : undefined;

  const first = await withInitialDatabase<FirstBuild>(
    restore,
    storeWithFixedList,
    { running, generation },
    async (database) => {
      const plan = {
        ...(await planOf(restore, database, running, generation)),
        ...(await planLeases(restore, objects, database, running, generation)),
        ...(mayBeRunning && { mayBeRunning }),
      };
      if (restore.isDryRun === true) return { plan };
      await restore.confirm?.(plan);
      // Somebody may have revoked a token while the operator was reading the plan, and the built database would make
      // that token valid again. So fetch the agents' state again, and rebuild if the preserved data has changed.
      const runningNow = running.length > 0 ? await findRunningAgents(fleet, cluster) : running;
      const isOutdated = runningNow.some((agent) => !digestsBeforeBuild.has(preservedDigestOf(agent)));
      if (isOutdated) return { retryWith: runningNow };
      return { plan: await commit(restore, objects, database, runningNow, plan) };
    },
  );
  if ("plan" in first) return first.plan;

  // The second build is committed without another confirmation.
  say(`${keepsUserTables ? "your tables, " : ""}tokens or drains have changed meanwhile: building the new state again`);
  return withInitialDatabase(restore, storeWithFixedList, { running: first.retryWith, generation }, async (rebuilt) => {
    const plan = await planOf(restore, rebuilt, first.retryWith, generation);
    const leases = await planLeases(restore, objects, rebuilt, first.retryWith, generation);
    return commit(restore, objects, rebuilt, first.retryWith, { ...plan, ...leases });
  });
}

/**
 * Uploads the database, and commits the restore by writing the cluster's next generation number to the store. The
 * messages call that write "opening" the generation. Returns the final plan.
 */
async function commit(
  restore: RestoreCluster,
  objects: ObjectStore,
  database: InitialDatabase,
  running: readonly RunningAgent[],
  confirmed: RestorePlan,
): Promise<RestorePlan> {
  const plan = await keepLeasedRows(restore, objects, database, running, confirmed);
  const { say } = restore;
  const { generation } = plan;
  say(`storing it in ${objects.url}`);
  const manifest = await uploadInitialDatabase(objects, database);
  say(`opening generation ${generation}`);
  restore.onStage?.("opening", generation);
  await openNextGeneration(restore, objects, manifest, plan);
  return plan;
}
