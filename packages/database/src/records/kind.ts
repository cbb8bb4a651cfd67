/**
 * The types for declaring a kind of record in Patina's replicated system tables, such as an event or a revocation.
 * Several kinds share one table, because earlier releases must be able to replicate kinds that they do not know. The
 * kinds in a table are told apart by the form of their keys (`KeyTemplate`).
 */
import { assert } from "@patina/base";

/** What a restore or a rollback does with a record. */
export type RestorePolicy =
  /** The record is restored from the checkpoint, like user data. */
  | "as-checkpointed"
  /** Like `as-checkpointed`, but the record is deleted if the data is copied to another object store. */
  | "in-same-store"
  /** The record is kept only if its node is running during the restore. */
  | "if-running"
  | "deleted"
  /** The record keeps its value from just before the restore. A token that any replica has deleted stays deleted. */
  | "present"
  /** The record is kept if any replica has it, because a revoked host's replica may lack the host's own revocation. */
  | "in-any-copy";

/**
 * Converts a record's details to and from the text of one column. Any member can write these rows, so `decode` must
 * never throw on malformed text.
 */
export interface DetailsCodec<T> {
  encode(details: T): string;
  decode(text: string): T | undefined;
}

export interface RecordKind<T = unknown> {
  readonly table: string;
  readonly key: KeyTemplate;
  /** Undefined if the record's values are stored directly in the table's columns. */
  readonly details?: DetailsCodec<T>;
  /** Describes how long the record is kept. This is documentation only. */
  readonly lifetime: string;
  readonly restore: RestorePolicy;
}

/**
 * A template for keys, such as `<node>/gone`, which can build, parse and select them. A placeholder matches any text
 * without the separator. If its name ends in dots, as in `<name...>`, it matches the separator too.
 */
export class KeyTemplate {
  readonly column: string;
  /** An SQL condition for the rows of this form. It uses the key's index if the form begins with a fixed text. */
  readonly sql: string;
  /** The literal texts around the placeholders. For `<node>/gone`, they are "" and "/gone". */
  readonly #fixed: readonly string[];
  readonly #pattern: RegExp;

  constructor(column: string, form: string, separator: "/" | ":" = "/") {
    const placeholders = form.match(/<[^>]+>/g) ?? [];
    const matchesSeparator = (part: string | undefined): boolean => part?.endsWith("...>") === true;
    this.column = column;
    this.#fixed = form.split(/<[^>]+>/);
    const groups = placeholders.map((part) => (matchesSeparator(part) ? "(.*)" : `([^${separator}]*)`));
    this.#pattern = new RegExp(`^${this.#joined(groups)}$`, "s");
    const glob = this.#joined(placeholders.map(() => "*"));
    // GLOB's `*` also matches the separator, so keys with additional parts have to be excluded explicitly.
    const excludeLongerKeys =
      placeholders.length === 0 || placeholders.some(matchesSeparator)
        ? ""
        : ` AND ${column} NOT GLOB '${glob}${separator}*'`;
    this.sql = `${column} GLOB '${glob}'${excludeLongerKeys}`;
  }

  /** Builds a key by filling in the placeholders. */
  of(...parts: readonly string[]): string {
    assert(parts.length === this.#fixed.length - 1, "a key has all parts of its form");
    return this.#joined(parts);
  }

  /** Returns the values of the placeholders in a key, or undefined if the key does not match the template. */
  partsIn(key: string): string[] | undefined {
    return this.#pattern.exec(key)?.slice(1);
  }

  /** Returns the exclusive lower and upper bounds of the keys that begin with these parts. */
  boundsOf(...parts: readonly string[]): [after: string, before: string] {
    const start = this.#fixed
      .slice(0, parts.length + 1)
      .map((text, at) => text + (parts[at] ?? ""))
      .join("");
    // Incrementing the last character gives the first text that sorts after all keys with this prefix.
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
