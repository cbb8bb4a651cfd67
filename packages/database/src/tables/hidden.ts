/**
 * Hidden tables and columns: the schema no longer has them, but the file keeps their data. Users cannot see or write
 * them.
 */
import { must } from "@patina/base";
import type { Database } from "@patina/sqlite";
import { type Table, tableOf } from "./layout.js";
import { type Column, parseSchema, type Schema, type TableSchema } from "./schema.js";
import { SYSTEM_TABLES } from "./system-tables.js";
import { quoteName } from "../sql/tokens.js";
import { SharedStatement } from "../sqlite/shared-statement.js";

interface Hidden {
  readonly tbl: string;
  /** Empty for a whole table. */
  readonly name: string;
  readonly definition: string;
}

/** With `isAside`, the column itself is gone from the table, and its values are among the unknown columns. */
export function hide(
  db: Database,
  table: string,
  column: string,
  { definition, isAside = false }: { readonly definition: string; readonly isAside?: boolean },
): void {
  const kept = isAside ? ASIDE : definition;
  db.prepare("INSERT OR REPLACE INTO _patina_hidden VALUES (?, ?, ?)").run(table, column, kept);
}

export function unhide(db: Database, table: string, column: string): void {
  db.prepare("DELETE FROM _patina_hidden WHERE tbl = ? AND name = ?").run(table, column);
}

/** Replaces the definition of a column that is no longer in its table. */
const ASIDE = "";

/** A hidden table with its last definition. */
export function hiddenTable(db: Database, name: string): TableSchema | undefined {
  const row = hiddenOf(db, name).find((it) => it.name === "");
  return row && parseTable(row.definition);
}

/** The hidden columns that are still in the table. */
export function hiddenColumns(db: Database, { name: table, options }: TableSchema): Column[] {
  return hiddenOf(db, table)
    .filter(({ name, definition }) => name !== "" && definition !== ASIDE)
    .map(({ name, definition }) => {
      const sql = `CREATE TABLE t (${quoteName(`key of ${name}`)} TEXT NOT NULL PRIMARY KEY, ${definition}) ${options}`;
      return must(parseSchema(sql).tables[0]?.columns[1], "a hidden column");
    });
}

export interface HiddenName {
  /** A table, or `table.column`. */
  readonly name: string;
  /** False for names with a comma or a point, which separate the names in a list of drops. */
  readonly isDroppable: boolean;
}

export function hiddenNames(db: Database): HiddenName[] {
  return hiddenIn(db).map(({ tbl, name }) => {
    return { name: name === "" ? tbl : `${tbl}.${name}`, isDroppable: !/[.,]/.test(`${tbl}${name}`) };
  });
}

/** All replicated tables in the file: the schema's, hidden ones, and the engine's own. */
export function tablesOf(db: Database, schema: Schema): Table[] {
  const hidden = hiddenIn(db).filter(({ name }) => name === "");
  return [
    ...SYSTEM_TABLES.map((table) => tableOf(table)),
    ...schema.tables.map((table) => tableOf(table, hiddenColumns(db, table))),
    ...hidden.map(({ definition }) => {
      const table = parseTable(definition);
      return { ...tableOf(table, hiddenColumns(db, table)), isHidden: true };
    }),
  ];
}

function parseTable(definition: string): TableSchema {
  return must(parseSchema(definition).tables[0], "a hidden table");
}

function hiddenIn(db: Database): Hidden[] {
  return db.prepare("SELECT tbl, name, definition FROM _patina_hidden ORDER BY tbl, name").all() as Hidden[];
}

const OF_TABLE = new SharedStatement("SELECT tbl, name, definition FROM _patina_hidden WHERE tbl = ? ORDER BY name");

function hiddenOf(db: Database, table: string): Hidden[] {
  return OF_TABLE.on(db).all(table) as Hidden[];
}
