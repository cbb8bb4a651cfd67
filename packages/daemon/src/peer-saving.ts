/** Saves the cluster's members in the data directory, so that the agent still knows them after a restart. */
import type { DataDir } from "@patina/data-dir";
import { everySeconds, type Stop } from "@patina/system";
import type { RestoreView } from "./switch/restore-view.ts";

const REMEMBER_PEERS_EVERY_SECONDS = 30;

export function startSavingPeers(view: RestoreView, dataDir: DataDir): Stop[] {
  const save = (): void => {
    // During a restore, the peers in the other generation only seem dead.
    if (!view.outlook.isSwitching) void savePeers(view, dataDir);
  };
  // A new member is saved within a second, because an agent that restarts during a network partition must know which
  // members it cannot reach.
  let lastMemberCount = 0;
  const saveIfMemberJoined = (): void => {
    if (view.members().length > lastMemberCount) save();
    lastMemberCount = view.members().length;
  };
  return [everySeconds(REMEMBER_PEERS_EVERY_SECONDS, save), everySeconds(1, saveIfMemberJoined)];
}

export async function savePeers(view: RestoreView, dataDir: DataDir): Promise<void> {
  return dataDir.rememberPeers(view.membersToSave());
}
