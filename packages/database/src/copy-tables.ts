/**
 * Copies a cluster's applied schema and user tables into a new database. A rebuild of the global index uses this to
 * preserve the users' own global tables, which no region could publish again.
 *
 * The source's rows are read page by page, encoded, and applied as if a peer had sent them. Rows and deletions keep
 * their timestamps (`epoch` and `hlc`), so copying from several agents gives the same result as replication between
 * them would. Data that users cannot see is copied too: that of hidden tables and columns, which were removed from the
 * schema, and of unknown ones, which the source received although its schema lacks them.
 */
import { AppError, type Hlc, originId, type SqlValue } from "@patina/base";
import { Database } from "@patina/sqlite";
import { PLACEHOLDER_DB_ID } from "./adopt-image.js";
import { encodeBody, type RowChange } from "./rows/body-codec.js";
import { encodeKey } from "./rows/row-codec.js";
import { encodeState } from "./rows/state-codec.js";
import { UnknownColumns } from "./rows/unknown-columns.js";
import { isReserved } from "./sql/reserved.js";
import { quoteName } from "./sql/tokens.js";
import type { ReplicatedDatabase } from "./replicated-database.js";
import { tablesOf } from "./tables/hidden.js";
import { createEngineTables, EPOCH_COLUMN, HLC_COLUMN, type Table } from "./tables/layout.js";
import { parseSchema } from "./tables/schema.js";
import { SCHEMAS_TABLE_NAME } from "./tables/schema-history.js";
import { readPages, schemaAt, type Select } from "./copy-source.js";
import { openImage } from "./image-access.js";

/** The size at which a new change is started. A change can exceed it by one row, and still fit in a transaction. */
const CHANGE_BYTES = 1 << 20;
const ERASED_AT_ONCE = 5000;

export interface TableCopy {
  readonly select: Select;
  /** Tables whose rows are left out. */
  readonly except: readonly string[];
  /** The node id under which the rows are written. It must be new for each copy, and belong to no agent. */
  readonly node: string;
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
    for await (const page of readRowsToCopy(copy, layout))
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
async function* readRowsToCopy({ select, except }: TableCopy, layout: Database): AsyncGenerator<RowChange[]> {
  const isWanted = (table: string): boolean => !isReserved(table) && !except.includes(table);
  await copyLayout(select, layout);
  const unknown = new UnknownColumns(layout);
  for (const table of tablesOf(layout, parseSchema(await schemaAt(select)))) {
    const isSchemaHistory = table.name === SCHEMAS_TABLE_NAME;
    if (!isSchemaHistory && !isWanted(table.name)) continue;
    const columns = [EPOCH_COLUMN, HLC_COLUMN, ...table.values.map(({ column }) => quoteName(column))];
    const source = { from: quoteName(table.rowsTable), key: table.key.map(quoteName), columns };
    for await (const page of readPages(select, source)) {
      const rows = page.map((values) => encodeRow(table, values, layout, unknown));
      // Schema versions are applied one by one, so that the tables and columns which a version hid become hidden in the
      // copy too, and can still be dropped.
      yield* isSchemaHistory ? rows.map((row) => [row]) : [rows];
    }
  }
  // Rows of unknown tables (`_patina_aside`) and deletions are already stored in encoded form.
  const where = `tbl NOT IN (${except.map((name) => `'${name}'`).join()})`;
  const encodedSources = [
    { from: "_patina_aside", columns: ["epoch", "hlc", "state"] },
    { from: "_patina_tombstones", columns: ["epoch", "hlc", "NULL"] }, // A deletion is a row without a state.
  ];
  for (const { from, columns } of encodedSources) {
    for await (const page of readPages(select, { from, key: ["tbl", "key"], columns, where }))
      yield page.map(wrapEncodedRow).filter(({ table }) => isWanted(table));
  }
}

/**
 * Copies what is needed to encode complete rows into the scratch database `layout`: the definitions of hidden tables
 * and columns, and the values of unknown columns.
 */
async function copyLayout(select: Select, layout: Database): Promise<void> {
  createEngineTables(layout);
  const hiddenDefinitions = { from: "_patina_hidden", key: ["tbl", "name"], columns: ["definition"] };
  const unknownValues = { from: "_patina_extras", key: ["tbl", "key"], columns: ["state"] };
  for (const source of [hiddenDefinitions, unknownValues]) {
    const insert = layout.prepare(`INSERT INTO ${source.from} VALUES (?, ?, ?)`);
    for await (const page of readPages(select, source)) {
      for (const row of page) insert.run(row);
    }
  }
}

/** Encodes a row that was selected as its key columns, its timestamp, and then its other columns. */
function encodeRow(table: Table, values: readonly SqlValue[], layout: Database, unknown: UnknownColumns): RowChange {
  const key = encodeKey(values.slice(0, table.key.length));
  const [epoch, hlc, ...columnValues] = values.slice(table.key.length);
  const state = encodeState(table, columnValues, unknown.read(layout, table.name, key));
  return { table: table.name, key, epoch: Number(epoch), hlc: hlc as Hlc, state };
}

function wrapEncodedRow([table, key, epoch, hlc, state]: readonly SqlValue[]): RowChange {
  const stamp = { epoch: Number(epoch), hlc: hlc as Hlc };
  return { table: String(table), key: key as Uint8Array, ...stamp, state: (state as Uint8Array | null) ?? undefined };
}

function splitIntoChanges(page: readonly RowChange[]): RowChange[][] {
  const changes: RowChange[][] = [];
  let bytes = 0;
  for (const row of page) {
    if (changes.length === 0 || bytes >= CHANGE_BYTES) {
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
