/**
 * Accepts `DROP INDEX IF EXISTS`, as schema files of Corrosion have it. An index that a schema does not create is dropped anyway, so the
 * statement is taken out before the schema is stored: agents of the first release could not read it.
 */
import { AppError } from "@patina/base";
import { isWord, nameOf, tokenize } from "@patina/database";

/** Keeps the numbers of all lines. Throws `schema-invalid` if the schema also creates such an index. */
export function withoutDroppedIndexes(sql: string): string {
  if (!/\bDROP\b/i.test(sql)) return sql;
  const tokens = tokenize(sql);
  const isAt = (at: number, ...words: string[]): boolean => words.every((word, i) => isWord(tokens[at + i], word));
  const isBorder = (at: number): boolean => (tokens[at]?.text ?? ";") === ";";
  const nameAt = (at: number): string | undefined => nameOf(tokens[at])?.toLowerCase();
  const created = new Set(
    tokens.flatMap((_, at) => (isAt(at, "CREATE", "INDEX") ? [nameAt(at + (isAt(at + 2, "IF") ? 5 : 2))] : [])),
  );
  let [kept, from] = ["", 0];
  for (const [at, { start }] of tokens.entries()) {
    if (!isAt(at, "DROP", "INDEX", "IF", "EXISTS") || !isBorder(at - 1) || !isBorder(at + 5)) continue;
    const name = nameAt(at + 4);
    if (name === undefined) continue;
    if (created.has(name)) {
      const line = sql.slice(0, start).split("\n").length;
      throw new AppError("schema-invalid", `line ${line}: the schema both creates and drops the index ${name}`, {
        hint: "Keep one of the two statements. A changed CREATE INDEX replaces its index.",
      });
    }
    const end = (tokens[at + 5] ?? tokens[at + 4])?.end ?? start;
    kept += sql.slice(from, start) + sql.slice(start, end).replace(/[^\n]/g, "");
    from = end;
  }
  return kept + sql.slice(from);
}
