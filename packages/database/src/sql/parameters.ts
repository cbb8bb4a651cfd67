/**
 * Binds a user's parameter values to a statement by SQLite's own rules, in which every parameter has a number. A client
 * can therefore pass a plain list for `?`, `?1` and `:name` alike. The list has to be converted, because better-sqlite3
 * accepts a list only for plain `?`, and needs an object for the other forms.
 */
import { AppError, type SqlValue, type Statement } from "@patina/base";
import { type Token, tokenize } from "./tokens.ts";

export interface Parameters {
  /** Maps each parameter's number to its name: `x` for `:x`, `3` for `?3`, and undefined for a plain `?`. */
  readonly names: ReadonlyMap<number, string | undefined>;
  /** The highest parameter number, which is the length that a list of values must have. */
  readonly count: number;
  readonly numberOf: ReadonlyMap<Token, number>;
}

export function numberParameters(tokens: readonly Token[]): Parameters {
  const names = new Map<number, string | undefined>();
  const numberOf = new Map<Token, number>();
  const numberByText = new Map<string, number>();
  let count = 0;
  for (const token of tokens) {
    if (token.kind !== "parameter") continue;
    const { text } = token;
    const isNumbered = /^\?[0-9]+$/.test(text);
    if (text !== "?" && !isNumbered && !/^[:@$]./.test(text)) {
      throw new AppError("sql-error", `${text} is not a parameter`, { hint: "Write ?, ?3 or :name." });
    }
    // `?3` states its number, and a repeated name keeps its number. Any other parameter gets the next free one.
    let number: number;
    if (isNumbered) number = Number(text.slice(1));
    else if (text === "?") number = count + 1;
    else number = numberByText.get(text) ?? count + 1;
    if (text !== "?") numberByText.set(text, number);
    // A parameter keeps its first name. In `SELECT :x, ?1`, both refer to parameter 1, which SQLite calls `x`.
    if (names.get(number) === undefined) names.set(number, text === "?" ? undefined : text.slice(1));
    numberOf.set(token, number);
    count = Math.max(count, number);
  }
  return { names, count, numberOf };
}

/** A quick test for parameters other than a plain `?`. It can also match inside a string, which is harmless. */
const MAYBE_NAMED = /\?\d|[:@$]\w/;

/**
 * The parameters in the form that better-sqlite3 takes. A list is by number, as in SQLite: `?2` gets the second value,
 * however often it occurs. Throws `sql-error` if a value is missing or left over.
 */
export function bindable({ sql, params }: Statement): unknown[] {
  if (!isList(params)) return [params];
  if (!MAYBE_NAMED.test(sql)) return [...params];
  const { names, count } = numberParameters(tokenize(sql));
  if (params.length !== count) {
    throw new AppError("sql-error", `the statement has ${count} parameters and ${params.length} values were given`, {
      hint: "Give one value for each, in order.",
    });
  }
  const plain: SqlValue[] = [];
  const named: Record<string, SqlValue> = {};
  params.forEach((value, i) => {
    const name = names.get(i + 1);
    if (name === undefined) plain.push(value); // A number that the statement skips still has a place in the list.
    else if (Object.hasOwn(named, name)) throw namedTwice(name);
    else named[name] = value;
  });
  return Object.keys(named).length === 0 ? plain : [...plain, named];
}

/** Returns the parameters with other values. `key` is a parameter's number or, if they are given by name, its name. */
export function mapParameters(
  params: Statement["params"],
  valueOf: (value: SqlValue, key: number | string) => SqlValue,
): Statement["params"] {
  if (isList(params)) return params.map((value, at) => valueOf(value, at + 1));
  return Object.fromEntries(Object.entries(params).map(([name, value]) => [name, valueOf(value, name)]));
}

/** `:x` and `@x` are two parameters, but better-sqlite3 calls both x. */
function namedTwice(name: string): AppError {
  return new AppError("sql-error", `two parameters are called ${name}`, { hint: "Give each its own name." });
}

function isList(params: Statement["params"]): params is readonly SqlValue[] {
  return Array.isArray(params);
}
