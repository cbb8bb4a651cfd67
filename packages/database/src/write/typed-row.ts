/**
 * Validates and converts the values of a row that a user has sent as a JSON object. JSON cannot tell all of SQLite's
 * values apart, such as 2.0 and 2, or a large integer and its text. A column whose JSON is unchanged therefore keeps its
 * stored value, so that reading a row and writing it back changes nothing.
 */
import { isDeepStrictEqual } from "node:util";
import { AppError, isDecimal, type RowWrite, type SqlValue, valueToJson } from "@patina/base";
import { spelled } from "../rows/key-spellings.ts";
import type { TableRows } from "../rows/rows.ts";
import { foldName } from "../sql/tokens.ts";
import { convertToColumnType, type TypedColumn } from "../tables/column-value.ts";
import { columnUnknown } from "./object.ts";

type Values = Record<string, SqlValue>;

/** Throws `sql-error` for an unknown column. An invalid value throws `bad-request`, except in a deletion. */
export function typedRow(write: RowWrite, rows: TableRows): RowWrite {
  const { table } = rows;
  const values = Object.create(null) as Values;
  const doubtful: TypedColumn[] = [];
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
    if (write.deleted === true) values[column.name] = keyToDelete(column, value);
    else if (isUnambiguous(column, value) || table.key.includes(column.name))
      values[column.name] = convertToColumnType(column, value);
    else {
      values[column.name] = value;
      doubtful.push(column);
    }
  }
  if (doubtful.length > 0) keepOrConvert(values, doubtful, rows);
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

/** Whether no other value of the column has the same JSON. For such values, the stored row need not be read. */
function isUnambiguous({ kind }: TypedColumn, value: SqlValue): boolean {
  if (value === null) return true;
  switch (kind) {
    case "text":
      return typeof value === "string";
    case "integer":
      return typeof value === "bigint";
    case "boolean":
      return value === 0n || value === 1n;
    case "real":
    case "decimal":
      return typeof value === "number" || (typeof value === "bigint" && Number.isSafeInteger(Number(value)));
    default:
      return typeof value === "string" && !isDecimal(value.trim());
  }
}

function keepOrConvert(values: Values, columns: readonly TypedColumn[], rows: TableRows): void {
  const { key, keyBytes } = spelled(rows.table.key.map((name) => values[name] ?? null));
  const storedValues = rows.read(key, keyBytes)?.values;
  for (const column of columns) {
    const sent = values[column.name] ?? null;
    const stored = storedValues?.[rows.table.values.findIndex(({ name }) => name === column.name)];
    const isUnchanged = stored !== undefined && hasSameJson(stored, sent);
    values[column.name] = isUnchanged ? stored : convertToColumnType(column, sent);
  }
}

function hasSameJson(stored: SqlValue, sent: SqlValue): boolean {
  // JSON writes a whole real without a point, so it returns as an integer or, beyond 64 bits, as its digits.
  const isWholeReal = typeof stored === "number" && /^-?\d+$/.test(String(stored));
  if (typeof sent === "bigint") return stored === sent || (isWholeReal && String(stored) === String(sent));
  if (isWholeReal) return Math.abs(stored) >= 2 ** 63 && String(stored) === sent;
  return isDeepStrictEqual(valueToJson(stored), valueToJson(sent));
}
