/** Opens an earlier state of a cluster on this host, for an export or an undo. It is the state that a restore would give. */
import { rmSync } from "node:fs";
import type { Manifest } from "@patina/checkpoint";
import { Database } from "@patina/sqlite";
import { parseSchema, type Schema } from "@patina/database";
import { readOnly, testRestorePrefix } from "../procedures/checkpoint-store.js";
import { type RestoreState, tipOf, withRestoredState } from "@patina/backup";

export interface Past {
  /** Of the most complete branch, if several were merged. */
  readonly manifest: Manifest;
  readonly schema: Schema;
  /** Close it after use. Its file has no name any more, so it goes with the process. */
  readonly db: Database;
}

/** Only reads the store. Throws `disk-full`, `checkpoint-unknown`, `checkpoint-damaged`, and the store's errors. */
export async function openPast(state: Omit<RestoreState, "prefix">): Promise<Past> {
  const objects = readOnly(state.objects, state.cluster);
  return withRestoredState({ ...state, objects, prefix: testRestorePrefix() }, ({ database, branches }) => {
    const db = new Database(database, { fileMustExist: true });
    db.pragma("journal_mode = MEMORY");
    db.pragma("main.locking_mode = EXCLUSIVE");
    const sql = db.prepare("SELECT value FROM _patina_meta WHERE key = 'schema'").pluck().get() as string;
    rmSync(database);
    return { manifest: tipOf(branches[0]), schema: parseSchema(sql), db };
  });
}
