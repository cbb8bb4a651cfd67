/**
 * Finds out which expression an INSERT or UPDATE stores in which column. For `UPDATE t SET a = ?, b = b + 1`, it pairs
 * `a` with `?`, and `b` with `b + 1`. Callers use the pairs to check or convert values according to their column's
 * type. It works on tokens rather than a full parse, and leaves out whatever it cannot pair with certainty.
 */
import { isWord, nameOf, type Token } from "./tokens.js";

export interface Assignment {
  /** The column's name as the statement spells it. */
  readonly column: string;
  readonly expression: readonly Token[];
}

type Tokens = readonly Token[];

const CLAUSES = ["FROM", "WHERE", "ON", "GROUP", "ORDER", "LIMIT", "UNION", "EXCEPT", "INTERSECT", "RETURNING"];

/**
 * Returns the assignments in the order of the text. `columnsOf` supplies the columns for an INSERT without a column
 * list. Values that pass through a subquery in FROM or WITH are not traced.
 */
export function assignmentsOf(tokens: Tokens, columnsOf: (table: string) => readonly string[]): Assignment[] {
  // INTO sets the target columns for the VALUES or SELECT that follows. Keywords inside parentheses are ignored.
  let columns: readonly string[] = [];
  return tokens.flatMap((token, i) => {
    if (token.depth > 0) return [];
    if (isWord(token, "INTO")) columns = insertedColumns(tokens, i + 1, columnsOf);
    if (isWord(token, "VALUES")) return listAt(tokens, i + 1).flatMap((row) => paired(columns, parenthesisedList(row)));
    if (isWord(token, "SET")) return listAt(tokens, i + 1).flatMap(parseSetItem);
    return isWord(token, "SELECT") ? paired(columns, resultExpressions(tokens, i + 1)) : [];
  });
}

/** Parses `[database.]table [AS alias] [(columns)]` from the index `at`, and returns the columns to be inserted. */
function insertedColumns(
  tokens: Tokens,
  at: number,
  columnsOf: (table: string) => readonly string[],
): readonly string[] {
  const hasDatabaseName = tokens[at + 1]?.text === ".";
  const nameAt = hasDatabaseName ? at + 2 : at;
  let next = nameAt + 1;
  if (isWord(tokens[next], "AS")) next += 2; // Skips `AS alias`.
  const hasColumnList = tokens[next]?.text === "(";
  return hasColumnList ? namesAt(tokens, next + 1) : columnsOf(nameOf(tokens[nameAt]) ?? "");
}

/** Parses one item of a SET clause, such as `a = 1` or `(a, b) = (1, 2)`. */
function parseSetItem(item: Tokens): Assignment[] {
  const equals = item.findIndex(({ text }) => text === "=");
  // SQLite also accepts `==`, which is two tokens.
  const value = item.slice(equals + (item[equals + 1]?.text === "=" ? 2 : 1));
  const columns = item[0]?.text === "(" ? namesAt(item, 1) : [nameOf(item[0]) ?? ""];
  if (columns.length === 1) return paired(columns, [value]);
  // With several columns, `value[0]` is an opening parenthesis, followed by a subquery or a list of expressions.
  if (isWord(value[1], "WITH", "VALUES")) return [];
  if (isWord(value[1], "SELECT")) return paired(columns, resultExpressions(value, 2));
  return paired(columns, parenthesisedList(value));
}

/**
 * Returns the result expressions of a SELECT. An expression that ends in a name is returned empty, because the name
 * could be an alias without AS.
 */
function resultExpressions(tokens: Tokens, at: number): Tokens[] {
  return listAt(tokens, isWord(tokens[at], "DISTINCT", "ALL") ? at + 1 : at).map((item) => {
    if (isWord(item.at(-2), "AS")) return item.slice(0, -2);
    const mayEndInAlias = item.length !== 1 && nameOf(item.at(-1)) !== undefined;
    return mayEndInAlias ? [] : item;
  });
}

/** Pairs columns with expressions. Returns nothing if their numbers differ, because of a `*` or a mistake. */
function paired(columns: readonly string[], expressions: readonly Tokens[]): Assignment[] {
  return columns.length === expressions.length
    ? columns.map((column, i) => ({ column, expression: expressions[i] ?? [] }))
    : [];
}

function namesAt(tokens: Tokens, at: number): string[] {
  return listAt(tokens, at).map(([name]) => nameOf(name) ?? "");
}

/** Returns the items of `(a, b, c)`. */
function parenthesisedList(tokens: Tokens): Tokens[] {
  return listAt(tokens, 1);
}

/** The items between commas, up to the next clause or the closing parenthesis. */
function listAt(tokens: Tokens, start: number): Tokens[] {
  const depth = tokens[start]?.depth ?? 0;
  const items: Token[][] = [[]];
  for (let at = start; at < tokens.length; at++) {
    const token = tokens[at];
    if (token === undefined || token.depth < depth) break;
    // The FROM in `a IS DISTINCT FROM b` does not start a clause.
    const isClause = isWord(token, ...CLAUSES) && !isWord(tokens[at - 1], "DISTINCT");
    if (token.depth === depth && (isClause || token.text === ";")) break;
    if (token.depth === depth && token.text === ",") items.push([]);
    else items.at(-1)?.push(token);
  }
  return items;
}
