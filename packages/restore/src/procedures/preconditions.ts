/**
 * Two checks that keep an operator from restoring the wrong target. The object store must belong to this fleet, and the
 * cluster must be up or down, as the request expects.
 */
import { type ObjectStore, checkOwnership, claimStore, foreignStoreError } from "@patina/checkpoint";
import { haveAgentCheckStore } from "./agent-store-check.ts";
import { assertClusterIsDown, assertClusterIsUp } from "./cluster-up-or-down.ts";
import { assertLocalDataReplaceable } from "./local-agents.ts";
import type { RestoreCluster } from "./request.ts";
import type { RunningAgent } from "./running-agents.ts";

/**
 * Throws `store-foreign` if the store's backups seem to be another fleet's. A store identifies its owner by CAs and
 * node ids. `claimant` has the CAs (`authorities`) and node ids from the operator's files.
 */
export async function claimStoreOrThrow(
  { cluster, claimant, isDryRun }: Pick<RestoreCluster, "cluster" | "claimant" | "isDryRun">,
  objects: ObjectStore,
  running: readonly RunningAgent[],
): Promise<void> {
  const evidence = { ...claimant, nodes: [...claimant.nodes, ...running.map(({ node }) => node)] };
  // Both functions return `own`, `unproven` or `foreign`. On success, `claimStore` also records the owner in the store.
  const check = isDryRun === true ? checkOwnership : claimStore;
  const verdict = await check(objects, cluster, evidence);
  if (verdict === "own") return;
  // The store has no record of its owner, and its backups contain no writes of this fleet's nodes.
  if (verdict === "unproven") throw foreignStoreError(objects, cluster);

  // The verdict is `foreign`: the evidence does not match the recorded owner. If it included a CA, that is conclusive.
  const operatorHasCa = claimant.authorities.length > 0;
  if (operatorHasCa) throw foreignStoreError(objects, cluster);
  // An operator who has only an API token has no CA, and can get `foreign` for the right store. A running agent
  // therefore repeats the check. This call throws if the agent rejects the store too.
  await haveAgentCheckStore(objects, cluster, running, isDryRun === true);
}

/**
 * Throws unless the cluster is in the state that the request's mode expects:
 *
 *   rollback   at least one agent is running
 *   restore    the cluster is down, and has no data on this host
 *   replace    the cluster may be running
 *
 * A dry run skips these checks, unless it is a rollback to a checkpoint.
 */
export async function assertClusterState(restore: RestoreCluster, running: readonly RunningAgent[]): Promise<void> {
  if (restore.mode === "rollback") {
    // A request that names no checkpoint (`from`) rebuilds the global index. Its dry run needs no agent.
    const needsNoAgent = restore.isDryRun === true && restore.from === undefined;
    if (!needsNoAgent) assertClusterIsUp(restore, running);
    return;
  }
  if (restore.isDryRun === true) return;
  if (restore.mode === "restore") await assertClusterIsDown(restore, running);
  // Throws if a stopped agent on this host has a data directory that must not be replaced.
  assertLocalDataReplaceable(restore, new Set(running.map(({ api }) => api)));
}
