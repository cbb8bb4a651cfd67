/**
 * Two checks that stop an operator's restore before it changes anything, if it seems to be aimed at the wrong target.
 * The object store must belong to this fleet, and the cluster must be up or down, as the request expects.
 */
import { AppError } from "@patina/base";
import { type ObjectStore, checkOwnership, claimStore, foreignStore } from "@patina/checkpoint";
import { entryAgentOf, outOfReach } from "@patina/operator";
import { haveAgentCheckStore } from "./agent-store-check.js";
import { refuseLocalData } from "./local-agents.js";
import type { RestoreCluster } from "./request.js";
import { answersRouters } from "./routers.js";
import { type RunningAgent, namesOf } from "./running-agents.js";

/**
 * Throws `store-foreign` unless the store is this fleet's. The evidence is the running agents' ids, and `claimant`:
 * the CAs and node ids in the operator's files.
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
  // An operator with only an API token has no CA to offer, so even the right store can look foreign.
  const mayBeFalseAlarm = ownership === "foreign" && claimant.authorities.length === 0;
  if (mayBeFalseAlarm) await haveAgentCheckStore(objects, cluster, running, isDryRun === true);
  else throw foreignStore(objects, cluster);
}

/**
 * Throws unless the cluster is in the state that the request's mode expects:
 *
 *   rollback   at least one agent is running
 *   restore    the cluster is down, and has no data on this host
 *   replace    the cluster may be running
 */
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
  // If this host reaches the fleet only through a tunnel to one agent, the cluster may merely be out of its reach.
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
  // Behind a tunnel, silence does not prove that the cluster is down, so a router has to confirm it.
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
