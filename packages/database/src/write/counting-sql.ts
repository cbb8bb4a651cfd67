/**
 * Keeps a user's SQL write from blocking the agent's main thread, as an UPDATE that scans a huge table would.
 *
 * The statement is rewritten so that it reports its own cost while it runs. Each WHERE clause gets calls of SQL
 * functions that `WriteCounter` implements. They are always true, but count rows and bytes, and throw at a limit:
 *
 *   UPDATE t SET a = a || ? WHERE b = ?
 *   … WHERE _patina_visit() AND _patina_weigh(octet_length(a)) AND _patina_weigh(octet_length(b))
 *       AND (b = ?) AND _patina_rewrite(octet_length(c), …)
 *
 * A statement can copy a value several times for each row, as `SET a = a || a` does. The functions therefore multiply
 * a value's length by the most copies that the statement can make.
 */
import { foldName, isWord, nameOf, quoteName, type Token } from "../sql/tokens.js";
import type { Table } from "../tables/layout.js";

/** Counts one visited row, and the copies of the statement's own text and parameters for that row. */
export const VISIT = "_patina_visit";
/** Like `VISIT`, but counts only the bytes. */
export const WEIGH_GIVEN = "_patina_weigh_given";
/** Counts the copies of one stored value that the statement names, given its length. */
export const WEIGH = "_patina_weigh";
/** Counts the remaining columns of an updated row once, given their lengths. */
export const REWRITE = "_patina_rewrite";
/** The kinds of tokens through which a statement supplies values of its own. */
const VALUE_TOKEN_KINDS = ["parameter", "string", "blob"];

interface ColumnLengths {
  /** `octet_length(column)` for each column that the statement names. */
  readonly named: readonly string[];
  /** The same for all other columns. */
  readonly others: readonly string[];
}

/** Adds a counting WHERE clause to every UPDATE and DELETE, including the DO UPDATE of an upsert. */
export function withCounts(sql: string, tokens: readonly Token[], table: Table): string {
  const topLevelTokens = tokens.filter(({ depth }) => depth === 0);
  const lengths = lengthsOf(tokens, table);
  let rewritten = "";
  let copiedUpTo = 0;
  for (const [at, verb] of topLevelTokens.entries()) {
    if (!isWord(verb, "UPDATE", "DELETE")) continue;
    const clause = clauseFrom(topLevelTokens, at);
    const end = clause.at(-1)?.end ?? verb.end;
    const where = clause.find((token) => isWord(token, "WHERE"));
    const userCondition = where === undefined ? undefined : sql.slice(where.end, end);
    const isUpsert = at > 0; // Only in `INSERT … DO UPDATE` is the verb not the first word.
    const rowTerms = isUpsert ? upsertRowTerms(verb, tokens) : [`${VISIT}()`];
    const terms = [...rowTerms, ...withColumnTerms(userCondition, verb, lengths)];
    rewritten += `${sql.slice(copiedUpTo, where?.start ?? end)} WHERE ${terms.join(" AND ")} `;
    copiedUpTo = end;
  }
  return rewritten + sql.slice(copiedUpTo);
}

/**
 * An upsert's rows are listed in its text, so they need not be counted. However, a value in its DO UPDATE clause, as in
 * `DO UPDATE SET a = ?`, is copied for every row.
 */
function upsertRowTerms(verb: Token, tokens: readonly Token[]): string[] {
  const clauseHasValues = tokens.some(({ kind, start }) => start > verb.start && VALUE_TOKEN_KINDS.includes(kind));
  return clauseHasValues ? [`${WEIGH_GIVEN}()`] : [];
}

/** Surrounds the user's condition with the terms that count the bytes of stored values. */
function withColumnTerms(userCondition: string | undefined, verb: Token, { named, others }: ColumnLengths): string[] {
  // Each column gets a separate term, because SQLite first evaluates the terms that it can answer from an index alone.
  // With an index on `b`, a term that needed both `a` and `b` would never run for the rows that `b = ?` rejects.
  const terms = named.map((length) => `${WEIGH}(${length})`);
  if (userCondition !== undefined) terms.push(`(${userCondition})`);
  // An UPDATE writes the whole row again, including the columns that it does not name.
  if (isWord(verb, "UPDATE")) terms.push(`${REWRITE}(${others.join()})`);
  return terms;
}

/**
 * Returns SQL for the lengths of the columns that the statement names, and of all others. SQLite knows a stored value's
 * length without reading it. Naming a generated column counts as naming all columns, since it may use any of them.
 */
function lengthsOf(tokens: readonly Token[], table: Table): ColumnLengths {
  const names = new Set(tokens.map((token) => foldName(nameOf(token) ?? "")));
  const isNamed = (name: string): boolean => names.has(foldName(name));
  const generated = table.generated.filter(isNamed);
  const namedStored = generated.length > 0 ? table.insertColumns : table.insertColumns.filter(isNamed);
  const named = new Set([...namedStored, ...generated]);
  const others = [...table.key, ...table.values.map(({ column }) => column)].filter((name) => !named.has(name));
  const lengthOf = (name: string): string => `octet_length(${quoteName(name)})`;
  return { named: [...named].map(lengthOf), others: others.map(lengthOf) };
}

/** The tokens from the UPDATE or DELETE at `start` up to the next ON CONFLICT, ORDER BY or LIMIT, or to the end. */
function clauseFrom(tokens: readonly Token[], start: number): Token[] {
  const nextClauseAt = tokens.findIndex((token, i) => i > start && isWord(token, "ON", "ORDER", "LIMIT"));
  return nextClauseAt === -1 ? tokens.slice(start) : tokens.slice(start, nextClauseAt);
}
