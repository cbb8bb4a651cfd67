/** Whether each registrar runs, and its failed checks, in a replicated row that its worker's agent writes when they change. */
import { must, type RowWrite } from "@patina/base";
import type { RegistrarState } from "@patina/endpoints";
import type { Database, PreparedStatement } from "@patina/sqlite";
import { rowsTable } from "./layout.js";
import { parseSchema, type TableSchema } from "./schema.js";

/** Only the engine writes these rows. Users may not name the table. */
export const REGISTRARS_TABLE: TableSchema = must(
  parseSchema(
    `CREATE TABLE _patina_registrars (
      worker TEXT NOT NULL,
      source TEXT NOT NULL,
      lapsed INTEGER NOT NULL DEFAULT 0,
      boot TEXT NOT NULL DEFAULT '',
      report TEXT NOT NULL DEFAULT '',
      PRIMARY KEY (worker, source))`,
    true,
  ).tables[0],
  "a table",
);

export class Registrars {
  readonly table = REGISTRARS_TABLE.name;
  readonly #read: PreparedStatement;

  constructor(db: Database) {
    this.#read = db.prepare(`SELECT source, lapsed, boot, report FROM ${rowsTable(this.table)} WHERE worker = ?`).raw();
  }

  of(worker: string): RegistrarState[] {
    const rows = this.#read.all(worker) as [string, number | bigint, string, string][];
    return rows.map(([source, lapsed, boot, report]) => ({ source, isLapsed: Number(lapsed) !== 0, boot, report }));
  }

  writing(worker: string, { source, isLapsed, boot, report }: RegistrarState): RowWrite {
    return { table: this.table, values: { worker, source, lapsed: isLapsed ? 1n : 0n, boot, report } };
  }

  forgetting(worker: string, source: string): RowWrite {
    return { table: this.table, values: { worker, source }, deleted: true };
  }
}
