/**
 * Converts each object of a JSON import to a row with the table's column names. For example, `{"memoryMb": 64}` becomes
 * `{"memory_mb": 64}`. The output of kubectl, Docker or Podman is recognised and flattened first. Finally, each
 * `--map COLUMN=FIELD` overrides its column. The agent, not this file, checks the values against the columns' types.
 */
import { stringifyExactly } from "@patina/api";
import type { TextPosition } from "@patina/base";
import { type ColumnNames, type ImportColumn, namedTwice } from "./column-names.ts";
import { RECORD_BYTES_MAX } from "./csv-records.ts";
import { type Fields, toolObject, valueAt } from "./known-tools.ts";
import { parseObject } from "./parse-object.ts";
import { type ReadOptions, tooLarge } from "./source.ts";

export class ObjectRows {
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

  noteUnusedMappings(): void {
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
