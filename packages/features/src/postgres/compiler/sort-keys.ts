/**
 * Compiles the keys of ORDER BY, GROUP BY and PARTITION BY, and the window definitions that contain them, as part of
 * translating a PostgreSQL query into SQLite's SQL. JSON and arrays are rejected as keys, because they are only text
 * to SQLite.
 */
import { quoteName } from "@patina/database/threads";
import { unsupported } from "../refusals.ts";
import type { Sort, Window } from "../syntax/tree.ts";
import { arrayItemTypeOf, type SqlType } from "../values/sql-types.ts";
import { compile, type Scope } from "./scope.ts";
import { withDefaultType, type TypedSql } from "./typed.ts";

/** Writes the parentheses after OVER. `base` names a window to extend, and `frame` is SQL like ` rows 2 preceding`. */
export function windowSql({ base, partition, order, frame }: Window, scope: Scope): string {
  const keys = partition.map((key) => keySql(compile(key, scope))).join();
  const baseWindow = base === undefined ? "" : quoteName(base);
  const partitionBy = keys === "" ? "" : ` PARTITION BY ${keys}`;
  return `(${baseWindow}${partitionBy}${orderSql(order, scope)}${frame})`;
}

export function orderSql(order: readonly Sort[], scope: Scope): string {
  if (order.length === 0) return "";
  const keys = order.map(({ by, direction }) => keySql(compile(by, scope)) + direction);
  return ` ORDER BY ${keys.join()}`;
}

/**
 * Returns the SQL for a sort or group key. An integer constant gets `+ 0`, or SQLite would read it as a column number.
 */
export function keySql(value: TypedSql): string {
  assertSortable(value.type);
  const { sql } = withDefaultType(value);
  return /^[-+(\d)]+$/.test(sql) ? `(${sql} + 0)` : sql;
}

export function assertSortable(type: SqlType): void {
  const isArray = arrayItemTypeOf(type) !== undefined;
  if (type === "json" || isArray)
    throw unsupported(`sorting or grouping by ${type}`, "Use a value that you extract with ->>.");
}
