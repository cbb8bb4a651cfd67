/**
 * Compiles a single SELECT of a PostgreSQL query into SQLite's SQL, in which the result columns are called c0, c1 and
 * so on. A `Scope` holds the names that an expression may refer to, and grows as the clauses are compiled.
 *
 * The SELECT of a view is compiled too (`isView`), but only to infer its column types. SQLite runs the view's own SQL.
 */
import { AppError } from "@patina/base";
import { quoteName } from "@patina/database/threads";
import { sqlStateError, tooComplex } from "../refusals.ts";
import type { Expression, Item, Select, Sort } from "../syntax/tree.ts";
import { columnNameOf } from "./column-names.ts";
import { asViewColumn } from "./mixed-types.ts";
import { type Column, compile, fieldIn, isSameName, type Relation, type Scope } from "./scope.ts";
import { assertSortable, keySql, windowSql } from "./sort-keys.ts";
import { compileFrom } from "./sources.ts";
import { coerce, condition, jsonAsText, type TypedSql } from "./typed.ts";
import { rejectIfRandom } from "./volatile.ts";

/** SQLite's own limit. */
const COLUMNS_MAX = 2000;
const NOT_FOUND = -1;

/** A column of the result: its name, its SQLite SQL and its PostgreSQL type. */
type ResultColumn = TypedSql & Column;

export function compileSelect(select: Select, order: readonly Sort[], outer: Scope): Relation {
  // 1. FROM sees only the enclosing query, and provides the input columns (`fields`).
  const scopeBeforeFrom: Scope = { ...outer, outer, fields: [], items: [], windows: select.windows };
  const from = compileFrom(select.from, scopeBeforeFrom);

  // 2. The select list (`items`) sees the input columns.
  const scope = { ...scopeBeforeFrom, fields: from.fields };
  const columns: ResultColumn[] = [];
  for (const item of select.items) {
    if (item.kind === "star") columns.push(...expandStar(item.table, scope));
    else columns.push(compileResultColumn(item, scope));
    if (columns.length > COLUMNS_MAX) throw tooComplex(`has more than ${COLUMNS_MAX} columns`);
  }

  // 3. The remaining clauses also see the select list's aliases.
  const scopeWithAliases = { ...scope, items: select.items };
  // These clauses cannot change a column's type, so a view skips them.
  const laterClauses = scope.context.isView ? "" : compileClausesAfterFrom(select, order, columns, scopeWithAliases);
  return {
    columns,
    // The caller passes the final column types, because the other side of a UNION or an IN may still change them.
    sql: (types) => {
      const list = columns.map((column, i) => `${coerce(column, types[i] ?? "text").sql} AS c${i}`);
      return `SELECT ${select.isDistinct ? "DISTINCT " : ""}${list.join()}${from.sql}${laterClauses}`;
    },
  };
}

/** Lists the columns for `*` or `table.*`. */
function expandStar(table: string | undefined, scope: Scope): ResultColumn[] {
  // `JOIN … USING (id)` merges two `id` columns into one, so a bare `*` leaves out the two originals (`isMerged`).
  const fields = scope.fields.filter((field) =>
    table === undefined ? field.isMerged !== true : isSameName(field.table, table),
  );
  if (fields.length > 0) return fields.map(({ name, value }) => ({ ...value, name }));
  const star = table === undefined ? "*" : `${table}.*`;
  throw sqlStateError("42P01", `FROM has no table for ${star}`, "Name the table in FROM.");
}

function compileResultColumn({ value, alias }: Extract<Item, { kind: "value" }>, scope: Scope): ResultColumn {
  try {
    // A plain column keeps the spelling that its table declares, even if the query uses another case.
    const declared = value.kind === "column" ? fieldIn(scope.fields, value.table, value.name)?.name : undefined;
    const typed = compile(value, scope);
    // A view's column gets the type `any` if it has no PostgreSQL type, like text that is used as a number.
    const result = scope.context.isView ? asViewColumn(typed) : typed;
    return { ...result, name: alias ?? declared ?? columnNameOf(value) };
  } catch (thrown) {
    // A view's column may use SQL that only SQLite understands. Give it the type `any`, so that the view stays usable.
    if (!scope.context.isView || !(thrown instanceof AppError)) throw thrown;
    return { sql: "NULL", type: "any", name: alias ?? columnNameOf(value) };
  }
}

