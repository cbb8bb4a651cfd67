/**
 * A replicated table that tells all members about the cluster's checkpoints without a request to the object store. It
 * records the latest checkpoint of each level (full or incremental), and the latest one that passed a test restore.
 * Members use it to see that a due checkpoint has already been taken, or that the object store has lost one.
 */
import type { RowWrite } from "@patina/base";
import type { Database, PreparedStatement } from "@patina/sqlite";
import { rowsTable } from "./layout.ts";
import { parseSystemTable } from "./schema.ts";
import type { TableSchema } from "./table-schema.ts";

/** A system table, which users cannot write to. */
export const CHECKPOINTS_TABLE: TableSchema = parseSystemTable(
  `CREATE TABLE _patina_checkpoints (
      level TEXT NOT NULL PRIMARY KEY,
      manifest TEXT NOT NULL DEFAULT '',
      at INTEGER NOT NULL DEFAULT 0)`,
);

export interface CheckpointNote {
  /**
   * `base` for a full checkpoint, `d2`, `d1` or `d0` for a level of deltas, or `verified` for the last test restore.
   */
  readonly level: string;
  /** The manifest's id. For `verified`, that of the restored base. */
  readonly manifest: string;
  /** When it was taken or verified, by the object store's clock. */
  readonly atMs: number;
}

export class CheckpointNotes {
  readonly #read: PreparedStatement;

  constructor(db: Database) {
    this.#read = db
      .prepare(`SELECT level, manifest, at FROM ${rowsTable(CHECKPOINTS_TABLE.name)} ORDER BY level`)
      .raw();
  }

  list(): CheckpointNote[] {
    const rows = this.#read.all() as [level: string, manifest: string, at: number][];
    return rows.map(([level, manifest, atMs]) => ({ level, manifest, atMs }));
  }

  /** The write replaces the previous note of the same level. */
  buildWrite({ level, manifest, atMs }: CheckpointNote): RowWrite {
    return { table: CHECKPOINTS_TABLE.name, values: { level, manifest, at: BigInt(Math.floor(atMs)) } };
  }
}
