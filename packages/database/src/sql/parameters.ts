/**
 * Numbers the parameters of a statement as SQLite does, and converts them for better-sqlite3. Its binding differs: it
 * takes a list for plain `?`, but only an object for `?1` and `:name`.
 */
import { AppError, type SqlValue, type Statement } from "@patina/base";
import { type Token, tokenize } from "./tokens.js";

export interface Parameters {
  /** By number, the name as written, or the number itself for `?3`; undefined for a plain `?`. */
  readonly names: ReadonlyMap<number, string | undefined>;
  /** The highest number, so the length of a positional list. */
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
    const number = isNumbered
      ? Number(text.slice(1))
      : ((text === "?" ? undefined : numberByText.get(text)) ?? count + 1);
    if (text !== "?") numberByText.set(text, number);
    names.set(number, text === "?" ? undefined : text.slice(1));
    numberOf.set(token, number);
    count = Math.max(count, number);
  }
  return { names, count, numberOf };
}

/** Anything but a plain `?`. A match may be inside a string. */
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

/** `:x` and `@x` are two parameters, but better-sqlite3 calls both x. */
function namedTwice(name: string): AppError {
  return new AppError("sql-error", `two parameters are called ${name}`, { hint: "Give each its own name." });
}

function isList(params: Statement["params"]): params is readonly SqlValue[] {
  return Array.isArray(params);
}
