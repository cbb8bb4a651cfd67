/**
 * Before a schema change is applied, it is tried on copies of the tables, because existing rows may violate it. This
 * file chooses which tables to copy, and how many of their rows. Only a new expression, such as a CHECK, can fail for
 * one row and succeed for another, so it needs all rows. For any other change, one row is enough, because SQLite only
 * checks whether the table is empty.
 */
import { isWord, tokenize } from "../sql/tokens.ts";
import { byName } from "../tables/schema-plan.ts";
import type { Schema } from "../tables/schema.ts";

export type RowsToCopy = "all" | "one";

/** Returns the tables with a new or changed definition or index, by their lower-case names. */
export function touchedTables(current: Schema, wanted: Schema): Map<string, RowsToCopy> {
  const touched = new Map<string, RowsToCopy>();
  const touch = (table: string, rowsToCopy: RowsToCopy): void => {
    const name = table.toLowerCase();
    if (touched.get(name) !== "all") touched.set(name, rowsToCopy);
  };
  const tables = byName(current.tables);
  const indexes = byName(current.indexes);
  for (const { name, createSql, columns } of wanted.tables) {
    if (tables.get(name)?.createSql === createSql) continue;
    const existingColumns = byName(tables.get(name)?.columns ?? []);
    const tokensOfNewColumns = columns.flatMap((column) =>
      existingColumns.has(column.name) ? [] : tokenize(column.definition),
    );
    // AS introduces the expression of a generated column.
    const hasExpression = tokensOfNewColumns.some((token) => isWord(token, "CHECK", "AS"));
    touch(name, hasExpression ? "all" : "one");
  }
  const tablesWithGeneratedColumns = byName(
    wanted.tables.filter(({ columns }) => columns.some(({ isGenerated }) => isGenerated)),
  );
  for (const { name, sql, table } of wanted.indexes) {
    // The pattern matches an index that ends with a list of names, and so has no expression and no WHERE clause. If
    // the table has generated columns, however, one of those names may stand for an expression.
    const hasOnlyPlainColumns = /^[^(]*\([\w\s,"]*\)$/.test(sql) && !tablesWithGeneratedColumns.has(table);
    if (indexes.get(name)?.sql !== sql) touch(table, hasOnlyPlainColumns ? "one" : "all");
  }
  return touched;
}
