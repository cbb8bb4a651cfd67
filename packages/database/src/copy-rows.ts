/**
 * When the global index is rebuilt in a new database, the users' own tables must be carried over from the old one, the
 * _source_. This file reads the source's schema history and user rows, and encodes them as replication would.
 *
 * Data that users cannot see is included. A table or column is _hidden_ if it was removed from the schema, and
 * _unknown_ if the source received data for it although its schema lacks it.
 */
import type { Hlc, SqlValue } from "@patina/base";
import type { Database } from "@patina/sqlite";
import { readPages, schemaAt, type Select } from "./copy-source.ts";
import type { RowChange } from "./rows/body-codec.ts";
import { encodeKey } from "./rows/row-codec.ts";
import { encodeState } from "./rows/state-codec.ts";
import { UnknownColumns } from "./rows/unknown-columns.ts";
import { isReserved } from "./sql/reserved.ts";
import { quoteName } from "./sql/tokens.ts";
import { tablesOf } from "./tables/hidden.ts";
import { createEngineTables, EPOCH_COLUMN, HLC_COLUMN, type Table } from "./tables/layout.ts";
import { parseSchema } from "./tables/schema.ts";
import { SCHEMAS_TABLE_NAME } from "./tables/schema-history.ts";

/**
 * Yields the source's rows, one page at a time, and skips the tables in `except`. The source may be a remote agent, so
 * it is read only through `select`. Some helpers need a local connection instead, so their input is first copied into
 * `scratch`, an empty database.
 */
export async function* readRowsToCopy(
  select: Select,
  except: readonly string[],
  scratch: Database,
): AsyncGenerator<RowChange[]> {
  const isWanted = (table: string): boolean => !isReserved(table) && !except.includes(table);
  await copyHiddenAndUnknownColumns(select, scratch);
  const unknown = new UnknownColumns(scratch);
  for (const table of tablesOf(scratch, parseSchema(await schemaAt(select)))) {
    const isSchemaHistory = table.name === SCHEMAS_TABLE_NAME;
    if (!isSchemaHistory && !isWanted(table.name)) continue;
    // The epoch and the hybrid logical clock (HLC) together are a row's timestamp.
    const columns = [EPOCH_COLUMN, HLC_COLUMN, ...table.values.map(({ column }) => quoteName(column))];
    const source = { from: quoteName(table.rowsTable), key: table.key, columns };
    for await (const page of readPages(select, source)) {
      const rows = page.map((values) => encodeRow(table, values, scratch, unknown));
      // Yield each schema version separately, so that the copy goes through the same migrations as the source. If
      // version 2 removed a column of version 1, the copy then has that hidden column too, and an operator can still
      // drop it.
      yield* isSchemaHistory ? rows.map((row) => [row]) : [rows];
    }
  }
  // The source stores rows of unknown tables (`_patina_aside`) and deletions in encoded form already. Deletions come
  // last, so that a row which is deleted during the copy stays deleted.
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

/** Copies the definitions of hidden tables and columns, and the values of unknown columns, into `scratch`. */
async function copyHiddenAndUnknownColumns(select: Select, scratch: Database): Promise<void> {
  createEngineTables(scratch);
  const hiddenDefinitions = { from: "_patina_hidden", key: ["tbl", "name"], columns: ["definition"] };
  const unknownValues = { from: "_patina_extras", key: ["tbl", "key"], columns: ["state"] };
  for (const source of [hiddenDefinitions, unknownValues]) {
    const insert = scratch.prepare(`INSERT INTO ${source.from} VALUES (?, ?, ?)`);
    for await (const page of readPages(select, source)) {
      for (const row of page) insert.run(row);
    }
  }
}

/** Encodes a row that was selected as its key columns, its timestamp, and then its other columns. */
function encodeRow(table: Table, values: readonly SqlValue[], scratch: Database, unknown: UnknownColumns): RowChange {
  const key = encodeKey(values.slice(0, table.key.length));
  const [epoch, hlc, ...columnValues] = values.slice(table.key.length);
  const state = encodeState(table, columnValues, unknown.read(scratch, table.name, key));
  return { table: table.name, key, epoch: Number(epoch), hlc: hlc as Hlc, state };
}

function wrapEncodedRow([table, key, epoch, hlc, state]: readonly SqlValue[]): RowChange {
  const stamp = { epoch: Number(epoch), hlc: hlc as Hlc };
  return { table: String(table), key: key as Uint8Array, ...stamp, state: (state as Uint8Array | null) ?? undefined };
}
