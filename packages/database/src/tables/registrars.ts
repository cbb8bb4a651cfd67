/**
 * A replicated table with the state of each registrar, the process that registers and health-checks a worker's
 * machines. A row says whether the registrar's lease has expired (`lapsed`), and which of its checks are failing
 * (`report`). The worker's own agent writes the row whenever this state changes, so that the other agents can judge the
 * health of the worker's machines.
 */
import type { RowWrite } from "@patina/base";
import type { RegistrarState } from "@patina/endpoints";
import type { Database, PreparedStatement } from "@patina/sqlite";
import { rowsTable } from "./layout.ts";
import { parseSystemTable } from "./schema.ts";
import type { TableSchema } from "./table-schema.ts";

/** `source` is the registrar's name, such as `docker`. `boot` is the boot id of the worker's operating system. */
export const REGISTRARS_TABLE: TableSchema = parseSystemTable(
  `CREATE TABLE _patina_registrars (
      worker TEXT NOT NULL,
      source TEXT NOT NULL,
      lapsed INTEGER NOT NULL DEFAULT 0,
      boot TEXT NOT NULL DEFAULT '',
      report TEXT NOT NULL DEFAULT '',
      PRIMARY KEY (worker, source))`,
);

export class Registrars {
  readonly table = REGISTRARS_TABLE.name;
  readonly #read: PreparedStatement;

  constructor(db: Database) {
    this.#read = db.prepare(`SELECT source, lapsed, boot, report FROM ${rowsTable(this.table)} WHERE worker = ?`).raw();
  }

  /** Returns the states of a worker's registrars. */
  of(worker: string): RegistrarState[] {
    const rows = this.#read.all(worker) as [string, number | bigint, string, string][];
    return rows.map(([source, lapsed, boot, report]) => ({ source, isLapsed: Number(lapsed) !== 0, boot, report }));
  }

  buildWrite(worker: string, { source, isLapsed, boot, report }: RegistrarState): RowWrite {
    return { table: this.table, values: { worker, source, lapsed: isLapsed ? 1n : 0n, boot, report } };
  }

  buildDeletion(worker: string, source: string): RowWrite {
    return { table: this.table, values: { worker, source }, deleted: true };
  }
}
