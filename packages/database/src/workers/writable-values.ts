/** Converts a stored row into the form in which it can be written again. */
import type { RowWrite, SqlValue } from "@patina/base";
import type { TableRows } from "../rows/rows.ts";

/** Omits the columns that have left the schema, which cannot be written. */
export function writableValuesByColumn(
  { table }: TableRows,
  key: readonly SqlValue[],
  values: readonly SqlValue[],
): RowWrite["values"] {
  const names = [...table.key, ...table.values.map(({ name }) => name)];
  const cells = [...key, ...values];
  return Object.fromEntries(names.flatMap((name, at) => (table.writable.has(name) ? [[name, cells[at] ?? null]] : [])));
}
