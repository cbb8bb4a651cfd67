/**
 * Validates and converts the values in a user's write according to their columns' types. This must happen before
 * SQLite's own conversion, after which a trigger could no longer tell 007 from 7. Rows that are sent as objects are
 * converted directly. SQL statements are rewritten to pass each value that SQLite could alter through a function:
 *
 *   UPDATE t SET n = ?   →   UPDATE t SET n = _patina_value(0, ?)
 */
import { AppError, must, type RowWrite, type SqlValue } from "@patina/base";
import type { Database } from "@patina/sqlite";
import { assignmentsOf } from "../sql/assignments.js";
import { foldName, type Token, tokenize } from "../sql/tokens.js";
import { convertToColumnType, type TypedColumn } from "../tables/column-value.js";
import type { Table } from "../tables/layout.js";
import { columnUnknown } from "./object.js";

/**
 * Converts an object's values. Throws `sql-error` for an unknown column. An invalid value throws `bad-request`, except
 * in a deletion.
 */
export function typedRow(write: RowWrite, table: Table): RowWrite {
  const values = Object.create(null) as Record<string, SqlValue>;
  for (const [name, value] of Object.entries(write.values)) {
    // Column names ignore case. Trying the exact name first only saves the cost of folding it.
    const column = table.typed.get(name) ?? table.typed.get(foldName(name));
    if (column === undefined) throw columnUnknown(table, name);
    if (column.name in values) {
      throw new AppError("bad-request", `${column.name} is named twice`, {
        hint: "Remove one of the two.",
        details: { field: name },
      });
    }
    values[column.name] = write.deleted === true ? keyToDelete(column, value) : convertToColumnType(column, value);
  }
  return { ...write, values };
}

/** Accepts an invalid key in a deletion, because SQL may have stored such a key, and its row must remain deletable. */
function keyToDelete(column: TypedColumn, value: SqlValue): SqlValue {
  try {
    return convertToColumnType(column, value);
  } catch {
    return value;
  }
}

/** The SQL function that wraps a lone parameter. It checks and converts a value of any type. */
const VALUE = "_patina_value";
/** The function that wraps computed values. It checks only text, and leaves numbers as SQL has computed them. */
const RESULT = "_patina_result";

export class TypedStatements {
  /** The functions' first argument is an index of this list. It has each column of the schema once at most. */
  readonly #columns: TypedColumn[] = [];

  constructor(db: Database) {
    const convert = (index: unknown, value: unknown): SqlValue =>
      convertToColumnType(must(this.#columns[Number(index)], "a column"), value as SqlValue);
    db.function(VALUE, { safeIntegers: true }, convert);
    db.function(RESULT, { safeIntegers: true }, (index, value) =>
      typeof value === "string" ? convert(index, value) : value,
    );
  }

  /** Returns the statement with a check around each expression that needs one. */
  rewrite(sql: string, table: Table): string {
    let rewritten = "";
    let copiedUpTo = 0;
    for (const { column: name, expression } of assignmentsOf(tokenize(sql), () => table.insertColumns)) {
      const column = table.typed.get(foldName(name));
      const check = column && checkOf(column, expression);
      if (column === undefined || check === undefined) continue;
      if (!this.#columns.includes(column)) this.#columns.push(column);
      const start = expression[0]?.start ?? copiedUpTo;
      const end = expression.at(-1)?.end ?? copiedUpTo;
      rewritten += `${sql.slice(copiedUpTo, start)} ${check}(${this.#columns.indexOf(column)}, ${sql.slice(start, end)})`;
      copiedUpTo = end;
    }
    return rewritten + sql.slice(copiedUpTo);
  }
}

/** Returns the SQL function that checks the expression, or undefined if the column could not alter a user's value. */
function checkOf({ kind }: TypedColumn, expression: readonly Token[]): string | undefined {
  if (kind === "any" || kind === "blob") return undefined;
  if (expression.length === 1 && expression[0]?.kind === "parameter") return VALUE;
  const hasUserValue = expression.some((token) => token.kind === "parameter" || token.kind === "string");
  return hasUserValue && kind !== "text" ? RESULT : undefined;
}
