/**
 * Keeps track of hidden tables and columns. When a table or column is removed from the schema, it is only hidden: users
 * can no longer see or write it, but its data stays until `patina schema drop` erases it. The table `_patina_hidden`
 * keeps the last definitions, so that the data can still be read and replicated. It has three kinds of rows:
 *
 *   tbl        name   definition
 *   jobs       ''     CREATE TABLE jobs (…)   a hidden table
 *   machines   note   note TEXT               a hidden column that is still in its SQLite table
 *   machines   zone   ''                      a hidden column whose values have moved to a side table
 */
import { must } from "@patina/base";
import type { Database } from "@patina/sqlite";
import { type Table, tableOf } from "./layout.ts";
import type { Column } from "./column-schema.ts";
import { parseSchema, type Schema } from "./schema.ts";
import type { TableSchema } from "./table-schema.ts";
import { SYSTEM_TABLES } from "./system-tables.ts";
import { quoteName } from "../sql/tokens.ts";
import { SharedStatement } from "../sqlite/shared-statement.ts";

/** Stored in place of a column's name if the whole table is hidden. */
export const WHOLE_TABLE = "";
/** Stored in place of the definition of a column that is no longer in its table. */
const MOVED_TO_SIDE_TABLE = "";

interface Hidden {
  readonly tbl: string;
  /** A column's name, or `WHOLE_TABLE`. */
  readonly name: string;
  readonly definition: string;
}

/**
 * `column` may be `WHOLE_TABLE`. A hidden column normally stays in its SQLite table. A column with a CHECK constraint
 * leaves the table instead (`isAside`), and its values move to the side table `_patina_extras`.
 */
export function recordAsHidden(
  db: Database,
  table: string,
  column: string,
  { definition, isAside = false }: { readonly definition: string; readonly isAside?: boolean },
): void {
  const storedDefinition = isAside ? MOVED_TO_SIDE_TABLE : definition;
  db.prepare("INSERT OR REPLACE INTO _patina_hidden VALUES (?, ?, ?)").run(table, column, storedDefinition);
}

export function deleteHiddenRecord(db: Database, table: string, column: string): void {
  db.prepare("DELETE FROM _patina_hidden WHERE tbl = ? AND name = ?").run(table, column);
}

/** A hidden table with its last definition. */
export function hiddenTable(db: Database, name: string): TableSchema | undefined {
  const row = hiddenEntriesOf(db, name).find((it) => it.name === WHOLE_TABLE);
  return row && parseTable(row.definition);
}

/** The hidden columns that are still in the table. */
export function hiddenColumns(db: Database, { name: table, options }: TableSchema): Column[] {
  return hiddenEntriesOf(db, table)
    .filter(({ name, definition }) => name !== WHOLE_TABLE && definition !== MOVED_TO_SIDE_TABLE)
    .map(({ name, definition }) => {
      // Only whole tables can be parsed, so the definition becomes the second column of a dummy table.
      const sql = `CREATE TABLE t (${quoteName(`key of ${name}`)} TEXT NOT NULL PRIMARY KEY, ${definition}) ${options}`;
      return must(parseSchema(sql).tables[0]?.columns[1], "a hidden column");
    });
}

export interface HiddenName {
  /** A table, or `table.column`. */
  readonly name: string;
  /** False if the name contains a comma or a dot, because the list of dropped names uses these as separators. */
  readonly isDroppable: boolean;
}

export function hiddenNames(db: Database): HiddenName[] {
  return allHiddenEntries(db).map(({ tbl, name }) => {
    return { name: name === WHOLE_TABLE ? tbl : `${tbl}.${name}`, isDroppable: !/[.,]/.test(`${tbl}${name}`) };
  });
}

/** Returns all replicated tables in the file: the system tables, the schema's tables, and hidden tables. */
export function tablesOf(db: Database, schema: Schema): Table[] {
  const hidden = allHiddenEntries(db).filter(({ name }) => name === WHOLE_TABLE);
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

function allHiddenEntries(db: Database): Hidden[] {
  return db.prepare("SELECT tbl, name, definition FROM _patina_hidden ORDER BY tbl, name").all() as Hidden[];
}

const SELECT_ENTRIES_OF_TABLE = new SharedStatement(
  "SELECT tbl, name, definition FROM _patina_hidden WHERE tbl = ? ORDER BY name",
);

function hiddenEntriesOf(db: Database, table: string): Hidden[] {
  return SELECT_ENTRIES_OF_TABLE.on(db).all(table) as Hidden[];
}
