/** How one kind of the engine's own records is declared. Several kinds share a table, since every release has to replicate them. */
import { assert } from "@patina/base";

/** What a restore or a rollback does with a record. */
export type Fate =
  /** It goes back in time with the data. */
  | "as-checkpointed"
  /** The same, but a copy for another store loses it. */
  | "in-same-store"
  /** It stays only for a node that runs during the restore. */
  | "if-running"
  | "deleted"
  /** It stays as the latest copy of the present generation has it. */
  | "present"
  /** It stays if any copy has it, since a revoked host may be among them. */
  | "in-any-copy";

/** The text of the one column that holds a record's details. Any member can write these rows, so `decode` never throws. */
export interface Details<T> {
  encode(details: T): string;
  decode(text: string): T | undefined;
}

export interface RecordKind<T = unknown> {
  readonly table: string;
  readonly key: KeyForm;
  /** Undefined if the table's columns have the values as they are. */
  readonly details?: Details<T>;
  readonly lifetime: string;
  readonly restore: Fate;
}

/** The form of a key column, such as `<node>/gone`. A part in brackets has no separator, unless its name ends with dots. */
export class KeyForm {
  readonly column: string;
  /** An SQL condition for the rows of this form. It uses the key's index if the form begins with a fixed text. */
  readonly sql: string;
  readonly #fixed: readonly string[];
  readonly #pattern: RegExp;

  constructor(column: string, form: string, separator: "/" | ":" = "/") {
    const parts = form.match(/<[^>]+>/g) ?? [];
    const isOpen = (part: string | undefined): boolean => part?.endsWith("...>") === true;
    this.column = column;
    this.#fixed = form.split(/<[^>]+>/);
    const groups = parts.map((part) => (isOpen(part) ? "(.*)" : `([^${separator}]*)`));
    this.#pattern = new RegExp(`^${this.#joined(groups)}$`, "s");
    const glob = this.#joined(parts.map(() => "*"));
    const further = parts.length === 0 || parts.some(isOpen) ? "" : ` AND ${column} NOT GLOB '${glob}${separator}*'`;
    this.sql = `${column} GLOB '${glob}'${further}`;
  }

  of(...parts: readonly string[]): string {
    assert(parts.length === this.#fixed.length - 1, "a key has all parts of its form");
    return this.#joined(parts);
  }

  /** Undefined for a key of another form. */
  partsIn(key: string): string[] | undefined {
    return this.#pattern.exec(key)?.slice(1);
  }

  /** The bounds, both excluded, of the keys that begin with these parts. */
  boundsOf(...parts: readonly string[]): [after: string, before: string] {
    const start = this.#fixed
      .slice(0, parts.length + 1)
      .map((text, at) => text + (parts[at] ?? ""))
      .join("");
    return [start, start.slice(0, -1) + String.fromCharCode(start.charCodeAt(start.length - 1) + 1)];
  }

  #joined(parts: readonly string[]): string {
    return this.#fixed.map((text, at) => text + (parts[at] ?? "")).join("");
  }
}

export function parsedJson(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return undefined; // One bad row must not keep the others from being read.
  }
}
