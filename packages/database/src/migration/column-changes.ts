/**
 * Sorts a table's existing columns by what a schema migration must do with them. If `(id, a TEXT, b)` becomes
 * `(id, a INTEGER, c)`, then `id` is unchanged, `a` is redefined, and `b` is removed. Nothing here touches a database.
 */
import { isWord, tokenize } from "../sql/tokens.ts";
import { byName } from "../tables/schema-plan.ts";
import type { Column } from "../tables/column-schema.ts";
import type { TableSchema } from "../tables/table-schema.ts";

interface ColumnChanges {
  readonly unchanged: readonly Column[];
  /** Ordinary (not generated) columns that the new definition lacks. */
  readonly removed: readonly Column[];
  /** Ordinary columns with another type, default or constraint. */
  readonly redefined: readonly Column[];
  /** Generated columns that are removed or redefined, and all virtual ones if an ordinary column is redefined. */
  readonly generatedToDrop: readonly Column[];
  /** Whether some column will be dropped and then added again. */
  readonly recreatesColumn: boolean;
}

/** `hidden` are columns that an earlier schema removed, but that are still in the file and can return. */
export function compareColumns(before: TableSchema, hidden: readonly Column[], wanted: TableSchema): ColumnChanges {
  const wantedColumns = byName(wanted.columns);
  const isWanted = ({ name }: Column): boolean => wantedColumns.has(name);
  const hasSameDefinition = ({ name, signature }: Column): boolean => wantedColumns.get(name)?.signature === signature;
  const stillWanted = [...before.columns, ...hidden].filter(isWanted);
  const removed = before.columns.filter((column) => !column.isGenerated && !isWanted(column));
  const redefined = stillWanted.filter((column) => !column.isGenerated && !hasSameDefinition(column));
  let unchanged = stillWanted.filter(hasSameDefinition);
  // SQLite cannot drop a column from which a generated column is computed. Virtual generated columns store nothing, so
  // they are dropped and recreated whenever another column is redefined.
  if (redefined.length > 0) unchanged = unchanged.filter((column) => !isVirtual(column));
  const generatedToDrop = before.columns.filter((it) => it.isGenerated && !unchanged.includes(it));
  const recreatesColumn = redefined.length > 0 || generatedToDrop.some(isWanted);
  return { unchanged, removed, redefined, generatedToDrop, recreatesColumn };
}

function isVirtual({ isGenerated, definition }: Column): boolean {
  return isGenerated && !tokenize(definition).some((token) => isWord(token, "STORED"));
}
