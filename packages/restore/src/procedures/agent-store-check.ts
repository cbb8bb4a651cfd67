/**
 * Before a command changes the backups in an object store, it must know that they are this fleet's. An operator who has
 * only an API token cannot prove that, so a running agent checks instead.
 *
 * The agent is asked to read the store's generation, a number that each restore increases. The answer is not needed:
 * the agent first checks who owns the store, so the request fails if the owner is another fleet.
 */
import { AppError, asAppError } from "@patina/base";
import { highestGenerationInUse, type ObjectStore } from "@patina/checkpoint";
import { triggerGenerationCheck, type RunningAgent } from "./running-agents.ts";

/** Several agents are asked together, because one of them may be unable to read its store. */
const ASKED_MAX = 3;

/** The first agent that can read its store decides. If there is no agent with a store to ask, the store is accepted. */
export async function haveAgentCheckStore(
  objects: ObjectStore,
  cluster: string,
  running: readonly RunningAgent[],
  isDryRun: boolean,
): Promise<void> {
  const storeGeneration = await highestGenerationInUse(objects, cluster);
  // An agent that finds a newer generation than its own switches to it, which a dry run must not cause.
  const agents = running.filter(({ generation }) => !isDryRun || generation >= storeGeneration).slice(0, ASKED_MAX);
  const decided = new AbortController();
  let error: AppError | undefined;
  const ask = async (agent: RunningAgent): Promise<void> => {
    const outcome = await triggerGenerationCheck(agent, decided.signal).catch(asAppError);
    const hasNoStore = outcome === 0;
    if (decided.signal.aborted || hasNoStore) return;
    error = outcome instanceof AppError ? outcome : undefined;
    if (error === undefined || error.code === "store-foreign") decided.abort();
  };
  await Promise.all(agents.map(ask));
  if (error !== undefined) throw error;
}
