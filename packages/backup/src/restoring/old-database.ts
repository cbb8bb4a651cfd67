/**
 * Reads what must not be lost from a node's old database before a restore replaces it: token revocations, the worker's
 * own rows, and the rows that the checkpoint lacks. The old database may be damaged, so each step only logs a failure.
 */
import { existsSync } from "node:fs";
import { join } from "node:path";
import { messageOf } from "@patina/base";
import { DATABASE_FILE, type Manifest, manifestHoldings } from "@patina/checkpoint";
import { generationIn, keepDroppedRows, revokedTokenIdsIn } from "@patina/database";
import { GLOBAL_CLUSTER } from "@patina/operator";
import { INDEX_TABLES } from "@patina/placement";
import { salvageReadable } from "../salvage/salvage-readable.js";

/** Writes a line to the agent's log. */
export type Say = (message: string, details: Readonly<Record<string, string | number>>) => void;

/**
 * A region can automatically remove an unreachable worker and delete its rows, although the worker is still running.
 * If the restored database at `restoredPath` records such a removal of this worker, this saves copies of the rows
 * from the old database, so that the agent can write them again.
 */
export function keepOwnRows(nodeDir: string, restoredPath: string, say: Say): void {
  const database = join(nodeDir, DATABASE_FILE);
  try {
    if (existsSync(database)) keepDroppedRows(restoredPath, database);
  } catch (thrown) {
    say("cannot read this worker's rows in the old database", { reason: messageOf(thrown) });
  }
}

/**
 * Saves the old database's rows that the checkpoint lacks to a file, from which an operator can write them back with
 * `patina salvage replay`. An existing file is rewritten, because it may come from an interrupted restore. `restored`
 * is the path of the new database, if there is one.
 */
export function saveRevertedRows(nodeDir: string, checkpoint: Manifest, say: Say, restored?: string): void {
  const database = join(nodeDir, DATABASE_FILE);
  const path = join(nodeDir, "salvage.ndjson");
  if (!existsSync(database)) return;
  try {
    // A router need not save its index of which regions run each app, because the regions publish that again.
    const except = checkpoint.cluster === GLOBAL_CLUSTER ? INDEX_TABLES : [];
    const backedUpTransactions = manifestHoldings(checkpoint);
    const rows = salvageReadable(database, backedUpTransactions, path, { restored, except, say });
    say("saved the rows that the checkpoint lacks", { rows, file: "salvage.ndjson" });
  } catch (thrown) {
    // The database itself is kept, so an unreadable one must not block the recovery.
    say("cannot save the rows that the checkpoint lacks", { reason: messageOf(thrown) });
  }
}

/**
 * Reads the revocations in the old database, because a restore must not make a revoked token valid again. The restore
 * command also collects revocations, but may have missed some if this node was down, or if they arrived later.
 */
export function revocationsIn(nodeDir: string, say: Say): ReadonlySet<string> {
  const database = join(nodeDir, DATABASE_FILE);
  try {
    const hasOldData = generationIn(database) !== undefined;
    if (hasOldData) return revokedTokenIdsIn(database);
  } catch (thrown) {
    say("cannot read which tokens the old database has revoked", { reason: messageOf(thrown) });
  }
  return new Set();
}
