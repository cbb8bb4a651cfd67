/**
 * Copies a cluster's applied schema and user tables into a new database. A rebuild of the global index uses this to
 * preserve the users' own global tables, which no region could publish again.
 *
 * The source is read with plain SQL queries, so it can be a file or a running agent of any release. Data of hidden and
 * unknown tables and columns is copied too. Rows and deletions keep their timestamps, so copying from several agents
 * gives the same result as replication between them would.
 */
import { AppError, type Hlc, originId, type SqlValue } from "@patina/base";
import { Database } from "@patina/sqlite";
import { PLACEHOLDER_DB_ID } from "./adopt-image.js";
import { openImage } from "./edit-image.js";
import { encodeBody, encodeKey, encodeState, type RowChange } from "./rows/row-codec.js";
import { UnknownColumns } from "./rows/unknown-columns.js";
import { isReserved } from "./sql/reserved.js";
import { quoteName } from "./sql/tokens.js";
import type { ReplicatedDatabase } from "./replicated-database.js";
import { tablesOf } from "./tables/hidden.js";
import { CLOCK_COLUMNS, createEngineTables, type Table } from "./tables/layout.js";
import { parseSchema } from "./tables/schema.js";
import { SCHEMAS_TABLE_NAME } from "./tables/schema-history.js";

const ROWS_PER_QUERY = 2000;
/** The size at which a new change is started. A change can exceed it by one row, and still fit in a transaction. */
const CHANGE_BYTES = 1 << 20;
const ERASED_AT_ONCE = 5000;

/** Runs `SELECT columns FROM from`, and returns exact values, with integers as bigints. */
export type Select = (columns: readonly string[], from: string, params: readonly SqlValue[]) => Promise<SqlValue[][]>;

export interface TableCopy {
  readonly select: Select;
  /** Tables whose rows are left out. */
  readonly except: readonly string[];
  /** The node id under which the rows are written. It must be new for each copy, and belong to no agent. */
  readonly node: string;
}

/** Returns a `Select` that reads from the database file at `path`. */
export function selectIn(path: string): Select {
  return async (columns, from, params) => {
    const db = new Database(path, { fileMustExist: true });
    try {
      const query = db.prepare(`SELECT ${columns.join()} FROM ${from}`);
      return query
        .raw()
        .safeIntegers(true)
        .all(...params) as SqlValue[][];
    } finally {
      db.close();
    }
  };
}

/** The text of the schema that the source uses. */
export async function schemaAt(select: Select): Promise<string> {
  const [row] = await select(["value"], "_patina_meta WHERE key = 'schema'", []);
  return String(row?.[0] ?? "");
}

/**
 * Copies the source into the database file at `path`. Throws what `select` throws, and `schema-invalid` for rows that
 * the latest schema does not allow.
 */
export async function copyTables(path: string, copy: TableCopy): Promise<void> {
  const database = openImage(path);
  const layout = new Database(":memory:");
  try {
    const origin = originId(copy.node, PLACEHOLDER_DB_ID);
    let version = 0;
    for await (const page of pagesOf(copy, layout))
      for (const rows of splitIntoChanges(page)) applyRows(database, { origin, version: ++version }, rows);
    // Finish erasing the data of tables and columns that the copied schema history has dropped.
    while (database.schemas.isErasing) database.maintain(ERASED_AT_ONCE);
    database.makeDurable();
  } finally {
    layout.close();
    database.close();
  }
}

/**
 * Yields everything that is copied, one page of rows at a time. Deletions come last, so that a row which is deleted
 * during the copy stays deleted.
 */
