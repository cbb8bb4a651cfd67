/**
 * Rewrites a live query's parameters to the numbers that SQLite gives them (`@p1`, `@p2`, …). That covers `?`, `?3` and
 * `:name` alike, and users' parameters cannot collide with those for the key (`@k0`, …).
 */
import { AppError, type SqlValue } from "@patina/base";
import type { Parameters, Token } from "@patina/database/threads";

/** By position, or by name without the prefix. */
export type LiveParams = readonly SqlValue[] | Readonly<Record<string, SqlValue>>;

/** The text from the first token to the last, with numbered parameters. */
export function textOf(sql: string, tokens: readonly Token[], { numberOf }: Parameters): string {
  let text = "";
  let at = tokens[0]?.start ?? 0;
  for (const token of tokens) {
    const number = numberOf.get(token);
    if (number === undefined) continue;
    const gap = /^[\w$\u0080-\uffff]/.test(sql.charAt(token.end)) ? " " : ""; // As in `?AND`, which would become one name.
    text += `${sql.slice(at, token.start)}@p${number}${gap}`;
    at = token.end;
  }
  return text + sql.slice(at, tokens.at(-1)?.end ?? at);
}

/** The values to bind. Throws `sql-error` if a value is missing or left over. */
export function bindParameters({ names, count }: Parameters, params: LiveParams): Record<string, SqlValue> {
  const bound: Record<string, SqlValue> = {};
  if (isPositional(params)) {
    if (params.length !== count) {
      const message = `the query has ${count} parameters and ${params.length} values were given`;
      throw new AppError("sql-error", message, { hint: "Give one value for each ?, in order." });
    }
    for (const number of names.keys()) bound[`p${number}`] = params[number - 1] ?? null;
    return bound;
  }
  for (const [number, name] of names) {
    if (name === undefined || !Object.hasOwn(params, name)) {
      const message =
        name === undefined ? "a ? has no value: the values were given by name" : `no value for parameter ${name}`;
      throw new AppError("sql-error", message, {
        hint: "Give every parameter a value, all by name or all by position.",
      });
    }
    bound[`p${number}`] = params[name] ?? null;
  }
  return bound;
}

export function isPositional(params: LiveParams): params is readonly SqlValue[] {
  return Array.isArray(params);
}
