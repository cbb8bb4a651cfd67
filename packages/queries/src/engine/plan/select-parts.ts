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

/** Each clause without its keywords; empty if the query lacks it. */
export type SelectParts = Readonly<Record<(typeof CLAUSES)[number], Tokens>> & { readonly sources: readonly Source[] };

const JOIN_WORDS = ["NATURAL", "LEFT", "RIGHT", "FULL", "INNER", "OUTER", "CROSS"];

/**
 * Returns undefined unless the query is a single SELECT without subqueries, in which all inner joins come before any
 * left join.
 */
export function selectParts(tokens: Tokens, tables: readonly Table[]): SelectParts | undefined {
  // An IN without parentheses names a table, which amounts to a subquery.
  const isNested = (token: Token, i: number): boolean =>
    (i > 0 && isWord(token, "SELECT", "VALUES")) || (isWord(token, "IN") && tokens[i + 1]?.text !== "(");
  if (!isWord(tokens[0], "SELECT") || tokens.some(isNested)) return undefined;
  const clauses: Record<(typeof CLAUSES)[number], Token[]> = {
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
  const sources = sourcesOf(clauses.FROM, tables);
  return sources === undefined ? undefined : { ...clauses, sources };
}

function clauseAt(tokens: Tokens, at: number): (typeof CLAUSES)[number] | undefined {
  const clause = tokens[at]?.depth === 0 ? CLAUSES.find((word) => isWord(tokens[at], word)) : undefined;
  // This FROM belongs to the operator IS DISTINCT FROM.
  if (clause === "FROM" && isWord(tokens[at - 1], "DISTINCT")) return undefined;
  // WINDOW can also be a column's name. It starts a clause only in the form `WINDOW name AS (`.
  const isColumn = clause === "WINDOW" && !(isWord(tokens[at + 2], "AS") && tokens[at + 3]?.text === "(");
  return isColumn ? undefined : clause;
}

function sourcesOf(from: Tokens, tables: readonly Table[]): Source[] | undefined {
  const sources: Source[] = [];
  let isOptional = false;
  for (const piece of splitAt(from, (token) => token.text === "," || isWord(token, "JOIN"))) {
    // A piece is one table with its alias and condition, followed from `end` on by the words of the next join, such as
    // LEFT.
    const end = piece.findLastIndex((token, i) => !isWord(token, ...JOIN_WORDS) || piece[i - 1]?.text === ".") + 1;
    const [first, second, third] = piece.slice(0, end);
    const table = tables.find(({ name }) => isNamed(first, name));
    // Punctuation after the name indicates a schema prefix or a table-valued function. Neither is supported.
    if (table === undefined || second?.kind === "punctuation") return undefined;
    // An inner join after a left join is not supported.
    if (!isOptional && sources.at(-1)?.isOptional === true) return undefined;
    const aliasToken = isWord(second, "AS") ? third : second;
    const alias = isWord(second, "ON", "USING", "INDEXED", "NOT") ? undefined : nameOf(aliasToken);
    const fromSoFar = from.filter(({ start }) => start <= (piece[end - 1]?.start ?? 0));
    sources.push({ table, alias: alias ?? table.name, isOptional, fromSoFar });
    const nextJoinWords = piece.slice(end);
    if (nextJoinWords.some((token) => isWord(token, "RIGHT", "FULL"))) return undefined;
    isOptional = nextJoinWords.some((token) => isWord(token, "LEFT"));
  }
  return sources.length === 0 ? undefined : sources;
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
  if (!isQualified && (tokens.length !== 1 || tokens[0]?.kind === "string" || isWord(tokens[0], "NULL")))
    return undefined;
  for (const source of sources) {
    const column = source.table.columns.find(({ name }) => isNamed(tokens.at(-1), name));
    if (column !== undefined && (!isQualified || isNamed(tokens[0], source.alias))) return { source, column };
  }
  return undefined;
}