async function* pagesOf({ select, except }: TableCopy, layout: Database): AsyncGenerator<RowChange[]> {
  const isWanted = (table: string): boolean => !isReserved(table) && !except.includes(table);
  await copyLayout(select, layout);
  const unknown = new UnknownColumns(layout);
  for (const table of tablesOf(layout, parseSchema(await schemaAt(select)))) {
    const isSchemaHistory = table.name === SCHEMAS_TABLE_NAME;
    if (!isSchemaHistory && !isWanted(table.name)) continue;
    // The first two clock columns are `epoch` and `hlc`. `rowOf` expects them between the key and the values.
    const columns = [...CLOCK_COLUMNS.slice(0, 2), ...table.values.map(({ column }) => quoteName(column))];
    const source = { from: quoteName(table.rowsTable), key: table.key.map(quoteName), columns };
    for await (const page of pages(select, source)) {
      const rows = page.map((values) => rowOf(table, values, layout, unknown));
      // Schema versions are applied one by one, so that the tables and columns which a version hid become hidden in the
      // copy too, and can still be dropped.
      yield* isSchemaHistory ? rows.map((row) => [row]) : [rows];
    }
  }
  // Rows of unknown tables (`_patina_aside`) and deletions are already stored in encoded form.
  const where = `tbl NOT IN (${except.map((name) => `'${name}'`).join()})`;
  for (const [from, state] of [
    ["_patina_aside", "state"],
    ["_patina_tombstones", "NULL"],
  ] as const) {
    for await (const page of pages(select, { from, key: ["tbl", "key"], columns: ["epoch", "hlc", state], where }))
      yield page.map(encodedRowOf).filter(({ table }) => isWanted(table));
  }
}

/**
 * Copies what is needed to encode complete rows into the scratch database `layout`: the definitions of hidden tables
 * and columns, and the values of unknown columns.
 */
async function copyLayout(select: Select, layout: Database): Promise<void> {
  createEngineTables(layout);
  for (const [from, key, column] of [
    ["_patina_hidden", "name", "definition"],
    ["_patina_extras", "key", "state"],
  ] as const) {
    const insert = layout.prepare(`INSERT INTO ${from} VALUES (?, ?, ?)`);
    for await (const page of pages(select, { from, key: ["tbl", key], columns: [column] }))
      for (const row of page) insert.run(row);
  }
}

interface Source {
  readonly from: string;
  readonly key: readonly string[];
  readonly columns: readonly string[];
  readonly where?: string;
}

/** Reads a table page by page, in key order. Each row has the key columns first, followed by `columns`. */
async function* pages(select: Select, { from, key, columns, where = "1" }: Source): AsyncGenerator<SqlValue[][]> {
  // The key of the last row read. It is empty before the first page, and undefined after a page that was not full.
  let lastKey: SqlValue[] | undefined = [];
  while (lastKey !== undefined) {
    const range = lastKey.length === 0 ? "1" : `(${key.join()}) > (${key.map(() => "?").join()})`;
    const fromClause = `${from} WHERE ${where} AND ${range} ORDER BY ${key.join()} LIMIT ${ROWS_PER_QUERY}`;
    const rows = await select([...key, ...columns], fromClause, lastKey);
    yield rows;
    lastKey = rows[ROWS_PER_QUERY - 1]?.slice(0, key.length);
  }
}

function rowOf(table: Table, values: readonly SqlValue[], layout: Database, unknown: UnknownColumns): RowChange {
  const key = encodeKey(values.slice(0, table.key.length));
  const [epoch, hlc, ...columnValues] = values.slice(table.key.length);
  const state = encodeState(table, columnValues, unknown.read(layout, table.name, key));
  return { table: table.name, key, epoch: Number(epoch), hlc: hlc as Hlc, state };
}

function encodedRowOf([table, key, epoch, hlc, state]: readonly SqlValue[]): RowChange {
  const stamp = { epoch: Number(epoch), hlc: hlc as Hlc };
  return { table: String(table), key: key as Uint8Array, ...stamp, state: (state as Uint8Array | null) ?? undefined };
}

function splitIntoChanges(page: readonly RowChange[]): RowChange[][] {
  const changes: RowChange[][] = [];
  // Starting at Infinity makes the first row open a change.
  let bytes = Infinity;
  for (const row of page) {
    if (bytes >= CHANGE_BYTES) {
      changes.push([]);
      bytes = 0;
    }
    changes.at(-1)?.push(row);
    bytes += row.table.length + row.key.length + (row.state?.length ?? 0);
  }
  return changes;
}

function applyRows(
  database: ReplicatedDatabase,
  id: { origin: string; version: number },
  rows: readonly RowChange[],
): void {
  const hlc = rows.reduce((latest, row) => (row.hlc > latest ? row.hlc : latest), 0n);
  const [refused] = database.apply([{ ...id, hlc, body: encodeBody(rows, hlc) }]).quarantined;
  if (refused === undefined) return;
  throw new AppError("schema-invalid", `the latest schema refuses rows of ${rows[0]?.table ?? ""}: ${refused.reason}`, {
    hint: "Nothing was changed. Correct those rows, or apply a schema that allows them.",
  });
}
