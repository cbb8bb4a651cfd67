/**
 * Parses and validates the CSV file of `patina dev --trace`, which has one row per recorded instance. The header must
 * name each of `COLUMNS` once, in any order, and other columns are ignored. The `_time` and `_request` columns hold a
 * number or nothing. `errorAtOffset` adds the position in the file to an error.
 */
import { createReadStream } from "node:fs";
import { AppError, isDecimal, must, quoted } from "@patina/base";
import { assertReadable, errorAtOffset, csvNumber, csvTable, namedTwice, plainName, Totals } from "@patina/importer";
import { openText } from "@patina/system";

const COLUMNS = [
  "instance_sn",
  "role",
  "app_name",
  "cpu_request",
  "gpu_request",
  "memory_request",
  "creation_time",
  "scheduled_time",
  "deletion_time",
] as const;

export type Row = Record<(typeof COLUMNS)[number], string>;

/** Larger times would never be due, and larger sizes would not fit their columns. */
const NUMBER_MAX = 1e12;

export async function readRows(path: string): Promise<Row[]> {
  const expected = COLUMNS.map(plainName);
  const table = csvTable(await openText(createReadStream(path)), (name) => expected.includes(plainName(name)));
  const positions = columnPositions(table.header);
  const rows: Row[] = [];
  const totals = new Totals();
  for await (const records of table.rows) {
    for (const record of records) {
      assertReadable(record, table.header);
      const cells = COLUMNS.map((name, i) => {
        const { text, offset } = must(record.fields[positions[i] ?? -1], "a field for each name");
        try {
          return [name, validatedCell(name, text.trim(), table.delimiter)];
        } catch (thrown) {
          throw errorAtOffset(record, offset, thrown);
        }
      });
      // This throws if the line is a spreadsheet's row of totals, rather than an instance.
      totals.addOrThrowIfTotalsRow(
        record,
        cells.map(([, cell]) => cell),
      );
      rows.push(Object.fromEntries(cells) as Row);
    }
  }
  return rows;
}

/** Returns the position in the file of each entry of `COLUMNS`. `plainName` makes this ignore case and separators. */
function columnPositions(header: ReturnType<typeof csvTable>["header"]): number[] {
  const names = header.fields.map(({ text }) => plainName(text));
  const occurrences = (column: string): number => names.filter((name) => name === plainName(column)).length;
  const missingColumns = COLUMNS.filter((column) => occurrences(column) === 0);
  if (missingColumns.length > 0) {
    throw new AppError("bad-request", `the file is not a trace: it has no column ${missingColumns.join(", ")}`, {
      hint: `The header names the columns; these are needed: ${COLUMNS.join(", ")}.`,
    });
  }
  const repeatedColumn = COLUMNS.find((column) => occurrences(column) > 1);
  if (repeatedColumn !== undefined) throw errorAtOffset(header, 0, namedTwice(repeatedColumn));
  return COLUMNS.map((column) => names.indexOf(plainName(column)));
}

/** Validates one CSV field, and returns its text. Numbers are normalised so that `Number` can parse them. */
function validatedCell(name: keyof Row, text: string, delimiter: string): string {
  const refuse = (why: string, hint: string): AppError =>
    new AppError("bad-request", `${name} is ${quoted(text)}, ${why}`, { hint });
  if (text.includes("\uFFFD")) throw refuse("which is not UTF-8", "Save the file as UTF-8.");
  if (name === "instance_sn" && text === "") throw refuse("not a name", "Give every instance a name.");
  if (!/_(time|request)$/.test(name) || text === "") return text;
  let unit = "a number";
  if (name.endsWith("_time")) unit = "seconds since the start of the trace";
  else if (name === "memory_request") unit = "a number of GiB";
  const number = normalisedNumber(text, delimiter);
  if (isDecimal(number) && Number(number) >= 0 && Number(number) <= NUMBER_MAX) return number;
  throw refuse(`not ${unit}`, "Write a plain number such as 1234.5, in a file with commas between its fields.");
}

/**
 * Normalises a number. Returns "" if its decimal separator is ambiguous, because `patina dev` has no flag to choose
 * one.
 */
function normalisedNumber(text: string, delimiter: string): string {
  try {
    return csvNumber({ name: "", kind: "real" }, text, { delimiter });
  } catch {
    return "";
  }
}
