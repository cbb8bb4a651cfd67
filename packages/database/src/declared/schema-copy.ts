/**
 * An empty database in memory, in which statements are compiled but never run. It gets a copy of each object of the
 * agent's file when a statement first names it, so its cost does not depend on the size of the schema.
 */
import { Database, type PreparedStatement } from "@patina/sqlite";
import { addJsonContains } from "../sql/json-contains.ts";
import { isReserved } from "../sql/reserved.ts";
import { quoteName, tokenize } from "../sql/tokens.ts";
import type { FileColumn, FileSchema, SchemaObject } from "./file-schema.ts";

/** A replicated table as its user sees it. `rows` is the table behind it. */
export interface DeclaredTable {
  readonly name: string;
  readonly columns: readonly FileColumn[];
  readonly rows: SchemaObject;
}

export abstract class SchemaCopy {
  protected readonly db: Database = new Database(":memory:");
  protected readonly schema: FileSchema;
  readonly #copied = new Set<SchemaObject>();

  constructor(schema: FileSchema) {
    this.schema = schema;
    addJsonContains(this.db);
  }

  /** Throws SQLite's error if the statement does not compile. It must not be a PRAGMA, which would take effect. */
  prepare(sql: string): PreparedStatement {
    for (const object of this.schema.objectsIn(tokenize(sql))) this.#copy(object);
    return this.db.prepare(sql);
  }

  close(): void {
    this.db.close();
  }

  /** Creates what stands for a replicated table in this copy. */
  protected abstract createTable(table: DeclaredTable): void;

  /** The table of this copy that gets the indexes of `rows`, the table behind a replicated one. */
  protected abstract indexedTable(rows: string): string;

  #copy(object: SchemaObject | undefined): void {
    if (object === undefined || this.#copied.has(object)) return;
    const { type, name, table, sql } = object;
    const rows = this.schema.rowsOf(name);
    if (type === "index") {
      // Only its name matters, for INDEXED BY.
      const indexed = this.indexedTable(table);
      this.#copy(this.schema.find(indexed));
      this.db.exec(`CREATE INDEX ${quoteName(name)} ON ${quoteName(indexed)} (0 + 0)`);
    } else if (type === "table") this.db.exec(tableDefinition(name, this.schema.columnsOf(object)));
    else if (rows === undefined) this.db.exec(sql);
    else this.createTable({ name, rows, columns: this.schema.columnsOf(rows).filter((it) => !isReserved(it.name)) });
    this.#copied.add(object);
  }
}

/** The declared schema with real tables, none of which has row ids. */
export class CopyWithoutRowids extends SchemaCopy {
  protected createTable({ name, columns }: DeclaredTable): void {
    this.db.exec(`${tableDefinition(name, columns)} WITHOUT ROWID`);
  }

  protected indexedTable(rows: string): string {
    return rows.replace(/^_patina_rows_/, "");
  }
}

/** Leaves out types and constraints, which do not decide whether a statement compiles, and may refer to the row id. */
function tableDefinition(name: string, columns: readonly FileColumn[]): string {
  const definitions = columns.map((it) => `${quoteName(it.name)}${it.hidden === 0 ? "" : " AS (NULL)"}`);
  const key = columns.filter(({ pk }) => pk > 0).map((it) => quoteName(it.name));
  if (key.length > 0) definitions.push(`PRIMARY KEY (${key.join()})`);
  return `CREATE TABLE ${quoteName(name)} (${definitions.join()})`;
}
