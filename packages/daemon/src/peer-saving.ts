/** Saves the cluster's members in the data directory, so that the agent still knows them after a restart. */
import type { Agent } from "@patina/replication";
import type { DataDir } from "@patina/data-dir";
import { everySeconds, type Stop, systemNow } from "@patina/system";

const REMEMBER_PEERS_EVERY_SECONDS = 30;

export function startSavingPeers(agent: Agent, dataDir: DataDir, isPaused: () => boolean): Stop[] {
  const save = (): void => {
    if (!isPaused()) void savePeers(agent, dataDir);
  };
  // A new member is saved within a second, because an agent that restarts during a network partition must know which
  // members it cannot reach.
  let lastMemberCount = 0;
  const saveIfMemberJoined = (): void => {
    if (agent.members().length > lastMemberCount) save();
    lastMemberCount = agent.members().length;
  };
  return [everySeconds(REMEMBER_PEERS_EVERY_SECONDS, save), everySeconds(1, saveIfMemberJoined)];
}

export async function savePeers(agent: Agent, dataDir: DataDir): Promise<void> {
  return dataDir.rememberPeers(agent.membersToSave(systemNow()));
}
