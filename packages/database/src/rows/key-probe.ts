/**
 * Finds out how SQLite would store a key's values, for `TableRows`. For example, a TEXT column turns 5 into '5'. Most
 * values obviously stay as they are and cost nothing. Others are written to a TEMP table with the types of the key
 * columns and read back, so SQLite's own rules apply.
 */
import { must, type SqlValue } from "@patina/base";
import type { Database, PreparedStatement } from "@patina/sqlite";
import { isStoredAsIs } from "../tables/affinity.ts";
import type { Table } from "../tables/layout.ts";
import { quoteName } from "../sql/tokens.ts";

export class KeyProbe {
  readonly #db: Database;
  readonly #table: Table;
  #statements: Record<"insert" | "read" | "clear", PreparedStatement> | undefined;

  constructor(db: Database, table: Table) {
    this.#db = db;
    this.#table = table;
  }

  stored(key: readonly SqlValue[]): readonly SqlValue[] {
    const { keyAffinities } = this.#table;
    if (key.every((value, i) => isStoredAsIs(value, must(keyAffinities[i], "an affinity")))) return key;
    this.#create(); // This runs every time, because a rollback may have removed the TEMP table again.
    this.#statements ??= this.#prepare();
    const { insert, read, clear } = this.#statements;
    insert.run(...key);
    const stored = must(read.get(), "a key just written") as SqlValue[];
    clear.run();
    return stored;
  }

  get #name(): string {
    return `temp.${quoteName(`_patina_key_${this.#table.name}`)}`;
  }

  #create(): void {
    const columns = this.#table.key.map(quoteName).join(", ");
    const rows = `main.${quoteName(this.#table.rowsTable)}`;
    this.#db.exec(`CREATE TABLE IF NOT EXISTS ${this.#name} AS SELECT ${columns} FROM ${rows} WHERE 0`);
  }

  #prepare(): Record<"insert" | "read" | "clear", PreparedStatement> {
    const { key } = this.#table;
    return {
      insert: this.#db.prepare(`INSERT INTO ${this.#name} VALUES (${key.map(() => "?").join(", ")})`),
      read: this.#db
        .prepare(`SELECT ${key.map(quoteName).join(", ")} FROM ${this.#name}`)
        .raw()
        .safeIntegers(true),
      clear: this.#db.prepare(`DELETE FROM ${this.#name}`),
    };
  }
}
