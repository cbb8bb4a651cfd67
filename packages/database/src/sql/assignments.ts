/**
 * Finds out which expression an INSERT or UPDATE stores in which column. For `UPDATE t SET a = ?, b = b + 1`, it pairs
 * `a` with `?`, and `b` with `b + 1`. Callers use the pairs to check or convert values according to their column's
 * type. It works on tokens rather than a full parse, and leaves out whatever it cannot pair with certainty.
 */
import { splitAt, tokensInParentheses, verbIndexOf } from "./clauses.ts";
import { isWord, nameOf, type Token } from "./tokens.ts";

type Tokens = readonly Token[];

export interface Assignment {
  /** The column's name as the statement spells it. */
  readonly column: string;
  /** Empty if the expression is not known. */
  readonly expression: Tokens;
  /** The expression's first token, which may be known although its end is not. */
  readonly start: Token | undefined;
  /** Set if the expression is a result of a query, whose other clauses can refer to it. */
  readonly source?: { readonly query: SourceQuery; readonly position: number };
}

/** A query whose results are stored. Each of its SELECTs and rows of VALUES has an assignment for every column. */
export interface SourceQuery {
  readonly tokens: Tokens;
  /** Only the first row is stored, as in `SET (a, b) = (SELECT …)`. */
  readonly isOneRow: boolean;
}

const COMPOUND = ["UNION", "EXCEPT", "INTERSECT"];
const CLAUSES = ["FROM", "WHERE", "ON", "GROUP", "ORDER", "LIMIT", "RETURNING", ...COMPOUND];

/**
 * Returns the assignments in the order of the text. `columnsOf` supplies the columns for an INSERT without a column
 * list. Values that pass through a subquery in FROM or WITH are not traced.
 */
export function assignmentsOf(tokens: Tokens, columnsOf: (table: string) => readonly string[]): Assignment[] {
  return tokens.flatMap((token, i) => {
    if (token.depth > 0) return [];
    if (isWord(token, "INTO")) return parseInsert(tokens, i + 1, columnsOf);
    return isWord(token, "SET") ? listAt(tokens, i + 1).flatMap(parseSetItem) : [];
  });
}

/** Parses `[database.]table [AS alias] [(columns)] rows` from the index `at`. */
function parseInsert(tokens: Tokens, at: number, columnsOf: (table: string) => readonly string[]): Assignment[] {
  const hasDatabaseName = tokens[at + 1]?.text === ".";
  const nameAt = hasDatabaseName ? at + 2 : at;
  let next = nameAt + 1;
  if (isWord(tokens[next], "AS")) next += 2; // Skips `AS alias`.
  const hasColumnList = tokens[next]?.text === "(";
  const columns = hasColumnList ? namesAt(tokens, next + 1) : columnsOf(nameOf(tokens[nameAt]) ?? "");
  if (hasColumnList) next += tokensInParentheses(tokens, next).length + 2;
  const end = tokens.findIndex((_, i) => i >= next && endsInsertedRows(tokens, i));
  const rows = tokens.slice(next, end === -1 ? undefined : end);
  if (isWord(rows[0], "DEFAULT")) return [];
  return independentParts(rows).flatMap((part) => {
    const isList = isWord(part[0], "VALUES") && !part.some((it) => it.depth === 0 && isWord(it, ...COMPOUND));
    if (!isList) return parseQuery(columns, part, false);
    return listAt(part, 1).flatMap((row) => paired(columns, parenthesisedList(row)));
  });
}

/** Splits a query at each UNION ALL, unless its parts affect each other, as through UNION, EXCEPT or a shared LIMIT. */
function independentParts(query: Tokens): Tokens[] {
  const start = isWord(query[0], "WITH") ? verbIndexOf(query) : 0;
  const joinsParts = (token: Token, at: number): boolean =>
    token.depth === 0 && isWord(token, "ORDER", "LIMIT", ...COMPOUND) && !isWord(query[at + 1], "ALL");
  if (query.some(joinsParts)) return [query];
  const parts = splitAt(query.slice(start), (token) => isWord(token, "UNION"));
  return parts.map((part, at) => (at === 0 ? part : part.slice(1)));
}

/** A join's condition can also begin with a column that is called `conflict`. */
function endsInsertedRows(tokens: Tokens, at: number): boolean {
  const token = tokens[at];
  if (token?.depth !== 0) return false;
  const isUpsert =
    isWord(token, "ON") && isWord(tokens[at + 1], "CONFLICT") && /^(\(|DO)$/.test(tokens[at + 2]?.value ?? "");
  return isUpsert || token.text === ";";
}

function parseQuery(columns: readonly string[], tokens: Tokens, isOneRow: boolean): Assignment[] {
  const query = { tokens, isOneRow };
  const rows = tokens.flatMap((token, i): Assignment[][] => {
    if (token.depth !== tokens[0]?.depth) return [];
    if (isWord(token, "VALUES")) return listAt(tokens, i + 1).map((row) => paired(columns, parenthesisedList(row)));
    if (!isWord(token, "SELECT")) return [];
    const results = paired(columns, listAt(tokens, isWord(tokens[i + 1], "DISTINCT", "ALL") ? i + 2 : i + 1));
    return [results.map((it) => ({ ...it, expression: withoutAlias(it.expression) }))];
  });
  return rows.flatMap((row) => row.map((it, position) => ({ ...it, source: { query, position } })));
}

/** Parses one item of a SET clause, such as `a = 1` or `(a, b) = (1, 2)`. */
function parseSetItem(item: Tokens): Assignment[] {
  const equals = item.findIndex(({ text }) => text === "=");
  // SQLite also accepts `==`, which is two tokens.
  const value = item.slice(equals + (item[equals + 1]?.text === "=" ? 2 : 1));
  const columns = item[0]?.text === "(" ? namesAt(item, 1) : [nameOf(item[0]) ?? ""];
  if (columns.length === 1) return paired(columns, [value]);
  // With several columns, `value[0]` is an opening parenthesis, followed by a subquery or a list of expressions.
  if (isWord(value[1], "SELECT", "WITH", "VALUES")) return parseQuery(columns, tokensInParentheses(value, 0), true);
  return paired(columns, parenthesisedList(value));
}

/** A result that ends in a name is returned empty, because the name could be an alias without AS. */
function withoutAlias(result: Tokens): Tokens {
  if (isWord(result.at(-2), "AS")) return result.slice(0, -2);
  return result.length !== 1 && nameOf(result.at(-1)) !== undefined ? [] : result;
}

/** Pairs columns with expressions. No expression is known if their numbers differ, because of a `*` or a mistake. */
function paired(columns: readonly string[], expressions: readonly Tokens[]): Assignment[] {
  const known = columns.length === expressions.length ? expressions : [];
  return columns.map((column, i) => ({ column, expression: known[i] ?? [], start: known[i]?.[0] }));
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
