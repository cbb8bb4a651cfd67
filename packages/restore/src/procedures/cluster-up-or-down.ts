/**
 * Checks before a restore whether a cluster is up or down. `running` lists the agents that respond to the operator's
 * host. An empty list does not prove that the cluster is down: an operator who reaches the fleet only through a tunnel
 * to one agent in iad gets no response from fra, even while fra is running.
 */
import { AppError } from "@patina/base";
import { entryAgentOf, outOfReach } from "@patina/operator";
import type { RestoreCluster } from "./request.js";
import { isReachableFromRouter } from "./routers.js";
import { type RunningAgent, namesOf } from "./running-agents.js";

export function assertClusterIsUp({ fleet, cluster }: RestoreCluster, running: readonly RunningAgent[]): void {
  if (running.length > 0) return;
  const tunnelAgent = entryAgentOf(fleet);
  if (tunnelAgent !== undefined && tunnelAgent.cluster !== cluster) throw outOfReach(tunnelAgent, cluster);
  throw new AppError("region-unreachable", `no agent of ${cluster} answers`, {
    hint: "Are they running, and is the port open? `restore` works without them.",
  });
}

export async function assertClusterIsDown(
  { fleet, cluster }: RestoreCluster,
  running: readonly RunningAgent[],
): Promise<void> {
  if (running.length > 0) throw stillRunningError(cluster, running);
  const tunnelAgent = entryAgentOf(fleet);
  // The routers (global index servers) may reach agents that this host cannot.
  const respondsToRouters = await isReachableFromRouter(fleet, cluster);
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
