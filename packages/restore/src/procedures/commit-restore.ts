/**
 * Builds the database from which a restored cluster will start (the `Opening`), has the operator confirm the plan, and
 * commits the restore. The database has the backup's data, but preserves the current API tokens and worker drains. A
 * rebuild of the global app index also preserves the user's tables.
 */
import { type ObjectStore, withManifestCache } from "@patina/checkpoint";
import { openNextGeneration } from "./generations.js";
import { withOpening, type Opening } from "./opening.js";
import { planOf } from "./plan.js";
import type { RestorePlan, RestoreCluster } from "./request.js";
import { type RunningAgent, askAgents } from "./running-agents.js";
import { storeOpening } from "./store-opening.js";

/** The final plan, or the agents' newer state if the opening has to be built again. */
type FirstBuild = { readonly plan: RestorePlan } | { readonly retryWith: readonly RunningAgent[] };

/** A dry run returns the plan without asking or committing. */
export async function buildAndOpen(
  restore: RestoreCluster,
  objects: ObjectStore,
  running: readonly RunningAgent[],
  generation: number,
): Promise<RestorePlan> {
  const { fleet, cluster, say } = restore;
  const keepsUserTables = restore.from === undefined; // A rebuild of the global index names no checkpoint to restore.
  // `ordersDigest` changes with an agent's tokens and drains, and `userDataDigest` with the user's tables.
  const preservedDigestOf = ({ ordersDigest, userDataDigest }: RunningAgent): string =>
    ordersDigest + (keepsUserTables ? userDataDigest : "");
  const digestsBeforeBuild = new Set(running.map(preservedDigestOf));
  // Both builds see the same list of checkpoints, so that `latest` still means the one that the operator confirmed.
  const storeWithFixedList = withManifestCache(objects, cluster);

  const first = await withOpening<FirstBuild>(restore, storeWithFixedList, { running, generation }, async (opening) => {
    const plan = await planOf(restore, opening, running, generation);
    if (restore.isDryRun === true) return { plan };
    await restore.confirm?.(plan);
    // If somebody revoked a token while the operator was reading the plan, the built database lacks that revocation.
    // So ask the agents again. If preserved data has changed, build once more, and commit without another question.
    const runningNow = running.length > 0 ? await askAgents(fleet, cluster) : running;
    const isOutdated = runningNow.some((agent) => !digestsBeforeBuild.has(preservedDigestOf(agent)));
    if (isOutdated) return { retryWith: runningNow };
    await commit(restore, objects, opening, plan);
    return { plan };
  });
  if ("plan" in first) return first.plan;

  say(`${keepsUserTables ? "your tables, " : ""}tokens or drains have changed meanwhile: building the new state again`);
  return withOpening(restore, storeWithFixedList, { running: first.retryWith, generation }, async (opening) => {
    const plan = await planOf(restore, opening, first.retryWith, generation);
    await commit(restore, objects, opening, plan);
    return plan;
  });
}

/** Uploads the database, and then writes the cluster's next generation number to the store, which is the commit. */
async function commit(
  restore: RestoreCluster,
  objects: ObjectStore,
  opening: Opening,
  plan: RestorePlan,
): Promise<void> {
  const { say } = restore;
  const { generation } = plan;
  say(`storing it in ${objects.url}`);
  const manifest = await storeOpening(objects, opening);
  say(`opening generation ${generation}`);
  restore.onStage?.("opening", generation);
  await openNextGeneration(restore, objects, manifest, plan);
}
