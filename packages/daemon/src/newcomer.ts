/**
 * Decides whether a starting agent is a _newcomer_, one that must catch up with a member of its cluster before it is
 * ready. Otherwise, it would answer lookups from an empty or outdated database. The wait is recorded in the data
 * directory, so that a restart does not end it.
 */
import type { Agent } from "@patina/replication";
import type { DataDir } from "@patina/data-dir";
import type { AgentDriverOptions } from "./driver-options.ts";

/** `rememberedPeerCount` is the number of members that this agent knew when it last ran. */
export function startsAsNewcomer(
  { dataDir, database, gossip }: Pick<AgentDriverOptions, "dataDir" | "database" | "gossip">,
  rememberedPeerCount: number,
): boolean {
  const versionsByWriter = database.held;
  // If the database has writes by this very node, the node has been a member before.
  const wasMember = versionsByWriter.originsOf(dataDir.identity.nodeId).length > 0;
  const isEmpty = versionsByWriter.size === 0;
  if (isEmpty) return true;

  // The data may come from a backup (a checkpoint). A former member or a seed may then be all that is left of its
  // cluster, so it does not wait. Any other host must wait: if it meets no member, its seeds may simply be wrong.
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
