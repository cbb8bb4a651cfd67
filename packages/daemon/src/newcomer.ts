/**
 * Decides whether a starting agent is a _newcomer_: an agent that has never caught up with a member of its cluster, and
 * is therefore not ready until it has joined. `AgentDriver` records the wait in the data directory, so that a restart
 * does not end it.
 */
import type { Agent } from "@patina/replication";
import type { DataDir } from "@patina/data-dir";
import type { AgentDriverOptions } from "./driver-options.js";

/** `rememberedPeerCount` is the number of members that this agent knew when it last ran. */
export function startsAsNewcomer(
  { dataDir, database, gossip }: Pick<AgentDriverOptions, "dataDir" | "database" | "gossip">,
  rememberedPeerCount: number,
): boolean {
  const versionsByWriter = database.held;
  const wasMember = versionsByWriter.originsOf(dataDir.identity.nodeId).length > 0;
  const isEmpty = versionsByWriter.size === 0;
  if (isEmpty) return true;

  // A former member or a seed that has restored a checkpoint may be all that is left of its cluster, so it need not
  // wait to join. Any other host that has only a checkpoint must wait for a member, because its seeds may be wrong.
  const isSeed = gossip.seeds.includes(gossip.advertise);
  const knowsItsCluster = rememberedPeerCount > 0 || wasMember || isSeed;
  if (database.deletions.isFromCheckpoint && !knowsItsCluster) return true;

  // An earlier run may have stopped before it had finished joining.
  return dataDir.isJoining;
}

/** Returns a function to call after each input of a newcomer. It saves `agent.isJoining` whenever that has changed. */
export function joiningRecorder(agent: Pick<Agent, "isJoining">, dataDir: DataDir): () => void {
  let wasJoining = true;
  return () => {
    const { isJoining } = agent;
    if (isJoining === wasJoining) return;
    wasJoining = isJoining;
    dataDir.noteJoining(isJoining);
  };
}
