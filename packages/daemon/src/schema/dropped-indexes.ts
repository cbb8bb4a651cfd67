/**
 * Lets schema files contain `DROP INDEX IF EXISTS`, as files that were written for Corrosion do. The statement is
 * unnecessary in Patina, which drops every index that the schema does not create. It is removed before the schema is
 * stored, because agents of the first release could not parse it.
 */
import { AppError } from "@patina/base";
import { isWord, nameOf, tokenize } from "@patina/database";

/**
 * Removes the statements but keeps their line breaks, so that later errors name the right line. Throws `schema-invalid`
 * if the schema also creates a dropped index.
 */
export function withoutDroppedIndexes(sql: string): string {
  if (!/\bDROP\b/i.test(sql)) return sql;
  const tokens = tokenize(sql);
  const isAt = (at: number, ...words: string[]): boolean => words.every((word, i) => isWord(tokens[at + i], word));
  const isStatementBoundary = (at: number): boolean => (tokens[at]?.text ?? ";") === ";";
  const nameAt = (at: number): string | undefined => nameOf(tokens[at])?.toLowerCase();
  // The name follows either `CREATE INDEX` or `CREATE INDEX IF NOT EXISTS`.
  const created = new Set(
    tokens.flatMap((_, at) => (isAt(at, "CREATE", "INDEX") ? [nameAt(at + (isAt(at + 2, "IF") ? 5 : 2))] : [])),
  );
  let keptSql = "";
  let copiedUpTo = 0;
  for (const [at, { start }] of tokens.entries()) {
    // Match only a whole statement: four keywords, the name at `at + 4`, and then a semicolon or the end of the text.
    if (!isAt(at, "DROP", "INDEX", "IF", "EXISTS") || !isStatementBoundary(at - 1) || !isStatementBoundary(at + 5))
      continue;
    const name = nameAt(at + 4);
    if (name === undefined) continue;
    if (created.has(name)) {
      const line = sql.slice(0, start).split("\n").length;
      throw new AppError("schema-invalid", `line ${line}: the schema both creates and drops the index ${name}`, {
        hint: "Keep one of the two statements. A changed CREATE INDEX replaces its index.",
      });
    }
    const end = (tokens[at + 5] ?? tokens[at + 4])?.end ?? start;
    keptSql += sql.slice(copiedUpTo, start) + sql.slice(start, end).replace(/[^\n]/g, "");
    copiedUpTo = end;
  }
  return keptSql + sql.slice(copiedUpTo);
}
