/**
 * The entry point for reading an import file. It detects whether the input is CSV or JSON, and converts each row to one
 * line of JSON, which `loadTable` sends to an agent. The input is streamed, and is read only as fast as the rows are
 * consumed.
 */
import { AppError } from "@patina/base";
import type { TableSchema } from "@patina/database";
import { openText } from "@patina/system";
import { ColumnNames } from "./column-names.ts";
import { csvRows } from "./csv-rows.ts";
import { jsonRows } from "./json-rows.ts";
import type { ReadOptions, SourceLine } from "./source.ts";

/**
 * Yields the rows in batches. Throws `bad-request` if the file as a whole is empty or does not fit the table. A single
 * invalid row is yielded with its `problem` instead.
 */
export async function* sourceLines(
  input: AsyncIterable<Uint8Array>,
  table: TableSchema,
  options: ReadOptions,
): AsyncGenerator<readonly SourceLine[], void, void> {
  const names = new ColumnNames(table, options.map);
  const text = await openText(input, options.encoding);
  const firstCharacter = /\S/.exec(text.start.toString())?.[0];
  // `text.start` has the first lines of the input, and `isWhole` says that nothing follows them.
  if (firstCharacter === undefined && text.isWhole) {
    if (options.allowEmpty === true) return;
    throw new AppError("bad-request", "the file is empty", { hint: "Did its export fail? If not, add --allow-empty." });
  }
  const isCsv =
    options.format === undefined ? firstCharacter !== "{" && firstCharacter !== "[" : options.format === "csv";
  yield* (isCsv ? csvRows : jsonRows)(text, names, options);
}
