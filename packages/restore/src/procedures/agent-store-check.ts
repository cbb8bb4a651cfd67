/**
 * Lets a running agent check that the object store belongs to its fleet, for an operator who cannot prove it. The agent
 * is asked to read the store's generation (a number that each restore increases). It checks the store's owner first, so
 * the request fails for another fleet's store.
 */
import { newestGeneration, type ObjectStore } from "@patina/checkpoint";
import { checkGeneration, type RunningAgent } from "./running-agents.js";

/** If there is no agent to ask, the store is accepted. */
export async function haveAgentCheckStore(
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
