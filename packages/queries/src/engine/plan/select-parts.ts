/**
 * Splits the SELECT of a live query (a SQL subscription) into its clauses and tables, from which the planner builds the
 * statements for incremental updates. It supports only simple queries on plain tables; other queries are rerun in full
 * after each change. SQLite must have compiled the text first, because nothing here checks its syntax.
 */
import { isWord, nameOf, type parseSchema, splitAt, type Token } from "@patina/database/threads";

export type Tokens = readonly Token[];
export type Table = ReturnType<typeof parseSchema>["tables"][number];

/** One table in the FROM clause. */
export interface Source {
  readonly table: Table;
  /** The name that qualifies its columns. */
  readonly alias: string;
  /** Whether the table is on the right side of a LEFT JOIN. */
  readonly isOptional: boolean;
  /** The FROM clause up to the end of this source's ON or USING. */
  readonly fromSoFar: Tokens;
}

const CLAUSES = ["SELECT", "FROM", "WHERE", "GROUP", "HAVING", "WINDOW", "ORDER", "LIMIT"] as const;
type Clause = (typeof CLAUSES)[number];

/** Each clause without its keywords; empty if the query lacks it. */
export type SelectParts = Readonly<Record<Clause, Tokens>> & { readonly sources: readonly Source[] };

const JOIN_WORDS = ["NATURAL", "LEFT", "RIGHT", "FULL", "INNER", "OUTER", "CROSS"];

/**
 * Returns undefined unless the query is a single SELECT without subqueries, in which all inner joins come before any
 * left join.
 */
export function selectParts(tokens: Tokens, tables: readonly Table[]): SelectParts | undefined {
  if (!isWord(tokens[0], "SELECT") || hasSubquery(tokens)) return undefined;
  const clauses = splitIntoClauses(tokens);
  const sources = parseFrom(clauses.FROM, tables);
  return sources === undefined ? undefined : { ...clauses, sources };
}

function hasSubquery(tokens: Tokens): boolean {
  return tokens.some((token, i) => {
    // An IN without parentheses names a table, which amounts to a subquery.
    if (isWord(token, "IN")) return tokens[i + 1]?.text !== "(";
    return i > 0 && isWord(token, "SELECT", "VALUES");
  });
}

function splitIntoClauses(tokens: Tokens): Record<Clause, Tokens> {
  const clauses: Record<Clause, Token[]> = {
    SELECT: [],
    FROM: [],
    WHERE: [],
    GROUP: [],
    HAVING: [],
    WINDOW: [],
    ORDER: [],
    LIMIT: [],
  };
  let current = clauses.SELECT;
  for (const [i, token] of tokens.entries()) {
    // A clause's keyword is dropped, and so is the BY after GROUP or ORDER.
    const clause = clauseAt(tokens, i);
    if (clause !== undefined) current = clauses[clause];
    else if (token.depth > 0 || !isWord(tokens[i - 1], "GROUP", "ORDER")) current.push(token);
  }
  return clauses;
}

/** The clause that this token starts, if any. */
function clauseAt(tokens: Tokens, at: number): Clause | undefined {
  if (tokens[at]?.depth !== 0) return undefined; // The token is inside parentheses.
  const clause = CLAUSES.find((word) => isWord(tokens[at], word));
  // This FROM belongs to the operator IS DISTINCT FROM.
  if (clause === "FROM" && isWord(tokens[at - 1], "DISTINCT")) return undefined;
  // WINDOW can also be a column's name. It starts a clause only in the form `WINDOW name AS (`.
  const isColumn = clause === "WINDOW" && !(isWord(tokens[at + 2], "AS") && tokens[at + 3]?.text === "(");
  return isColumn ? undefined : clause;
}

/**
 * Splits the FROM clause at each comma and JOIN. `tasks t LEFT JOIN hosts h ON …` gives the pieces `tasks t LEFT` and
 * `hosts h ON …`, so the words at the end of a piece say how the next table is joined.
 */
function parseFrom(from: Tokens, tables: readonly Table[]): Source[] | undefined {
  const sources: Source[] = [];
  let isLeftJoined = false;
  for (const piece of splitAt(from, (token) => token.text === "," || isWord(token, "JOIN"))) {
    const { tableTokens, nextJoinWords } = splitOffJoinWords(piece);
    const namedTable = parseTableAndAlias(tableTokens, tables);
    const isInnerAfterLeft = !isLeftJoined && sources.at(-1)?.isOptional === true;
    if (namedTable === undefined || isInnerAfterLeft) return undefined;
    const lastTokenStart = tableTokens.at(-1)?.start ?? 0;
    const fromSoFar = from.filter(({ start }) => start <= lastTokenStart);
    sources.push({ ...namedTable, isOptional: isLeftJoined, fromSoFar });
    if (nextJoinWords.some((token) => isWord(token, "RIGHT", "FULL"))) return undefined;
    isLeftJoined = nextJoinWords.some((token) => isWord(token, "LEFT"));
  }
  return sources.length === 0 ? undefined : sources;
}

function splitOffJoinWords(piece: Tokens): { tableTokens: Tokens; nextJoinWords: Tokens } {
  // After a dot, as in `t.left`, the word is a column's name.
  const isJoinWord = (token: Token, i: number): boolean => isWord(token, ...JOIN_WORDS) && piece[i - 1]?.text !== ".";
  const end = piece.findLastIndex((token, i) => !isJoinWord(token, i)) + 1;
  return { tableTokens: piece.slice(0, end), nextJoinWords: piece.slice(end) };
}

/** Reads `hosts`, `hosts h` or `hosts AS h`, and ignores what follows. */
function parseTableAndAlias(tokens: Tokens, tables: readonly Table[]): Pick<Source, "table" | "alias"> | undefined {
  const [nameToken, afterName, afterAs] = tokens;
  const table = tables.find(({ name }) => isNamed(nameToken, name));
  // Punctuation after the name indicates a schema prefix or a table-valued function. Neither is supported.
  if (table === undefined || afterName?.kind === "punctuation") return undefined;
  if (isWord(afterName, "ON", "USING", "INDEXED", "NOT")) return { table, alias: table.name };
  const aliasToken = isWord(afterName, "AS") ? afterAs : afterName;
  return { table, alias: nameOf(aliasToken) ?? table.name };
}

/** Whether the token is this name. Like SQLite, it ignores the case of ASCII letters only. */
export function isNamed(token: Token | undefined, name: string): boolean {
  const fold = (text: string | undefined): string | undefined => text?.replace(/[A-Z]+/g, (it) => it.toLowerCase());
  return fold(nameOf(token)) === fold(name);
}

export interface SourceColumn {
  readonly source: Source;
  readonly column: Table["columns"][number];
}

/** The column that `app` or `m.app` names; undefined for any other expression. */
export function columnOf(tokens: Tokens, sources: readonly Source[]): SourceColumn | undefined {
  const isQualified = tokens.length === 3 && tokens[1]?.text === ".";
  const isLiteral = tokens[0]?.kind === "string" || isWord(tokens[0], "NULL");
  const isBareName = tokens.length === 1 && !isLiteral;
  if (!isQualified && !isBareName) return undefined;
  for (const source of sources) {
    if (isQualified && !isNamed(tokens[0], source.alias)) continue;
    const column = source.table.columns.find(({ name }) => isNamed(tokens.at(-1), name));
    if (column !== undefined) return { source, column };
  }
  return undefined;
}
