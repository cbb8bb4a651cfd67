/**
 * Reads and validates a table's annotations for the schema parser. They are comments directly above its CREATE TABLE:
 *
 *   -- @machines          the rows are machines (instances of apps)
 *   -- @app app_id        the column with each row's app
 *   -- @owner worker_id   the column with the only worker that may write the row
 */
import { isStoredAsIs } from "./affinity.ts";
import type { Column } from "./column-schema.ts";
import { type CreateStatement, schemaError } from "./schema-statement.ts";

/** `sql` is the text of the whole schema. Throws `schema-invalid` if an annotation names an unsuitable column. */
export function readAnnotations(
  sql: string,
  statement: CreateStatement,
  columns: readonly Column[],
): { appColumn: string | undefined; ownerColumn: string | undefined; isOfMachines: boolean } {
  const comments = commentsAbove(sql, statement);
  const namedColumn = (key: string, allowed: readonly Column[], description: string): string | undefined => {
    const wanted = annotationValue(comments, key);
    if (wanted === undefined || allowed.some(({ name }) => name === wanted)) return wanted;
    const message = `table ${statement.name}: @${key} names ${wanted}, which is not a ${description}`;
    throw schemaError(message, "Name such a column.");
  };
  return {
    appColumn: namedColumn("app", columns, "column of the table"),
    ownerColumn: namedColumn("owner", columns.filter(canHoldOwner), "writable text column outside the primary key"),
    isOfMachines: comments.some((line) => /^--\s*@machines$/.test(line)),
  };
}

/** Returns the comment lines directly above a statement, nearest first. */
function commentsAbove(sql: string, statement: CreateStatement): string[] {
  const lines: string[] = [];
  let end = sql.lastIndexOf("\n", statement.tokens[0]?.start ?? 0);
  while (end > 0) {
    const start = sql.lastIndexOf("\n", end - 1);
    const line = sql.slice(start + 1, end).trim();
    end = start;
    if (!line.startsWith("--")) break;
    lines.push(line);
  }
  return lines;
}

/** Returns the value of the first comment of the form `-- @key value`. */
function annotationValue(comments: readonly string[], key: string): string | undefined {
  for (const line of comments) {
    const [, foundKey, value] = /^--\s*@(\w+)\s+(\S+)/.exec(line) ?? [];
    if (foundKey === key) return value;
  }
  return undefined;
}

/** An owner column must be writable, and must store any text, such as the sample "name", unchanged. */
function canHoldOwner({ isGenerated, isKey, affinity }: Column): boolean {
  if (isGenerated || isKey) return false;
  return isStoredAsIs("name", affinity);
}