function compileClausesAfterFrom(
  select: Select,
  order: readonly Sort[],
  columns: readonly ResultColumn[],
  scope: Scope,
): string {
  // SQLite may turn DISTINCT with ORDER BY into GROUP BY, and then evaluates each column twice. A column that calls
  // `random()` would get two different values.
  if (select.isDistinct && order.length > 0)
    for (const { sql } of columns) rejectIfRandom(sql, "with DISTINCT and ORDER BY");
  // `isFilter` makes a `random()` in the condition run once for each input row.
  const conditionSql = (node: Expression | undefined, { isFilter }: { isFilter: boolean }): string[] =>
    node === undefined ? [] : [condition(compile(node, { ...scope, isFilter }))];
  const clauses = {
    WHERE: conditionSql(select.where, { isFilter: true }),
    "GROUP BY": select.groups.map((node) => groupKeySql(node, columns, scope)),
    HAVING: conditionSql(select.having, { isFilter: false }),
    WINDOW: select.windows.map(({ name, window }) => `${quoteName(name)} AS ${windowSql(window, scope)}`),
    "ORDER BY": order.map(({ by, direction }) => sortKeySql(by, columns, scope) + direction),
  };
  return Object.entries(clauses)
    .map(([keyword, parts]) => (parts.length === 0 ? "" : ` ${keyword} ${parts.join()}`))
    .join("");
}

/** Compiles an ORDER BY key. If a result column and an input column share a name, the result column wins. */
function sortKeySql(node: Expression, columns: readonly ResultColumn[], scope: Scope): string {
  const position = resultPositionOf(node, columns);
  return position === undefined ? keySql(compile(node, scope)) : String(position);
}

/**
 * Compiles a GROUP BY key. If a result column and an input column share a name, the input column wins. JSON values are
 * grouped by their text. A key that calls `random()` is rejected.
 */
function groupKeySql(node: Expression, columns: readonly ResultColumn[], scope: Scope): string {
  const isInputColumn = node.kind === "column" && fieldIn(scope.fields, node.table, node.name) !== undefined;
  const position = isInputColumn ? undefined : resultPositionOf(node, columns.map(jsonAsText));
  if (position === undefined) {
    // The key is an input column or an expression, as in `GROUP BY lower(app)`.
    const key = jsonAsText(compile(node, scope));
    return rejectIfRandom(keySql(key), "in GROUP BY");
  }
  // The key is a result column, as in `GROUP BY 2` or `GROUP BY alias`.
  rejectIfRandom(columns[position - 1]?.sql ?? "", "in GROUP BY");
  return String(position);
}

/** Returns the position, counted from 1, of the result column that a name or a number refers to. */
export function resultPositionOf(node: Expression, columns: readonly Column[]): number | undefined {
  const at = indexOfResultColumn(node, columns);
  const column = columns[at];
  if (column !== undefined) {
    assertSortable(column.type);
    return at + 1;
  }
  if (node.kind !== "number") return undefined;
  throw sqlStateError("42P10", `position ${node.text} is not in the select list`, "Count the columns from 1.");
}

/** Returns the zero-based index that a number or name refers to, which may be out of range. An exact spelling wins. */
function indexOfResultColumn(node: Expression, columns: readonly Column[]): number {
  if (node.kind === "number") return Number(node.text) - 1;
  if (node.kind !== "column" || node.table !== undefined) return NOT_FOUND;
  const exact = columns.findIndex(({ name }) => name === node.name);
  return exact === NOT_FOUND ? columns.findIndex(({ name }) => isSameName(name, node.name)) : exact;
}
