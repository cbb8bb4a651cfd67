/**
 * Stops an operator's restore before it changes anything, if it seems to be aimed at the wrong target. The object store
 * must belong to this fleet, and the cluster must be in the state that the request's mode expects:
 *
 *   restore    the cluster is down, and has no data on this host
 *   replace    the cluster may be running
 *   rollback   at least one agent is running
 *
 * The command may reach the fleet only through a tunnel to one agent. Silence then does not prove that others are down.
 */
import { AppError } from "@patina/base";
import { type ObjectStore, checkOwnership, claimStore, foreignStore, newestGeneration } from "@patina/checkpoint";
import { entryAgentOf, outOfReach } from "@patina/operator";
import { refuseLocalData } from "./local-agents.js";
import type { RestoreCluster } from "./request.js";
import { answersRouters } from "./routers.js";
import { type RunningAgent, checkGeneration, namesOf } from "./running-agents.js";

/**
 * Throws `store-foreign` if the store is another fleet's. The evidence is the running agents' ids, and `claimant`: the
 * CAs and node ids in the operator's files.
 */
export async function refuseForeignStore(
  { cluster, claimant, isDryRun }: Pick<RestoreCluster, "cluster" | "claimant" | "isDryRun">,
  objects: ObjectStore,
  running: readonly RunningAgent[],
): Promise<void> {
  const evidence = { ...claimant, nodes: [...claimant.nodes, ...running.map(({ node }) => node)] };
  // Both functions return the same verdict, but `claimStore` may also record the ownership in the store.
  const ownership = await (isDryRun === true ? checkOwnership : claimStore)(objects, cluster, evidence);
  if (ownership === "own") return;
  // `unproven` means that the store has neither an owner record nor any write of this cluster's members.
  if (ownership === "unproven") throw foreignStore(objects, cluster);
  const hasOfferedCa = claimant.authorities.length > 0;
  if (hasOfferedCa) throw foreignStore(objects, cluster);
  // The verdict is `foreign`, but that proves nothing if the operator has only an API token, and no CA to offer.
  await haveAgentCheckStore(objects, cluster, running, isDryRun === true);
}

/**
 * Asks an agent to read its store's generation (a number that each restore increases). The agent checks the store's
 * owner first, so the request fails for another fleet's store. If there is no agent to ask, the store is accepted.
 */
async function haveAgentCheckStore(
  objects: ObjectStore,
  cluster: string,
  running: readonly RunningAgent[],
  isDryRun: boolean,
): Promise<void> {
  const storeGeneration = await newestGeneration(objects, cluster);
  // An agent that finds a newer generation than its own restarts, which a dry run must not cause.
  const agent = isDryRun ? running.find(({ generation }) => generation >= storeGeneration) : running[0];
  if (agent !== undefined) await checkGeneration(agent);
}

/** Throws unless the cluster is in the state that the request expects. */
export async function assertClusterState(restore: RestoreCluster, running: readonly RunningAgent[]): Promise<void> {
  if (restore.mode === "rollback") return assertClusterIsUp(restore, running);
  if (restore.isDryRun === true) return;
  if (restore.mode === "restore") await assertClusterIsDown(restore, running);
  // Checks the stopped agents' directories on this host. With `replace`, they may hold data, but must not be in use.
  refuseLocalData(restore, new Set(running.map(({ api }) => api)));
}

function assertClusterIsUp({ fleet, cluster, isDryRun, from }: RestoreCluster, running: readonly RunningAgent[]): void {
  // A request without a checkpoint (`from`) rebuilds the global index. Its dry run needs no agent.
  const isRebuildPreview = isDryRun === true && from === undefined;
  if (running.length > 0 || isRebuildPreview) return;
  const tunnelAgent = entryAgentOf(fleet);
  if (tunnelAgent !== undefined && tunnelAgent.cluster !== cluster) throw outOfReach(tunnelAgent, cluster);
  throw new AppError("region-unreachable", `no agent of ${cluster} answers`, {
    hint: "Are they running, and is the port open? `restore` works without them.",
  });
}

async function assertClusterIsDown(
  { fleet, cluster }: RestoreCluster,
  running: readonly RunningAgent[],
): Promise<void> {
  if (running.length > 0) throw stillRunningError(cluster, running);
  const tunnelAgent = entryAgentOf(fleet);
  // The routers (global index servers) may reach agents that this host cannot.
  const respondsToRouters = await answersRouters(fleet, cluster);
  if (respondsToRouters === true) throw stillRunningError(cluster, running);
  const couldAskNoRouter = respondsToRouters === undefined;
  if (couldAskNoRouter && tunnelAgent !== undefined)
    throw outOfReach(tunnelAgent, cluster, "Nothing was changed. --replace restores it whether it runs or not.");
}

function stillRunningError(cluster: string, running: readonly RunningAgent[]): AppError {
  const who = namesOf(running) || "it answers the routers, though not this host";
  return new AppError("data-dir-not-empty", `${cluster} is running (${who}), so nothing was changed`, {
    hint: "Agents with empty disks restore themselves. --replace takes a running cluster back to the checkpoint; --dry-run shows what that changes.",
  });
}
