/** Keeps SQLite from computing `random()` more or less often than PostgreSQL does. */
import { unsupported } from "../refusals.js";
import type { Scope } from "./scope.js";

export function isVolatile(sql: string): boolean {
  return sql.includes("random") && /\brandom(blob)?\(/.test(sql.replace(/'[^']*'|"[^"]*"/g, ""));
}

/** For SQL that one of the two databases computes twice. */
export function stable(sql: string, place: string): string {
  if (!isVolatile(sql)) return sql;
  throw unsupported(`a random value ${place}`, "Compute it in a subquery in FROM, and use its column.");
}

/** SQLite copies the expression of a subquery's column to each of its uses, unless the subquery has an OFFSET. */
export function fenced(query: string): string {
  return isVolatile(query) ? `${query} LIMIT -1 OFFSET 0` : query;
}

/** A filter that names no column is computed once for a search in an index, or in the outer loop of a join. */
export function forEachRow(sql: string, { fields, isFilter }: Scope): string {
  if (isFilter !== true) return sql;
  return `CASE WHEN 1 THEN ${sql} ELSE 0 IN (${fields.map(({ value }) => value.stored ?? value.sql).join()}) END`;
}
