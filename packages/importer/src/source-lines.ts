/** Reads the rows of a file in any format as JSON lines, no faster than they are consumed. */
import { AppError } from "@patina/base";
import type { TableSchema } from "@patina/database";
import { openText } from "@patina/system";
import { ColumnNames } from "./column-names.js";
import { csvRows } from "./csv-rows.js";
import { jsonRows } from "./json-rows.js";
import type { ReadOptions, SourceLine } from "./source.js";

/** Throws `bad-request` if the file has no rows of this table. A problem of a single row comes with that row. */
export async function* sourceLines(
  input: AsyncIterable<Uint8Array>,
  table: TableSchema,
  options: ReadOptions,
): AsyncGenerator<readonly SourceLine[], void, void> {
  const names = new ColumnNames(table, options.map);
  const text = await openText(input, options.encoding);
  const first = /\S/.exec(text.start.toString())?.[0];
  if (first === undefined && text.isWhole) {
    if (options.allowEmpty === true) return;
    throw new AppError("bad-request", "the file is empty", { hint: "Did its export fail? If not, add --allow-empty." });
  }
  const isCsv = options.format === undefined ? first !== "{" && first !== "[" : options.format === "csv";
  yield* (isCsv ? csvRows : jsonRows)(text, names, options);
}
