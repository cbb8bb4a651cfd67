/**
 * Assembles an `Extractor`, which rebuilds past transactions from the current rows, for a database file that is open
 * read-only. Incremental checkpoints and the saving of rows before a restore both use it.
 */
import { type Database } from "@patina/sqlite";
import { Quarantine } from "../log/quarantine.ts";
import { SupersededRows } from "../log/superseded-rows.ts";
import { GenerationFence } from "../log/generation-fence.ts";
import { Extractor } from "../log/extract.ts";
import { LogReader } from "../log/log-reader.ts";
import { type Origins } from "../log/origins.ts";
import { UnknownRows } from "../rows/unknown-rows.ts";
import { UnknownColumns } from "../rows/unknown-columns.ts";
import { OwnershipMarks } from "../rows/ownership-marks.ts";
import { createTableAccessors } from "../rows/rows.ts";
import { DroppedNames } from "../rows/dropped-names.ts";
import { tablesOf } from "../tables/hidden.ts";
import { parseSchema } from "../tables/schema.ts";
import { readDrops } from "../tables/schema-history.ts";
import { readMeta, type Table } from "../tables/layout.ts";
import { defaultDatabaseLimits } from "../sqlite/limits.ts";

/** Pass this to `Extractor.extract`: only a running agent caches the original bytes of changes. */
export const NO_CACHED_CHANGES = (): undefined => undefined;

/** An extractor for a read-only connection, and the tables by name. */
export function extractorOf(
  db: Database,
  origins: Origins,
): { readonly extractor: Extractor; readonly tables: ReadonlyMap<string, Table> } {
  // Rows are read from their tables, and from the side tables for "unknown" data, for which the schema has no place.
  const unknownData = { columns: new UnknownColumns(db), rows: new UnknownRows(db) };
  const tables = tablesOf(db, parseSchema(readMeta(db, "schema") ?? ""));
  const rows = createTableAccessors(db, tables, unknownData);
  const { rows: unknownRows } = unknownData;
  const reader = new LogReader(db, rows, unknownRows, new OwnershipMarks(db));

  // Changes that could not be applied are kept in quarantine. They are extracted too, but without the rows that later
  // writes have superseded.
  const dropped = new DroppedNames(readDrops(db));
  const supersededRows = new SupersededRows({
    db,
    rows,
    unknownRows,
    dropped,
    origins,
    rowsMax: defaultDatabaseLimits.transactionRowsMax,
  });

  // The fence knows which writes a restore has reverted.
  const fence = new GenerationFence(db, origins);
  const extractor = new Extractor(reader, origins, new Quarantine(db, origins), fence, supersededRows);
  return { extractor, tables: new Map(tables.map((table) => [table.name, table])) };
}
