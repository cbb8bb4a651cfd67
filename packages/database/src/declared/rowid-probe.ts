/**
 * Finds out whether plain SQLite would take a name in a statement for the row id of a replicated table. Here, such a
 * table is a view, which has no row id, so SQLite would silently look for the name in the enclosing query instead. That
 * turns `DELETE FROM t WHERE rowid IN (SELECT rowid FROM t LIMIT 1)` into a deletion of all rows.
 *
 * Only SQLite can tell a row id from a column or alias of the same name. The statement is therefore compiled against
 * virtual tables, which have row ids, but whose row ids SQLite reads only if the statement asks for them.
 */
import { quoteName } from "../sql/tokens.ts";
import { instructionsOf } from "./bytecode.ts";
import { type DeclaredTable, SchemaCopy } from "./schema-copy.ts";

export class RowidProbe extends SchemaCopy {
  /** The virtual tables that stand for tables with row ids, as `EXPLAIN` identifies them. */
  readonly #watched = new Set<string | null>();

  /** Throws SQLite's error if the statement does not compile. */
  readsRowid(sql: string): boolean {
    const program = instructionsOf(this, sql);
    const opened = program.filter(({ opcode, p4 }) => opcode === "VOpen" && this.#watched.has(p4));
    const cursors = new Set(opened.map(({ p1 }) => p1));
    return program.some(({ opcode, p1 }) => opcode === "Rowid" && cursors.has(p1));
  }

  protected createTable({ name, columns, rows }: DeclaredTable): void {
    const names = columns.map((column) => column.name);
    if (!this.schema.hasRowid(rows)) {
      const list = names.map(quoteName).join();
      this.db.exec(`CREATE TABLE ${quoteName(name)} (${list}, PRIMARY KEY (${list})) WITHOUT ROWID`);
      return;
    }
    this.db.table(name, { columns: names, parameters: [], *rows() {} });
    const program = instructionsOf(this.db, `SELECT 1 FROM ${quoteName(name)}`);
    for (const { opcode, p4 } of program) if (opcode === "VOpen") this.#watched.add(p4);
  }

  protected indexedTable(rows: string): string {
    return rows;
  }
}
