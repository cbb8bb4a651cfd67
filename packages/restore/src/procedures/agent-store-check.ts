/**
 * Before a command changes the backups in an object store, it must know that they are this fleet's. An operator who has
 * only an API token cannot prove that, so a running agent checks instead.
 *
 * The agent is asked to read the store's generation, a number that each restore increases. The answer is not needed:
 * the agent first checks who owns the store, so the request fails if the owner is another fleet.
 */
import { highestGenerationInUse, type ObjectStore } from "@patina/checkpoint";
import { triggerGenerationCheck, type RunningAgent } from "./running-agents.js";

/** If there is no agent to ask, the store is accepted. */
export async function haveAgentCheckStore(
  objects: ObjectStore,
  cluster: string,
  running: readonly RunningAgent[],
  isDryRun: boolean,
): Promise<void> {
  const storeGeneration = await highestGenerationInUse(objects, cluster);
  // An agent that finds a newer generation than its own restarts, which a dry run must not cause.
  const agent = isDryRun ? running.find(({ generation }) => generation >= storeGeneration) : running[0];
  if (agent !== undefined) await triggerGenerationCheck(agent);
}
