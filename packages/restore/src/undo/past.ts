/**
 * Restores a checkpoint into a temporary SQLite database on the workstation, and opens it. `patina checkpoint export`
 * and `patina region undo` read a cluster's earlier rows from it. The data is the same that a real restore would
 * produce.
 */
import { rmSync } from "node:fs";
import type { Manifest } from "@patina/checkpoint";
import { Database } from "@patina/sqlite";
import { parseSchema, type Schema } from "@patina/database";
import { readOnly, prepareTempDirPrefix } from "../procedures/checkpoint-store.ts";
import { type RestoreState, tipOf, withRestoredState } from "@patina/backup";

export interface Past {
  /**
   * The checkpoint's manifest. If both sides of a network partition took checkpoints, their rows are merged, and this
   * is the manifest of the most complete side.
   */
  readonly manifest: Manifest;
  readonly schema: Schema;
  /**
   * The open database, which the caller must close. Its file is already unlinked, so nothing is left behind if the
   * process is killed.
   */
  readonly db: Database;
}

/** Only reads the store. Throws `disk-full`, `checkpoint-unknown`, `checkpoint-damaged`, and the store's errors. */
export async function openCheckpointDatabase(state: Omit<RestoreState, "prefix">): Promise<Past> {
  const objects = readOnly(state.objects, state.cluster);
  return withRestoredState({ ...state, objects, prefix: prepareTempDirPrefix() }, ({ database, branches }) => {
    const db = new Database(database, { fileMustExist: true });
    // These two settings let SQLite keep working after the file has been unlinked below.
    db.pragma("journal_mode = MEMORY");
    db.pragma("main.locking_mode = EXCLUSIVE");
    const sql = db.prepare("SELECT value FROM _patina_meta WHERE key = 'schema'").pluck().get() as string;
    rmSync(database);
    return { manifest: tipOf(branches[0]), schema: parseSchema(sql), db };
  });
}
