/**
 * Keeps a user's SQL write from blocking the agent's main thread, as an UPDATE that scans a huge table would.
 *
 * The WHERE clause gets calls of SQL functions that `WriteCounter` implements. They are always true, but count rows and
 * bytes, and throw at a limit. For example, `DELETE FROM t WHERE b = ?` becomes:
 *
 *   DELETE FROM t WHERE _patina_visit() AND _patina_weigh(octet_length(b)) AND (b = ?)
 */
import { isWord, type Token } from "../sql/tokens.js";
import type { Table } from "../tables/layout.js";
import { type ColumnLengths, columnLengths } from "./column-lengths.js";
import { findWhereClauses } from "./where-clauses.js";

/** Counts one visited row, and the bytes of the statement's text and parameters. */
export const COUNT_ROW = "_patina_visit";
/** Counts the bytes of the statement's text and parameters, but no row. */
export const COUNT_STATEMENT_BYTES = "_patina_weigh_given";
/** Counts the bytes of one stored value that the statement names. */
export const COUNT_VALUE_BYTES = "_patina_weigh";
/** Counts the bytes of an updated row's other values. */
export const COUNT_UNCHANGED_BYTES = "_patina_rewrite";

type WhereClause = ReturnType<typeof findWhereClauses>[number];

/** Gives every UPDATE and DELETE a counting WHERE clause, including the DO UPDATE of an upsert. */
export function withCounts(sql: string, tokens: readonly Token[], table: Table): string {
  const lengths = columnLengths(tokens, table);
  let rewritten = "";
  let copiedUpTo = 0;
  for (const clause of findWhereClauses(sql, tokens)) {
    rewritten += `${sql.slice(copiedUpTo, clause.start)} WHERE ${countingCondition(clause, tokens, lengths)} `;
    copiedUpTo = clause.end;
  }
  return rewritten + sql.slice(copiedUpTo);
}

function countingCondition(clause: WhereClause, tokens: readonly Token[], lengths: ColumnLengths): string {
  const { verb, isUpsert, userCondition } = clause;
  const terms: string[] = [];

  if (!isUpsert) {
    // The statement may scan any number of rows, and may copy its text and parameters for each row.
    terms.push(`${COUNT_ROW}()`);
  } else if (givesValuesAfter(verb, tokens)) {
    // An upsert visits only the rows that it lists. But `DO UPDATE SET a = ?` still copies a value for each row.
    terms.push(`${COUNT_STATEMENT_BYTES}()`);
  }

  // Each named column needs its own term, because SQLite first runs the terms that an index can answer. With an index
  // on `b`, the user's condition on `b` would run before a combined term for `a` and `b`. If that condition rejected a
  // row, SQLite would have read `b` without counting its bytes.
  for (const length of lengths.named) terms.push(`${COUNT_VALUE_BYTES}(${length})`);

  if (userCondition !== undefined) terms.push(`(${userCondition})`);

  // An UPDATE writes the whole of a matching row again, so count its other columns too.
  if (isWord(verb, "UPDATE")) terms.push(`${COUNT_UNCHANGED_BYTES}(${lengths.others.join()})`);
  return terms.join(" AND ");
}

function givesValuesAfter(verb: Token, tokens: readonly Token[]): boolean {
  const valueKinds = ["parameter", "string", "blob"];
  return tokens.some(({ kind, start }) => start > verb.start && valueKinds.includes(kind));
}
