/** Opens the state of a checkpoint on this machine, for an export or an undo. */
import { rmSync } from "node:fs";
import { must } from "@patina/base";
import type { Manifest, ObjectStore } from "@patina/checkpoint";
import { Database } from "@patina/sqlite";
import { parseSchema, type Schema } from "@patina/store";
import { testRestorePrefix } from "../procedures/checkpoint-store.js";
import { restoreAside } from "../restoring/restore-aside.js";

export interface Past {
  readonly manifest: Manifest;
  readonly schema: Schema;
  /** Close it after use. Its file has no name any more, so it goes with the process. */
  readonly db: Database;
}

/** Throws `disk-full`, `checkpoint-damaged`, and the errors of the store. */
export async function openPast(objects: ObjectStore, chain: readonly Manifest[]): Promise<Past> {
  return restoreAside({ objects, chain, prefix: testRestorePrefix() }, (path) => {
    const db = new Database(path, { fileMustExist: true });
    db.pragma("journal_mode = MEMORY");
    db.pragma("main.locking_mode = EXCLUSIVE");
    const sql = db.prepare("SELECT value FROM _patina_meta WHERE key = 'schema'").pluck().get() as string;
    rmSync(path);
    return { manifest: must(chain.at(-1), "a checkpoint"), schema: parseSchema(sql), db };
  });
}
