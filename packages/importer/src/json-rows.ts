/**
 * Converts imported JSON to rows for a table. The first line shows which of two forms the input has:
 *
 * - NDJSON has one object per line. It is read line by line, so one malformed line does not affect the others.
 * - A document is an array, a series of multi-line objects, or a wrapper such as `{"items": [...]}`. It is split into
 *   objects at its brackets.
 *
 * An object that cannot be converted is yielded with its error, so that the caller can stop or skip it.
 */
import { linesOf } from "@patina/api";
import type { AppError } from "@patina/base";
import type { TextStream } from "@patina/system";
import type { ColumnNames } from "./column-names.ts";
import { LINE_BYTES_MAX } from "./csv-records.ts";
import { type IsRowList, jsonObjects } from "./json-objects.ts";
import { ObjectRows } from "./object-rows.ts";
import { errorAtPosition, convertOrRecordProblem, type ReadOptions, type SourceLine } from "./source.ts";

/** Property names under which a wrapper object commonly lists its rows. The table's own name is accepted too. */
const ROW_LISTS = ["items", "rows", "data", "records", "results"];
const LINE_FEED = 0x0a;
const CARRIAGE_RETURN = 0x0d;
const SPACE = 0x20;

export async function* jsonRows(
  text: TextStream,
  names: ColumnNames,
  options: ReadOptions,
): AsyncGenerator<readonly SourceLine[], void, void> {
  const objects = new ObjectRows(names, options);
  // `text.start` is a preview of the input's first bytes. If it has no LF, the lines may end in a bare CR.
  const chunks = text.start.includes(LINE_FEED) ? text.chunks : withLineFeeds(text);
  const isRowList: IsRowList = (name, earlierNames) => holdsRows(name, earlierNames, names);
  if (options.format === "json" || looksLikeDocument(text, isRowList)) {
    let number = 0;
    for await (const page of jsonObjects(chunks, isRowList)) {
      yield page.map(({ bytes, place }) => {
        // Put the object's text on one line, so that it can be saved as NDJSON if it is rejected.
        const source = bytes.map((byte) => (byte === LINE_FEED || byte === CARRIAGE_RETURN ? SPACE : byte));
        return convertOrRecordProblem({ number: ++number, place, source }, () => objects.rowOf(bytes, place));
      });
    }
  } else {
    for await (const page of linesOf(chunks, LINE_BYTES_MAX, refuseLine)) {
      yield page.map(({ number, bytes }) =>
        convertOrRecordProblem({ number, source: bytes }, () => objects.rowOf(bytes, { line: number, column: 1 })),
      );
    }
  }
  objects.noteUnusedMappings();
}

/**
 * Tells the wrapper `{"items": […]}` from a row that happens to have an array, such as `{"id": 1, "items": […]}`. The
 * object is a row if the table has a column with the array's name, or if a key column comes before the array.
 */
function holdsRows(arrayName: string, earlierNames: readonly string[], columns: ColumnNames): boolean {
  if (![...ROW_LISTS, columns.table.name].includes(arrayName)) return false;
  if (columns.find(arrayName) !== undefined) return false;
  const followsKeyColumn = earlierNames.some((it) => columns.find(it)?.isKey === true);
  return !followsKeyColumn;
}

function looksLikeDocument({ start }: TextStream, isRowList: IsRowList): boolean {
  const firstLine = /\S.*/.exec(start.toString())?.[0] ?? "";
  const startsArrayOrMultilineObject = /^(\[|\{\s*$)/.test(firstLine);
  // Find the name of the first array, such as `items` in `{"kind": "List", "items": [`. One more `{` may precede it.
  const firstArrayName = /^\{[^[{]*?(?:\{[^[{]*?)?"(\w+)"\s*:\s*\[/.exec(firstLine.slice(0, 1000))?.[1] ?? "";
  return startsArrayOrMultilineObject || isRowList(firstArrayName, []);
}

function refuseLine(error: AppError): never {
  throw errorAtPosition({ line: Number(error.details["line"]) }, error);
}

/** Converts CR line endings to LF. This is safe because a JSON string cannot contain a raw carriage return. */
async function* withLineFeeds({ start, chunks }: TextStream): AsyncIterable<Uint8Array> {
  if (!start.includes(CARRIAGE_RETURN)) return yield* chunks;
  for await (const chunk of chunks) yield chunk.map((byte) => (byte === CARRIAGE_RETURN ? LINE_FEED : byte));
}
