/**
 * Corrosion's SQLite takes "text" for a string wherever no column has that name, and Patina's is built without that rule. One statement
 * may use the same word both ways, so SQLite itself decides for each place.
 */
import { messageOf } from "@patina/base";
import { type Token, tokenize } from "@patina/database/threads";
import type { Database } from "@patina/sqlite";

/** The SQL function of the dialect that does this for statements that run elsewhere. */
export const REQUOTE = "patina_requote";

const UNKNOWN_NAME = /^no such column: "(.*)" - should this be a string literal in single-quotes\?$/s;

export function isAboutQuotes(thrown: unknown): boolean {
  return UNKNOWN_NAME.test(messageOf(thrown));
}

/** The statement with single quotes around its strings. Other mistakes stay in it. */
export function withSingleQuotes(db: Database, sql: string): string {
  if (!sql.includes('"')) return sql;
  const quoted = tokenize(sql).filter(({ text }, i, all) => {
    return text.startsWith('"') && all[i - 1]?.text !== "." && ![".", "("].includes(all[i + 1]?.text ?? "");
  });
  const strings = new Set<Token>();
  const rewritten = (): string => {
    let [text, at] = ["", 0];
    for (const token of quoted.filter((it) => strings.has(it))) {
      text += `${sql.slice(at, token.start)} '${token.value.replaceAll("'", "''")}'`;
      at = token.end;
    }
    return text + sql.slice(at);
  };
  const doubtful: Token[] = [];
  for (let name = unknownName(db, sql); name !== undefined; name = unknownName(db, rewritten())) {
    const places = quoted.filter((token) => token.value === name && !strings.has(token));
    if (places.length === 0) break; // The word is in a view.
    for (const token of places) strings.add(token);
    if (places.length > 1) doubtful.push(...places);
  }
  for (const token of doubtful) {
    strings.delete(token);
    if (unknownName(db, rewritten()) !== undefined) strings.add(token);
  }
  return rewritten();
}

function unknownName(db: Database, sql: string): string | undefined {
  try {
    db.prepare(sql);
    return undefined;
  } catch (thrown) {
    return UNKNOWN_NAME.exec(messageOf(thrown))?.[1];
  }
}
