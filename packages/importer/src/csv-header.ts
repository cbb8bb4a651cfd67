/**
 * Matches the header of an imported CSV file with the table's columns. One field can fill several columns. For example,
 * with the header `app,state` and `--map id=app`, the first field fills both `app` and `id`. A mistake in the header
 * aborts the import, except that `ignoreUnknown` skips fields with unknown names.
 */
import { AppError } from "@patina/base";
import { type ColumnNames, type ImportColumn, namedTwice, plainName } from "./column-names.ts";
import type { CsvRecord } from "./csv-records.ts";
import { errorAtOffset } from "./csv-table.ts";
import { ENCODING_HINT, type ReadOptions } from "./source.ts";

/** Decoding replaces invalid bytes by this character. Importing it would lose data unnoticed. */
export const REPLACEMENT_CHARACTER = "\uFFFD";

/**
 * Returns the columns for each field of the header. Throws if a name is repeated, is needed but missing, or is unknown
 * and not ignored. `names` has the table's columns, and `names.mapped` gives the field that `--map` assigns to each.
 */
export function matchHeader(header: CsvRecord, names: ColumnNames, { ignoreUnknown }: ReadOptions): ImportColumn[][] {
  const filledColumns = new Set<ImportColumn>();
  const targets = header.fields.map(({ text, offset }) => {
    const columns = columnsFor(text, names);
    // A field may fill no column if it has no name, or if `--map` fills its column from another field.
    const isUnknown = columns.length === 0 && text.trim() !== "" && names.find(text) === undefined;
    if (isUnknown && text.includes(REPLACEMENT_CHARACTER)) throw errorAtOffset(header, offset, notUtf8("the header"));
    if (isUnknown && ignoreUnknown !== true) throw errorAtOffset(header, offset, names.unknown(text, "bad-request"));
    if (columns.some((column) => filledColumns.has(column))) throw errorAtOffset(header, offset, namedTwice(text));
    for (const column of columns) filledColumns.add(column);
    return columns;
  });
  const missingColumn = names.columns.find(
    (column) => (column.isKey || names.mapped.has(column)) && !filledColumns.has(column),
  );
  if (missingColumn === undefined) return targets;
  const hint = `Add it to the header, or name the field that holds it: --map ${missingColumn.name}=FIELD.`;
  throw errorAtOffset(
    header,
    0,
    new AppError("bad-request", `the header has no ${names.mapped.get(missingColumn) ?? missingColumn.name}`, { hint }),
  );
}

/**
 * Returns the columns that a field fills: those that `--map` assigns to it, and the column of the same name, unless
 * `--map` fills that one.
 */
export function columnsFor(name: string, names: ColumnNames): ImportColumn[] {
  const mapped = [...names.mapped].flatMap(([column, field]) => (plainName(field) === plainName(name) ? [column] : []));
  const columnOfSameName = names.find(name);
  return columnOfSameName === undefined || names.mapped.has(columnOfSameName) ? mapped : [columnOfSameName, ...mapped];
}

export function notUtf8(field: string): AppError {
  return new AppError("bad-request", `${field}: the text is not UTF-8, or lost characters before it came here`, {
    hint: ENCODING_HINT,
    details: { field },
  });
}
