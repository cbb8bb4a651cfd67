/**
 * Lets schema files contain `DROP INDEX IF EXISTS`, as files that were written for Corrosion do. The statement is
 * unnecessary in Patina, which drops every index that the schema does not create. It is removed before the schema is
 * stored, because agents of the first release could not parse it.
 */
import { AppError } from "@patina/base";
import { isWord, nameOf, tokenize } from "@patina/database";

type Tokens = ReturnType<typeof tokenize>;

const CREATE_INDEX = ["CREATE", "INDEX"];
const IF_NOT_EXISTS = ["IF", "NOT", "EXISTS"];
const DROP_INDEX = ["DROP", "INDEX", "IF", "EXISTS"];

/**
 * Removes the statements but keeps their line breaks, so that later errors name the right line. Throws `schema-invalid`
 * if the schema also creates a dropped index.
 */
export function withoutDroppedIndexes(sql: string): string {
  if (!/\bDROP\b/i.test(sql)) return sql;
  const tokens = tokenize(sql);
  const createdNames = createdIndexNames(tokens);
  let result = "";
  let copiedUpTo = 0;
  for (const { name, start, end } of dropStatements(tokens)) {
    if (createdNames.has(name)) {
      const line = sql.slice(0, start).split("\n").length;
      throw new AppError("schema-invalid", `line ${line}: the schema both creates and drops the index ${name}`, {
        hint: "Keep one of the two statements. A changed CREATE INDEX replaces its index.",
      });
    }
    const lineBreaks = sql.slice(start, end).replace(/[^\n]/g, "");
    result += sql.slice(copiedUpTo, start) + lineBreaks;
    copiedUpTo = end;
  }
  return result + sql.slice(copiedUpTo);
}

function createdIndexNames(tokens: Tokens): Set<string> {
  const names = new Set<string>();
  for (const at of tokens.keys()) {
    if (!hasWordsAt(tokens, at, CREATE_INDEX)) continue;
    let nameAt = at + CREATE_INDEX.length;
    if (isWord(tokens[nameAt], "IF")) nameAt += IF_NOT_EXISTS.length;
    const name = nameOf(tokens[nameAt]);
    if (name !== undefined) names.add(name.toLowerCase());
  }
  return names;
}

/** Finds each whole statement `DROP INDEX IF EXISTS name;`. `start` and `end` are its offsets in the SQL text. */
function* dropStatements(tokens: Tokens): Generator<{ name: string; start: number; end: number }> {
  for (const [at, { start }] of tokens.entries()) {
    if (!hasWordsAt(tokens, at, DROP_INDEX)) continue;
    const nameAt = at + DROP_INDEX.length;
    const nameToken = tokens[nameAt];
    const terminator = tokens[nameAt + 1];
    if (!isStatementBoundary(tokens[at - 1]) || !isStatementBoundary(terminator)) continue;
    const name = nameOf(nameToken);
    if (nameToken === undefined || name === undefined) continue;
    yield { name: name.toLowerCase(), start, end: (terminator ?? nameToken).end };
  }
}

function hasWordsAt(tokens: Tokens, at: number, words: readonly string[]): boolean {
  return words.every((word, i) => isWord(tokens[at + i], word));
}

/** A statement is bounded by a semicolon, or by the start or end of the text. */
function isStatementBoundary(token: Tokens[number] | undefined): boolean {
  return token === undefined || token.text === ";";
}
