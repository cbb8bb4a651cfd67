/**
 * Helps the PostgreSQL-to-SQLite compiler evaluate `random()` exactly as often as PostgreSQL would. SQLite's planner
 * may duplicate an expression or move it out of a loop, which is harmless unless the expression is volatile (different
 * on each call). These functions either prevent that, or reject the query.
 */
import { unsupported } from "../refusals.ts";
import type { Scope } from "./scope.ts";

export function callsRandom(sql: string): boolean {
  // Quoted strings and names are removed first, so that their contents are not mistaken for a call.
  return sql.includes("random") && /\brandom(blob)?\(/.test(sql.replace(/'[^']*'|"[^"]*"/g, ""));
}

/**
 * Use this where either SQLite or PostgreSQL evaluates `sql` twice, and the other evaluates it once.
 * `place` goes into the error message, and is a phrase such as "in GROUP BY".
 */
export function rejectIfRandom(sql: string, place: string): string {
  if (!callsRandom(sql)) return sql;
  throw unsupported(`a random value ${place}`, "Compute it in a subquery in FROM, and use its column.");
}

/**
 * Adds an OFFSET to a volatile subquery. Without one, SQLite copies a column's expression to every place that uses it.
 */
export function preventInliningIfRandom(query: string): string {
  return callsRandom(query) ? `${query} LIMIT -1 OFFSET 0` : query;
}

/**
 * Makes a volatile expression in WHERE or ON (`isFilter`) run for each row. `random()` mentions no column, so SQLite
 * may evaluate it once for an index search, or in the outer loop of a join. This wraps it in a CASE whose ELSE never
 * runs, but mentions every input column (`fields`). For a time column, `stored` is the column without its conversion.
 */
export function forcePerRowInFilter(sql: string, { fields, isFilter }: Scope): string {
  if (isFilter !== true) return sql;
  return `CASE WHEN 1 THEN ${sql} ELSE 0 IN (${fields.map(({ value }) => value.stored ?? value.sql).join()}) END`;
}
