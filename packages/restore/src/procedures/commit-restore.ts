/**
 * Builds a restore's new state (the "opening"), has the operator confirm it, and commits it by opening the cluster's
 * next generation in the object store.
 *
 * A restore preserves the current tokens and drains, and a rebuild of the index also preserves the user's tables. If
 * somebody revokes a token during the build or the countdown, the opening lacks that revocation. The agents are
 * therefore asked again after the confirmation. If preserved data has changed, the opening is built a second time, and
 * is then committed without another question.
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
