/** A restore takes a node's database back in time. This carries over from the old database what must not be undone. */
import type { ObjectStore } from "@patina/checkpoint";
import { revokeIn } from "@patina/database";
import { newNodeId } from "@patina/system";
import { keepOwnRows, revocationsIn, type Say } from "./old-database.js";

export async function carryOverRows(
  { objects, nodeDir: oldDir, say }: { readonly objects: ObjectStore; readonly nodeDir: string; readonly say: Say },
  newDatabasePath: string,
): Promise<void> {
  // Revoked tokens stay revoked. The revocations are written again at the present time, under a new node id.
  const revocations = revocationsIn(oldDir, say);
  const writer = { node: newNodeId(), wallMs: Math.floor(await objects.now()) };
  revokeIn(newDatabasePath, revocations, writer);

  // If the region removed this worker automatically while it was unreachable, the checkpoint lacks the worker's rows.
  keepOwnRows(oldDir, newDatabasePath, say);
}
