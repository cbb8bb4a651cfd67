/**
 * A restore replaces a host's database with one built from a backup. Two things must not go back in time with it, and
 * are copied over from the old database: revocations, and any of the host's own rows that were removed in its absence.
 */
import type { ObjectStore } from "@patina/checkpoint";
import { revokeTokensIn } from "@patina/database";
import { newNodeId } from "@patina/system";
import { keepOwnRows, revocationsIn, type Say } from "./old-database.js";

export async function carryOverRows(
  { objects, nodeDir: oldDir, say }: { readonly objects: ObjectStore; readonly nodeDir: string; readonly say: Say },
  newDatabasePath: string,
): Promise<void> {
  // Revoked tokens stay revoked. The revocations are written again at the present time, under a new node id.
  const revocations = revocationsIn(oldDir, say);
  const writer = { node: newNodeId(), wallMs: Math.floor(await objects.now()) };
  revokeTokensIn(newDatabasePath, revocations, writer);

  // A region can automatically remove a host that stays unreachable. If that happened to this host, the backup lacks
  // its rows. Save copies of them, so that the agent can write them again.
  keepOwnRows(oldDir, newDatabasePath, say);
}
