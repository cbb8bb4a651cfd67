/**
 * Converts imported JSON to rows for a table. The input is either NDJSON, with one object per line, or a JSON document
 * that contains a list of objects. This file matches each object's fields with the table's columns. The values are left
 * unchanged, because the agent checks them against the columns' types.
 */
import { isUtf8 } from "node:buffer";
import { linesOf, parseExactly, stringifyExactly } from "@patina/api";
import { AppError, type TextPosition, textPositionOf } from "@patina/base";
import { JSON_HINT, jsonMistake, type TextStream } from "@patina/system";
import { type ColumnNames, type ImportColumn, namedTwice } from "./column-names.js";
import { LINE_BYTES_MAX, RECORD_BYTES_MAX } from "./csv-records.js";
import { jsonObjects } from "./json-objects.js";
import { type Fields, toolObject, valueAt } from "./known-tools.js";
import { atPlace, converted, ENCODING_HINT, type ReadOptions, type SourceLine, tooLarge } from "./source.js";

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
  const chunks = text.start.includes(LINE_FEED) ? text.chunks : withLineFeeds(text);
  // An array holds the rows if it has one of the usual names, unless the object around it looks like a row itself:
  // either that name is a column, or a key column came earlier.
  const isRowList = (name: string, earlierNames: readonly string[]): boolean =>
    [...ROW_LISTS, names.table.name].includes(name) &&
    names.find(name) === undefined &&
    !earlierNames.some((it) => names.find(it)?.isKey === true);
  // The input is read line by line where possible, so that one malformed line does not affect the others.
  const firstLine = /\S.*/.exec(text.start.toString())?.[0] ?? "";
  // Find the name of the first array on the first line, as in `{"kind": "List", "items": [`.
  const firstArrayName = /^\{[^[{]*?(?:\{[^[{]*?)?"(\w+)"\s*:\s*\[/.exec(firstLine.slice(0, 1000))?.[1] ?? "";
  const startsArrayOrMultilineObject = /^(\[|\{\s*$)/.test(firstLine);
  if (options.format === "json" || startsArrayOrMultilineObject || isRowList(firstArrayName, [])) {
    let number = 0;
    for await (const page of jsonObjects(chunks, isRowList)) {
      yield page.map(({ bytes, place }) => {
        // Put the object's text on one line, so that it can be saved as NDJSON if it is rejected.
        const source = bytes.map((byte) => (byte === LINE_FEED || byte === CARRIAGE_RETURN ? SPACE : byte));
        return converted({ number: ++number, place, source }, () => objects.rowOf(bytes, place));
      });
    }
  } else {
    for await (const page of linesOf(chunks, LINE_BYTES_MAX, refuseLine)) {
      yield page.map(({ number, bytes }) =>
        converted({ number, source: bytes }, () => objects.rowOf(bytes, { line: number, column: 1 })),
      );
    }
  }
  objects.end();
}

function refuseLine(error: AppError): never {
  throw atPlace({ line: Number(error.details["line"]) }, error);
}

/** Converts CR line endings to LF. This is safe because a JSON string cannot contain a raw carriage return. */
async function* withLineFeeds({ start, chunks }: TextStream): AsyncIterable<Uint8Array> {
  if (!start.includes(CARRIAGE_RETURN)) return yield* chunks;
  for await (const chunk of chunks) yield chunk.map((byte) => (byte === CARRIAGE_RETURN ? LINE_FEED : byte));
}

class ObjectRows {
  readonly #names: ColumnNames;
  readonly #options: ReadOptions;
  /** Fields of `--map` that no object has had so far. */
  readonly #unseenMappedFields: Set<string>;
  /** Whether the user has been told which columns a tool's output fills. That note is shown only once. */
  #isToolNoted = false;

  constructor(names: ColumnNames, options: ReadOptions) {
    this.#names = names;
    this.#options = options;
    this.#unseenMappedFields = new Set(names.mapped.values());
  }

  /** Converts one object to a JSON row with the table's column names. Returns no bytes for a blank line. */
  rowOf(bytes: Uint8Array, place: TextPosition): Uint8Array {
    const object = parseObject(bytes, place);
    if (object === undefined) return new Uint8Array(0);
    const values = this.#valuesFromToolOutput(object) ?? this.#valuesFromFields(object);
    for (const [column, path] of this.#names.mapped) {
      values.set(column, valueAt(object, path));
      if (values.get(column) !== undefined) this.#unseenMappedFields.delete(path);
    }
    const row = Buffer.from(
      stringifyExactly(Object.fromEntries([...values].map(([{ name }, value]) => [name, value]))),
    );
    if (row.length > RECORD_BYTES_MAX) throw tooLarge("row-too-large");
    return row;
  }

  end(): void {
    for (const path of this.#unseenMappedFields)
      this.#options.onNote(`no object has the field ${path} that --map names`);
  }

  #valuesFromFields(object: Fields): Map<ImportColumn, unknown> {
    const values = new Map<ImportColumn, unknown>();
    for (const [name, value] of Object.entries(object)) {
      const column = this.#names.find(name);
      if (column !== undefined && values.has(column)) throw namedTwice(name);
      if (column !== undefined) values.set(column, value);
      else if (this.#options.ignoreUnknown !== true && !this.#isMapped(name))
        throw this.#names.unknown(name, "sql-error");
    }
    return values;
  }

  /** Whether `--map` uses this field, either directly or through a path such as `name.child`. */
  #isMapped(name: string): boolean {
    return [...this.#names.mapped.values()].some((path) => `${path}.`.startsWith(`${name}.`));
  }

  /** Extracts the column values from an object that kubectl, Docker or Podman printed. Undefined for other objects. */
  #valuesFromToolOutput(object: Fields): Map<ImportColumn, unknown> | undefined {
    const toolOutput = toolObject(object, this.#names.table.name);
    // If the table has a column for each of the object's fields, the object is imported without flattening.
    const matchesTable = (): boolean =>
      Object.keys(object).every((name) => this.#names.find(name) !== undefined) &&
      this.#names.table.key.every((name) => name in object);
    if (toolOutput === undefined || matchesTable()) return undefined;
    const values = new Map<ImportColumn, unknown>();
    for (const [name, value] of toolOutput.fields) {
      const column = this.#names.find(name);
      if (column !== undefined && value !== undefined && value !== null) values.set(column, value);
    }
    if (!this.#isToolNoted) {
      const filled = [...values.keys()].map(({ name }) => name).join(", ");
      this.#options.onNote(
        `objects of ${toolOutput.tool} fill ${filled || "no column"}; --map COLUMN=FIELD takes other fields`,
      );
    }
    this.#isToolNoted = true;
    return values;
  }
}

/** This decoder strips a byte order mark, which can appear at the start of any line in concatenated files. */
const utf8 = new TextDecoder();

/**
 * Parses an object that begins at the position `start` in the file. Returns undefined for a blank line, or for the
 * Ctrl-Z with which old Windows programs end a file.
 */
function parseObject(bytes: Uint8Array, start: TextPosition): Fields | undefined {
  const text = utf8.decode(bytes);
  const refuse = ({ line, column }: TextPosition, what: string, hint: string): AppError => {
    const place = { line: start.line + line - 1, column: line === 1 ? start.column + column - 1 : column };
    return atPlace(place, new AppError("bad-request", what, { hint }));
  };
  if (!isUtf8(bytes))
    throw refuse(textPositionOf(text, text.indexOf("\uFFFD")), "the text is not UTF-8", ENCODING_HINT);
  if (text.trim() === "" || text === "\u001a") return undefined;
  if (!text.trimStart().startsWith("{")) {
    throw refuse(
      textPositionOf(text, text.search(/\S/)),
      "it is not a JSON object",
      "Write one object per line, or name another --format.",
    );
  }
  // JSON.parse reports no line or column, and silently keeps only the last value of a duplicate name.
  const mistake = jsonMistake(text.trimEnd());
  if (mistake !== undefined) throw refuse(mistake, `it is not JSON: ${mistake.reason}`, JSON_HINT);
  return parseExactly(text.trimEnd()) as Fields;
}
