/** Reads the program to which SQLite compiles a statement, in order to learn what the statement's names refer to. */
import type { PreparedStatement } from "@patina/sqlite";
import { isWord, replaceTokens, type Token, tokenize } from "../sql/tokens.ts";

/** One row of `EXPLAIN`. In the opcodes used here, `p1` is a cursor, `p2` a root page, and `p4` a virtual table. */
export interface Instruction {
  readonly opcode: string;
  readonly p1: number;
  readonly p2: number;
  readonly p4: string | null;
}

/** Replaces all parameters, because even EXPLAIN needs a value for each. */
const ANY_VALUE = "?1";

export function instructionsOf(db: { prepare(sql: string): PreparedStatement }, sql: string): Instruction[] {
  const tokens = tokenize(sql);
  const text = replaceTokens(sql, tokens, (_, at) => equivalentAt(tokens, at));
  return db.prepare(`EXPLAIN ${text}`).all({ 1: null }) as Instruction[];
}

/** Returns text that resolves names in the same way as the token, but makes the program read just what is named. */
function equivalentAt(tokens: readonly Token[], at: number): string | undefined {
  const [before, token, after] = [tokens[at - 1], tokens[at], tokens[at + 1]];
  if (token?.kind === "parameter") return ANY_VALUE;
  // SQLite knows the result of `rowid IS NULL` without reading the row id.
  if (isWord(token, "ISNULL", "NOTNULL")) return `IS ${ANY_VALUE}`;
  if (isWord(token, "NULL") && isWord(before, "IS", "NOT", "FROM")) {
    const isPostfix = isWord(before, "NOT") && !isWord(tokens[at - 2], "IS");
    return isPostfix ? `LIKE ${ANY_VALUE}` : ANY_VALUE;
  }
  // These joins read row ids to remember which rows have matched.
  return isWord(token, "RIGHT", "FULL") && isWord(after, "OUTER", "JOIN") ? "LEFT" : undefined;
}
