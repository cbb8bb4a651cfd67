/**
 * Normalises the parameters of a live query (a SQL subscription). The planner builds new statements from the query's
 * clauses, where a positional `?` would lose its place. Every parameter, whether `?`, `?3` or `:name`, is therefore
 * renamed after the number that SQLite gives it: `@p1`, `@p2`, and so on. These names also cannot collide with the
 * planner's own parameters for a row's key (`@k0`, …).
 */
import { AppError, type SqlValue } from "@patina/base";
import type { Parameters, Token } from "@patina/database/threads";

/** A query's parameter values, either by position, or by name without the prefix such as `:`. */
export type LiveParams = readonly SqlValue[] | Readonly<Record<string, SqlValue>>;

/** Returns only the part of `sql` from the first of `tokens` to the last. */
export function sqlWithRenamedParameters(sql: string, tokens: readonly Token[], { numberOf }: Parameters): string {
  let text = "";
  let copiedUpTo = tokens[0]?.start ?? 0;
  for (const token of tokens) {
    const number = numberOf.get(token);
    if (number === undefined) continue;
    // Without a space, `?AND` would become the single name `@p1AND`.
    const gap = /^[\w$\u0080-\uffff]/.test(sql.charAt(token.end)) ? " " : "";
    text += `${sql.slice(copiedUpTo, token.start)}@p${number}${gap}`;
    copiedUpTo = token.end;
  }
  return text + sql.slice(copiedUpTo, tokens.at(-1)?.end ?? copiedUpTo);
}

/**
 * Returns the values under their new names. Throws `sql-error` if a value is missing, or if there are too many
 * positional values. Unused named values are ignored.
 */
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
  // `names` maps each parameter's number to its name, or to undefined for a `?`.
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
