/**
 * Splits a streamed JSON document into its objects for an import, keeping only one object in memory at a time. It
 * accepts an array of objects, a sequence of objects, or an array inside a wrapper object, such as the `items` of
 * `kubectl get -o json`. It only tracks brackets and quotes, and leaves the parsing to the caller. Each object keeps
 * its original text, so that numbers stay exact and rejected rows can be saved as they were.
 *
 * The scanner is always between objects, in an object, or in a string. It reads `{"items": [{"id": 1}], "n": 1}` so:
 *
 * 1. `{` begins an object, which is assumed to be a row.
 * 2. `"items": [` shows that the object is a wrapper. The scanner is now between objects again, in the array of rows.
 * 3. `{"id": 1}` is a row, and is complete when its brackets balance.
 * 4. `]` closes the array. The rest of the wrapper is scanned like a new object, and then discarded.
 */
import { AppError, type TextPosition } from "@patina/base";
import { JSON_HINT } from "@patina/system";
import { LINE_BYTES_MAX } from "./csv-records.ts";
import { errorAtPosition } from "./source.ts";

export interface JsonObject {
  readonly bytes: Buffer;
  readonly place: TextPosition;
}

/**
 * Decides whether the array under `name` in a top-level object holds the rows. `before` are the object's property names
 * so far, including `name`.
 */
export type IsRowList = (name: string, before: readonly string[]) => boolean;

/**
 * Yields the objects in batches. If the structure is broken, it yields the earlier objects and throws `bad-request`.
 */
export async function* jsonObjects(
  chunks: AsyncIterable<Uint8Array>,
  isRowList: IsRowList,
): AsyncGenerator<readonly JsonObject[], void, void> {
  const splitter = new ObjectSplitter(isRowList);
  for await (const chunk of chunks) {
    try {
      splitter.read(chunk);
    } finally {
      // If `read` threw, the caller first gets the objects before the error, and then the error.
      yield splitter.objects.splice(0);
    }
  }
  splitter.end();
}

class ObjectSplitter {
  readonly objects: JsonObject[] = [];
  readonly #isRowList: IsRowList;
  /** The input from the start of the current object. It is decoded as Latin-1, so that each character is one byte. */
  #text = "";
  #line = 1;
  #column = 0;
  /** The offset in `#text` at which the current object starts. */
  #objectStart = 0;
  /** The line and the column at which the current object starts. */
  #objectPosition: TextPosition = { line: 1, column: 1 };
  /** The number of open brackets in the current object, or 0 between objects. */
  #depth = 0;
  /** Whether the scanner is outside a string, inside one, or directly after a backslash in one. */
  #stringState: "outside" | "string" | "escape" = "outside";
  /** Where the latest string began, counted from the object's start. */
  #stringAt = 0;
  /** The property names seen so far in the current top-level object. */
  #propertyNames: string[] = [];
  /** Whether the scanner is inside the array of rows. */
  #isInRowList = false;
  /** Set if the top-level object is not a row, but a wrapper around the array of rows. */
  #isInWrapper = false;

  constructor(isRowList: IsRowList) {
    this.#isRowList = isRowList;
  }

  read(chunk: Uint8Array): void {
    const unfinishedObject = this.#depth === 0 ? "" : this.#text.slice(this.#objectStart);
    if (unfinishedObject.length > LINE_BYTES_MAX)
      throw broken(this.#objectPosition, `the object has more than ${LINE_BYTES_MAX} bytes`, PICK_HINT);
    this.#text = unfinishedObject + Buffer.from(chunk).toString("latin1");
    this.#objectStart = 0;
    for (let at = unfinishedObject.length; at < this.#text.length; at++) {
      const character = this.#text.charAt(at);
      if (character < "\x80" || character >= "\xc0") this.#column++; // UTF-8 continuation bytes do not count.
      if (this.#stringState !== "outside") this.#inString(character);
      else if (character === "\n") {
        this.#line++;
        this.#column = 0;
      } else if (this.#depth > 0) this.#inObject(character, at);
      else this.#betweenObjects(character, at);
    }
  }

  end(): void {
    const hint = "Export the file again, or add the missing bracket.";
    if (this.#depth > 0) throw broken(this.#objectPosition, "the file ends inside this object", hint);
    if (this.#isInRowList) throw broken(this.#here, "the file ends inside its list", hint);
  }

  get #here(): TextPosition {
    return { line: this.#line, column: Math.max(1, this.#column) };
  }

  #inString(character: string): void {
    if (character === "\n") throw broken(this.#here, "a quote is not closed", JSON_HINT);
    if (this.#stringState === "escape") this.#stringState = "string";
    else if (character === "\\") this.#stringState = "escape";
    else if (character === '"') this.#stringState = "outside";
  }

  #inObject(character: string, at: number): void {
    // Only the properties of a top-level object can hold the array of rows.
    const isInTopLevelObject = this.#depth === 1 && !this.#isInRowList;
    if (character === '"') {
      this.#stringState = "string";
      this.#stringAt = at - this.#objectStart;
    } else if (character === ":" && isInTopLevelObject) {
      this.#recordPropertyName(at);
    } else if (character === "[" && isInTopLevelObject && this.#isLastPropertyRowList()) {
      // The object has turned out to be a wrapper, so its array is read as if it were at the top level.
      this.#isInRowList = true;
      this.#isInWrapper = true;
      this.#depth = 0;
    } else if (character === "{" || character === "[") {
      this.#depth++;
    } else if (character === "}" || character === "]") {
      this.#depth--;
      if (this.#depth !== 0) return;
      // The object is complete. It is a row, unless this is the end of the wrapper.
      if (isInTopLevelObject && this.#isInWrapper) this.#isInWrapper = false;
      else this.objects.push({ bytes: this.#bytes(this.#objectStart, at + 1), place: this.#objectPosition });
    }
  }

  #recordPropertyName(colonAt: number): void {
    const quotedName = this.#bytes(this.#objectStart + this.#stringAt, colonAt).toString();
    this.#propertyNames.push(quotedName.trim().slice(1, -1));
  }

  #isLastPropertyRowList(): boolean {
    return this.#isRowList(this.#propertyNames.at(-1) ?? "", this.#propertyNames);
  }

  #betweenObjects(character: string, at: number): void {
    // U+001A is the Ctrl-Z with which old Windows programs end a file.
    if (" \t\r,\u001a".includes(character)) return;
    if (character === "{") {
      this.#beginObject(at);
    } else if (character === "[" && !this.#isInRowList) {
      this.#isInRowList = true;
    } else if (character === "]" && this.#isInRowList) {
      this.#isInRowList = false;
      if (this.#isInWrapper) this.#beginObject(at); // The wrapper's `{` is still open, so scan on to its `}`.
    } else {
      throw broken(
        this.#here,
        "a JSON object must begin here",
        `Each row is an object, and JSON has no comments. ${PICK_HINT}`,
      );
    }
  }

  #beginObject(at: number): void {
    this.#objectStart = at;
    this.#objectPosition = this.#here;
    this.#depth = 1;
    this.#propertyNames = [];
  }

  #bytes(start: number, end: number): Buffer {
    return Buffer.from(this.#text.slice(start, end), "latin1");
  }
}

const PICK_HINT = "`jq -c '.NAME[]'` picks the rows out of a document of another shape.";

function broken(place: TextPosition, what: string, hint: string): AppError {
  return errorAtPosition(place, new AppError("bad-request", what, { hint }));
}
