/**
 * Keeps a user's SQL write from blocking the agent's main thread, as an UPDATE that scans a huge table would.
 *
 * The WHERE clause gets calls of SQL functions that `WriteCounter` implements. They are always true, but count rows and
 * bytes, and throw at a limit. In a table with the columns a, b and c, `UPDATE t SET a = a || a WHERE b = ?` becomes:
 *
 *   UPDATE t SET a = a || a
 *   WHERE _patina_visit()                    -- counts the row
 *     AND _patina_weigh(octet_length(a))     -- counts the bytes of each column that the statement names
 *     AND _patina_weigh(octet_length(b))
 *     AND (b = ?)
 *     AND _patina_rewrite(octet_length(c))   -- counts the other columns, which SQLite writes again
 */
import { foldName, isWord, nameOf, quoteName, type Token } from "../sql/tokens.js";
import type { Table } from "../tables/layout.js";
import { findWhereClauses } from "./where-clauses.js";

/** Counts a stored value's length, times the most copies that the statement can make of it, as with `a || a`. */
export const WEIGH = "_patina_weigh";
/** The same for the bytes that the user has given: the statement's text and its parameters. */
export const WEIGH_GIVEN = "_patina_weigh_given";
/** Counts one row, and also does what `WEIGH_GIVEN` does. */
export const VISIT = "_patina_visit";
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
  const lengths = lengthsOf(tokens, table);
  let rewritten = "";
  let copiedUpTo = 0;
  for (const { verb, isUpsert, userCondition, start, end } of findWhereClauses(sql, tokens)) {
    const rowTerms = isUpsert ? upsertRowTerms(verb, tokens) : [`${VISIT}()`];
    const terms = [...rowTerms, ...withColumnTerms(userCondition, verb, lengths)];
    rewritten += `${sql.slice(copiedUpTo, start)} WHERE ${terms.join(" AND ")} `;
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
