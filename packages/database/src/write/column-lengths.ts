/**
 * A user's SQL write may process only a limited number of bytes on the agent's main thread. To count them, the agent
 * adds expressions such as `octet_length("a")` to the statement. This file builds one for each column. They are cheap,
 * because SQLite knows a stored value's length without reading the value.
 */
import { foldName, nameOf, quoteName, type Token } from "../sql/tokens.js";
import type { Table } from "../tables/layout.js";

export interface ColumnLengths {
  /** An expression for each column that the statement names, and so may copy several times. */
  readonly named: readonly string[];
  /** The same for all other columns, which an UPDATE copies once when it writes the row again. */
  readonly others: readonly string[];
}

export function columnLengths(statement: readonly Token[], table: Table): ColumnLengths {
  const namesInStatement = new Set(statement.map((token) => foldName(nameOf(token) ?? "")));
  const isNamed = (column: string): boolean => namesInStatement.has(foldName(column));
  const namedGenerated = table.generated.filter(isNamed);
  // Naming a generated column counts as naming all ordinary columns, since it may use any of them.
  const namedOrdinary = namedGenerated.length > 0 ? table.insertColumns : table.insertColumns.filter(isNamed);
  const named = new Set([...namedOrdinary, ...namedGenerated]);
  const allColumns = [...table.key, ...table.values.map(({ column }) => column)];
  const others = allColumns.filter((column) => !named.has(column));
  return { named: [...named].map(lengthOf), others: others.map(lengthOf) };
}

function lengthOf(column: string): string {
  return `octet_length(${quoteName(column)})`;
}
