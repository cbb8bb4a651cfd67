/**
 * Converts the records of an imported CSV file to JSON rows for a table. It matches the header's names with the table's
 * columns, and converts each field to its column's type. A mistake in the header aborts the import. An invalid record
 * is passed on with its error and position, so that the caller can stop or skip it.
 */
import { AppError, quoted } from "@patina/base";
import type { TextStream } from "@patina/system";
import type { ColumnNames, ImportColumn } from "./column-names.ts";
import { columnsFor, matchHeader, notUtf8, REPLACEMENT_CHARACTER } from "./csv-header.ts";
import type { CsvField, CsvRecord } from "./csv-records.ts";
import { assertReadable, errorAtOffset, csvTable, isBlank } from "./csv-table.ts";
import { type CsvStyle, csvValue } from "./csv-value.ts";
import { convertOrRecordProblem, type ReadOptions, type SourceLine } from "./source.ts";
import { Totals } from "./totals.ts";

/** What the header says about the records below it. */
interface Layout {
  readonly header: CsvRecord;
  /** For each field, the columns that it fills. */
  readonly columnsByField: readonly (readonly ImportColumn[])[];
  readonly style: CsvStyle & ReadOptions;
  /** The name of the primary key's column, or undefined if the key has several columns. */
  readonly key: string | undefined;
  readonly totals: Totals;
}

export async function* csvRows(
  text: TextStream,
  names: ColumnNames,
  options: ReadOptions,
): AsyncGenerator<readonly SourceLine[], void, void> {
  const { header, delimiter, titleLines, rows } = csvTable(text, (name) => columnsFor(name, names).length > 0);
  const key = names.table.key.length === 1 ? names.table.key[0] : undefined;
  const layout = {
    header,
    columnsByField: matchHeader(header, names, options),
    style: { ...options, delimiter },
    key,
    totals: new Totals(),
  };
  options.onHeader(header.bytes);
  if (titleLines.length > 0) options.onNote(`line ${header.line} names the columns; the text above it is left out`);
  // Normally an empty field is NULL, and `""` is empty text. But a fully quoted header suggests an exporter that quotes
  // everything, even NULL. Warn about the first `""`, unless `--null ''` has already settled its meaning.
  let shouldWarnOfEmptyText = header.fields.every(({ isQuoted }) => isQuoted) && options.null?.includes("") !== true;
  for await (const records of rows) {
    const ambiguousRecord = shouldWarnOfEmptyText
      ? records.find((record) => hasAmbiguousEmptyField(record, layout))
      : undefined;
    if (ambiguousRecord !== undefined) {
      options.onNote(
        `line ${ambiguousRecord.line}: "" is read as empty text; if it stands for no value, add --null ''`,
      );
      shouldWarnOfEmptyText = false;
    }
    yield records.map((record) =>
      convertOrRecordProblem({ number: record.line, source: record.bytes }, () => rowOf(record, layout)),
    );
  }
}

/** Whether a record has a `""` that may mean NULL. An exporter that quotes every field writes both in the same way. */
function hasAmbiguousEmptyField({ fields }: CsvRecord, { columnsByField }: Layout): boolean {
  const acceptsNullAndEmptyText = ({ kind, isNullable }: ImportColumn): boolean => kind === "text" && isNullable;
  return (
    fields.every(({ isQuoted }) => isQuoted) &&
    fields.some(({ text }, i) => text === "" && columnsByField[i]?.some(acceptsNullAndEmptyText) === true)
  );
}

function rowOf(record: CsvRecord, layout: Layout): Uint8Array {
  const { header, columnsByField, style } = layout;
  assertReadable(record, header);
  const values: [string, unknown][] = [];
  record.fields.forEach((field, i) => {
    try {
      const isValueWithoutName = header.fields[i]?.text.trim() === "" && !isBlank(field);
      if (isValueWithoutName && style.ignoreUnknown !== true) {
        throw new AppError("bad-request", `${quoted(field.text)} is in a column without a name`, {
          hint: "Name the column in the header, or leave it out with --ignore-unknown.",
        });
      }
      for (const column of columnsByField[i] ?? []) values.push([column.name, valueOf(column, field, layout)]);
    } catch (thrown) {
      throw errorAtOffset(record, field.offset, thrown);
    }
  });
  layout.totals.addOrThrowIfTotalsRow(
    record,
    values.map(([, value]) => value),
  );
  return Buffer.from(JSON.stringify(Object.fromEntries(values)));
}

function valueOf(column: ImportColumn, field: CsvField, { key, style }: Layout): unknown {
  // Decoding has put this character in place of invalid bytes.
  if (field.text.includes(REPLACEMENT_CHARACTER)) throw notUtf8(column.name);
  if (column.name === key && field.text === "" && !field.isQuoted) {
    throw new AppError("bad-request", `the key ${key} is empty`, {
      hint: "Fill it in: all rows without a key would replace each other.",
      details: { field: key },
    });
  }
  return csvValue(column, field, style);
}
