/**
 * Resolves a name in a PostgreSQL expression, such as `app` or `m.app`, to its SQLite SQL and its type. It tries:
 *
 * 1. A column from FROM, in the innermost query first and then outwards.
 * 2. An alias from the select list, as in `SELECT cpus * 2 AS n FROM machines WHERE n > 4`, which SQLite allows.
 * 3. A function that is called without parentheses, such as `current_date`.
 */
import { sqlStateError, unsupported } from "../refusals.ts";
import type { Expression } from "../syntax/tree.ts";
import { compileCall } from "./calls.ts";
import { compile, fieldIn, isSameName, type Scope } from "./scope.ts";
import type { TypedSql } from "./typed.ts";
import { rejectIfRandom } from "./volatile.ts";

const BARE_CALL = /^(user|session_user|localtime(stamp)?|current_(user|role|schema|catalog|date|time|timestamp))$/;

export function compileColumn({ table, name }: Extract<Expression, { kind: "column" }>, scope: Scope): TypedSql {
  for (let searched: Scope | undefined = scope; searched !== undefined; searched = searched.outer) {
    const column = fieldIn(searched.fields, table, name);
    if (column !== undefined) return column.value;
  }
  if (table !== undefined) throw noSuchColumn(`${table}.${name}`);

  const selectItem = scope.items.find((item) => item.kind === "value" && isSameName(item.alias, name));
  if (selectItem?.kind === "value") return expandAlias(selectItem.value, scope);
  if (BARE_CALL.test(name)) return compileCall({ kind: "call", name, args: [] }, scope);

  const isTableName = scope.fields.some((column) => isSameName(column.table, name));
  if (isTableName) throw unsupported("a whole row as a value", "Name one of its columns.");
  throw noSuchColumn(name);
}

/** Repeats the aliased expression. It must not contain `random()`, whose copy would give another value. */
function expandAlias(expression: Expression, scope: Scope): TypedSql {
  // Hide the select list, so that an alias cannot refer to itself.
  const value = compile(expression, { ...scope, items: [] });
  return { ...value, sql: rejectIfRandom(value.sql, "behind an alias in this place") };
}

function noSuchColumn(name: string): Error {
  return sqlStateError("42703", `column "${name}" does not exist`, "Check its name. Text goes in single quotes.");
}
