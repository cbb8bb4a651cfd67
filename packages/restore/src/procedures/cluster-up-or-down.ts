/**
 * Checks before a restore whether a cluster is up or down. `running` lists the agents that respond to the operator's
 * host. An empty list does not prove that the cluster is down: an operator who reaches the fleet only through a tunnel
 * to one agent in iad gets no response from fra, even while fra is running.
 */
import { AppError } from "@patina/base";
import { INITIAL_CHECKPOINT_GENERATION, isFutureDated, listCheckpoints, type ObjectStore } from "@patina/checkpoint";
import { entryAgentOf, outOfReach } from "@patina/operator";
import type { RestoreCluster, RestorePlan } from "./request.ts";
import { isReachableFromRouter } from "./routers.ts";
import { type RunningAgent, namesOf } from "./running-agents.ts";

/**
 * A running region should have a checkpoint this recent. It is three times the interval at which an idle region takes
 * them.
 */
export const CHECKPOINTED_WITHIN_MS = 15 * 60_000;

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

/**
 * Returns the agents' newest checkpoint, if it is recent enough to suggest that they are running. This justifies only a
 * warning, because a cluster that was lost a minute ago looks the same.
 */
export async function recentCheckpointOf(objects: ObjectStore, cluster: string): Promise<RestorePlan["mayBeRunning"]> {
  const checkpoints = await listCheckpoints(objects, cluster);
  const nowMs = await objects.now();
  const recent = checkpoints.findLast(
    ({ generation, takenAtMs }) =>
      generation !== INITIAL_CHECKPOINT_GENERATION &&
      nowMs - takenAtMs <= CHECKPOINTED_WITHIN_MS &&
      !isFutureDated(takenAtMs, nowMs),
  );
  return recent && { checkpoint: recent.id, ageSeconds: Math.max(0, Math.round((nowMs - recent.takenAtMs) / 1000)) };
}

function stillRunningError(cluster: string, running: readonly RunningAgent[]): AppError {
  const who = namesOf(running) || "it answers the routers, though not this host";
  return new AppError("data-dir-not-empty", `${cluster} is running (${who}), so nothing was changed`, {
    hint: "Agents with empty disks restore themselves. --replace takes a running cluster back to the checkpoint; --dry-run shows what that changes.",
  });
}
