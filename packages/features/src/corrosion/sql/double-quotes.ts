/**
 * Rewrites `WHERE app = "web"` as `WHERE app = 'web'`, for clients of Corrosion, Fly.io's replicated SQLite service.
 * Corrosion treats "text" as a string wherever no column has that name, but Patina's SQLite is built without that rule.
 * One statement may use the same word as both a column and a string, so each occurrence is decided by letting SQLite
 * compile the statement.
 */
import { messageOf } from "@patina/base";
import { isRowidName, type Token, tokenize } from "@patina/database/threads";
import type { Database } from "@patina/sqlite";

/** The name of the SQL function that does this rewrite for statements that run outside the query process. */
export const REQUOTE = "patina_requote";

const UNKNOWN_NAME = /^no such column: "(.*)" - should this be a string literal in single-quotes\?$/s;

export function isDoubleQuotedStringError(thrown: unknown): boolean {
  return UNKNOWN_NAME.test(messageOf(thrown));
}

/** Returns the statement with single quotes around its strings. Any other errors are left in it. */
export function withSingleQuotes(db: Database, sql: string): string {
  if (!sql.includes('"')) return sql;
  // A quoted word next to a dot or before a parenthesis is always a name, as in `"t"."c"` or `"f"(x)`.
  const candidates = tokenize(sql).filter(({ text, value }, i, all) => {
    if (isRowidName(value)) return false; // In Corrosion, this is the row id.
    return text.startsWith('"') && all[i - 1]?.text !== "." && ![".", "("].includes(all[i + 1]?.text ?? "");
  });
  const strings = new Set<Token>();
  const rewritten = (): string => {
    let text = "";
    let copiedUpTo = 0;
    for (const token of candidates.filter((it) => strings.has(it))) {
      text += `${sql.slice(copiedUpTo, token.start)} '${token.value.replaceAll("'", "''")}'`;
      copiedUpTo = token.end;
    }
    return text + sql.slice(copiedUpTo);
  };
  // First turn every occurrence of each unknown column name into a string.
  const ambiguous: Token[] = [];
  for (let name = unknownName(db, sql); name !== undefined; name = unknownName(db, rewritten())) {
    const places = candidates.filter((token) => token.value === name && !strings.has(token));
    if (places.length === 0) break; // The unknown name comes from a view, not from this statement.
    for (const token of places) strings.add(token);
    if (places.length > 1) ambiguous.push(...places);
  }
  // If a word occurs several times, some occurrences may be columns. Restore each one that compiles as a column.
  for (const token of ambiguous) {
    strings.delete(token);
    if (unknownName(db, rewritten()) !== undefined) strings.add(token);
  }
  return rewritten();
}

/** Compiles the statement, and returns the double-quoted word that SQLite rejects as an unknown column, if any. */
function unknownName(db: Database, sql: string): string | undefined {
  try {
    db.prepare(sql);
    return undefined;
  } catch (thrown) {
    return UNKNOWN_NAME.exec(messageOf(thrown))?.[1];
  }
}
