/** Turns NDJSON lines and the objects of a JSON document into rows of a table. The agent applies the columns' rules to their values. */
import { isUtf8 } from "node:buffer";
import { linesOf, parseExactly, stringifyExactly } from "@patina/api";
import { AppError, type TextPosition, placeOf } from "@patina/base";
import { JSON_HINT, jsonMistake, type TextStream } from "@patina/system";
import { type ColumnNames, type ImportColumn, namedTwice } from "./column-names.js";
import { LINE_BYTES_MAX, RECORD_BYTES_MAX } from "./csv-records.js";
import { jsonObjects } from "./json-objects.js";
import { type Fields, toolObject, valueAt } from "./known-tools.js";
import { atPlace, converted, ENCODING_HINT, type ReadOptions, type SourceLine, tooLarge } from "./source.js";

/** Names under which programs list their rows, beside the table's own name. */
const ROW_LISTS = ["items", "rows", "data", "records", "results"];
const [LINE_FEED, CARRIAGE_RETURN, SPACE] = [0x0a, 0x0d, 0x20];

export async function* jsonRows(
  text: TextStream,
  names: ColumnNames,
  options: ReadOptions,
): AsyncGenerator<readonly SourceLine[], void, void> {
  const objects = new ObjectRows(names, options);
  const chunks = text.start.includes(LINE_FEED) ? text.chunks : withLineFeeds(text);
  const isRowList = (name: string, before: readonly string[]): boolean =>
    [...ROW_LISTS, names.table.name].includes(name) &&
    names.find(name) === undefined &&
    !before.some((it) => names.find(it)?.isKey === true);
  // Lines are read one by one where possible, so that a broken one takes no other with it.
  const first = /\S.*/.exec(text.start.toString())?.[0] ?? "";
  const wrapper = /^\{[^[{]*?(?:\{[^[{]*?)?"(\w+)"\s*:\s*\[/.exec(first.slice(0, 1000))?.[1] ?? "";
  if (options.format === "json" || /^(\[|\{\s*$)/.test(first) || isRowList(wrapper, [])) {
    let number = 0;
    for await (const page of jsonObjects(chunks, isRowList)) {
      yield page.map(({ bytes, place }) => {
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

/** A carriage return cannot stand inside a JSON string, so each one is a line end. */
async function* withLineFeeds({ start, chunks }: TextStream): AsyncIterable<Uint8Array> {
  if (!start.includes(CARRIAGE_RETURN)) return yield* chunks;
  for await (const chunk of chunks) yield chunk.map((byte) => (byte === CARRIAGE_RETURN ? LINE_FEED : byte));
}

class ObjectRows {
  readonly #names: ColumnNames;
  readonly #options: ReadOptions;
  /** Fields of `--map` that no object has had so far. */
  readonly #unseen: Set<string>;
  #isToolNoted = false;

  constructor(names: ColumnNames, options: ReadOptions) {
    this.#names = names;
    this.#options = options;
    this.#unseen = new Set(names.mapped.values());
  }

  /** Empty for a blank line. */
  rowOf(bytes: Uint8Array, place: TextPosition): Uint8Array {
    const object = parseObject(bytes, place);
    if (object === undefined) return new Uint8Array(0);
    const values = this.#ofTool(object) ?? this.#ofFields(object);
    for (const [column, path] of this.#names.mapped) {
      values.set(column, valueAt(object, path));
      if (values.get(column) !== undefined) this.#unseen.delete(path);
    }
    const row = Buffer.from(
      stringifyExactly(Object.fromEntries([...values].map(([{ name }, value]) => [name, value]))),
    );
    if (row.length > RECORD_BYTES_MAX) throw tooLarge("row-too-large");
    return row;
  }

  end(): void {
    for (const path of this.#unseen) this.#options.onNote(`no object has the field ${path} that --map names`);
  }

  #ofFields(object: Fields): Map<ImportColumn, unknown> {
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

  #isMapped(name: string): boolean {
    return [...this.#names.mapped.values()].some((path) => `${path}.`.startsWith(`${name}.`));
  }

  #ofTool(object: Fields): Map<ImportColumn, unknown> | undefined {
    const known = toolObject(object, this.#names.table.name);
    // A table that was made for these objects takes them as they are.
    const isWhole = (): boolean =>
      Object.keys(object).every((name) => this.#names.find(name) !== undefined) &&
      this.#names.table.key.every((name) => name in object);
    if (known === undefined || isWhole()) return undefined;
    const values = new Map<ImportColumn, unknown>();
    for (const [name, value] of known.fields) {
      const column = this.#names.find(name);
      if (column !== undefined && value !== undefined && value !== null) values.set(column, value);
    }
    if (!this.#isToolNoted) {
      const filled = [...values.keys()].map(({ name }) => name).join(", ");
      this.#options.onNote(
        `objects of ${known.tool} fill ${filled || "no column"}; --map COLUMN=FIELD takes other fields`,
      );
    }
    this.#isToolNoted = true;
    return values;
  }
}

/** Removes the mark that files have at the start of a line after they were joined. */
const utf8 = new TextDecoder();

function parseObject(bytes: Uint8Array, start: TextPosition): Fields | undefined {
  const text = utf8.decode(bytes);
  const refuse = ({ line, column }: TextPosition, what: string, hint: string): AppError => {
    const place = { line: start.line + line - 1, column: line === 1 ? start.column + column - 1 : column };
    return atPlace(place, new AppError("bad-request", what, { hint }));
  };
  if (!isUtf8(bytes)) throw refuse(placeOf(text, text.indexOf("\uFFFD")), "the text is not UTF-8", ENCODING_HINT);
  if (text.trim() === "" || text === "\u001a") return undefined;
  if (!text.trimStart().startsWith("{")) {
    throw refuse(
      placeOf(text, text.search(/\S/)),
      "it is not a JSON object",
      "Write one object a line, or name another --format.",
    );
  }
  // JSON.parse names no place, and keeps only the last value of a name that occurs twice.
  const mistake = jsonMistake(text.trimEnd());
  if (mistake !== undefined) throw refuse(mistake, `it is not JSON: ${mistake.reason}`, JSON_HINT);
  return parseExactly(text.trimEnd()) as Fields;
}
