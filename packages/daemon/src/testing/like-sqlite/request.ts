/** One statement with its parameters, in the forms that the two sides of the comparison take. */
import type { SqlValue, Statement } from "@patina/base";

/** Whose rules apply: those of Patina's own API, which checks types, or those of Corrosion's port. */
export type Dialect = "api" | "corrosion";

/** The refusals that the manual lists among the differences from SQLite, and how their errors read. */
export const REFUSALS = {
  "row id": /no (such column:|column named) \S*(rowid|oid).*primary key/i,
  RETURNING: /RETURNING|Execute returned results/,
  "OR ROLLBACK": /OR ROLLBACK/,
  "INDEXED BY": /INDEXED BY/,
  total_changes: /total_changes/,
  "reserved name": /reserved/,
  schema: /(reads?|describes?) the schema|sqlite_master belongs/,
  "generated key": /could generate the same number/,
  type: /^\w+ is .*, (not a|neither|whose|which)/,
  real: /CAST\(\? AS REAL\)/,
  list: /is a list that stands for bytes/,
  "colliding names": /two parameters are called/,
  owner: /worker \S+'s/,
} as const satisfies Record<string, RegExp>;

export type Refusal = keyof typeof REFUSALS;

export interface Request extends Statement {
  /** The parameters as a client writes them. JavaScript's values could not tell 2.0 from 2. */
  readonly json: string;
  /** The arguments with which better-sqlite3 runs it. */
  readonly bound: readonly unknown[];
  /** The refusals that apply. A statement with a `must` fails the comparison if Patina accepts it. */
  readonly refusals: ReadonlyMap<Refusal, "may" | "must">;
  /** Whether the order of the result's rows is certain. */
  readonly isOrdered: boolean;
  /** The rules from which it was built. */
  readonly rules: ReadonlySet<string>;
}

/** The value that a listener passes to the libraries for a JSON parameter. */
export function sentValue(json: string): SqlValue {
  if (/^\d+$/.test(json)) return BigInt(json);
  const value = JSON.parse(json) as string | number | boolean | null | number[];
  if (Array.isArray(value)) return Buffer.from(value);
  return typeof value === "boolean" ? BigInt(value) : value;
}

/** How a statement names its parameters, and whether their values are sent as a list or by name. */
export const PARAMETER_STYLES = ["?", "?", "?1", ":", "@", "$", ":list"] as const;

/** Collects a statement's parameters while its text is written from left to right. */
export class ParameterList {
  #style: (typeof PARAMETER_STYLES)[number];
  readonly #all: { readonly text: string; readonly json: string; readonly value: SqlValue }[] = [];

  constructor(style: (typeof PARAMETER_STYLES)[number]) {
    this.#style = style;
  }

  /** Returns the parameter's text in the statement. `value` is what plain SQLite gets. */
  add(json: string, value: SqlValue, text = this.#nextText()): string {
    this.#all.push({ text, json, value });
    return text;
  }

  /** Returns an expression with two parameters whose names differ only in their prefix. */
  addColliding(): string {
    this.#style = ":";
    return `${this.add("1", 1n, ":a")} - ${this.add("2", 2n, "@a")}`;
  }

  /** Uses the last parameter once more. A plain `?` cannot be repeated, so it is referred to by its number. */
  again(): string {
    const last = this.#all.pop();
    if (last === undefined) throw new Error("there is no parameter to repeat");
    return this.add(last.json, last.value, last.text === "?" ? `?${this.#all.length + 1}` : last.text);
  }

  forms(): Pick<Request, "params" | "json" | "bound"> {
    const all = this.#all;
    const named = all.filter(({ text }) => text !== "?");
    const byName = Object.fromEntries(named.map(({ text, value }) => [text.slice(1), value]));
    const plain = all.filter(({ text }) => text === "?").map(({ value }) => value);
    const bound = named.length === 0 ? plain : [...plain, byName];
    const list = all.map(({ json }) => sentValue(json));
    if (this.#style.startsWith("?") || this.#style === ":list")
      return { params: list, json: `[${all.map(({ json }) => json).join()}]`, bound };
    const sent = Object.fromEntries(all.map(({ text, json }) => [text.slice(1), sentValue(json)]));
    // Names that collide would become one property, so the libraries get their values as a list.
    const params = Object.keys(sent).length === all.length ? sent : list;
    return { params, json: `{${all.map(({ text, json }) => `"${text}":${json}`).join()}}`, bound };
  }

  #nextText(): string {
    const number = this.#all.length + 1;
    if (this.#style === "?") return "?";
    return this.#style === "?1" ? `?${number}` : `${this.#style.charAt(0)}p${number}`;
  }
}
