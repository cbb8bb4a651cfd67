/**
 * Counts the cost of users' SQL writes while they run on the agent's main thread, and aborts those that exceed a limit.
 * SQLite cannot be interrupted there, so each WHERE clause is extended with functions that count rows and bytes, and
 * throw at the limit:
 *
 *   UPDATE t SET a = a || ? WHERE b = ?
 *   … WHERE _patina_visit() AND _patina_weigh(octet_length(a)) AND _patina_weigh(octet_length(b))
 *       AND (b = ?) AND _patina_rewrite(octet_length(c), …)
 *
 * SQLite first evaluates the terms that it can answer from an index alone. Each column therefore gets a separate
 * counting term, which is evaluated at that stage whenever the user's term for the column is.
 */
import { AppError, type Statement } from "@patina/base";
import type { Database, PreparedStatement } from "@patina/sqlite";
import { type CheapWrites, COPIED_BYTES_MAX, sizeOf } from "../sql/cheap-writes.js";
import { foldName, isWord, nameOf, quoteName, type Token, tokenize } from "../sql/tokens.js";
import type { Table } from "../tables/layout.js";

/** Rows that one statement may visit, whether it changes them or not. */
export const VISITS_MAX = 1000;

/** Counts one visited row, and the copies of the statement's own text and parameters for that row. */
const VISIT = "_patina_visit";
/** Like `VISIT`, but counts only the bytes. */
const WEIGH_GIVEN = "_patina_weigh_given";
/** Counts the copies of one stored value that the statement names, given its length. */
const WEIGH = "_patina_weigh";
/** Counts the remaining columns of an updated row once, given their lengths. */
const REWRITE = "_patina_rewrite";
/** The kinds of tokens through which a statement supplies values of its own. */
const GIVEN = ["parameter", "string", "blob"];

/**
 * The steps of a query plan that evaluate the counting functions for every row that they visit. MULTI-INDEX OR is
 * excluded because it can visit any number of rows before it evaluates the whole condition, and ANY because it skips
 * through an index. The list and sorting steps come from ORDER BY and LIMIT.
 */
const COUNTED_STEP = /^(?:(?:SEARCH|SCAN) (?!.*ANY\()|LIST SUBQUERY|CREATE BLOOM FILTER|USE TEMP B-TREE)/;

export interface CountedSql {
  readonly sql: string;
  /** Call it before each run. Throws `sql-deadline` if the plan for these values could escape the count. */
  readonly checkPlan: (values: readonly unknown[]) => void;
}

export class WriteCounter {
  readonly #db: Database;
  readonly #cheap: CheapWrites;
  #visits = 0;
  #bytes = 0;
  /** The most copies that the current statement makes of one value for each row. */
  #copies = 0;
  /** The size of the current statement's text and parameters. */
  #givenBytes = 0;

  constructor(db: Database, cheap: CheapWrites) {
    this.#db = db;
    this.#cheap = cheap;
    db.function(VISIT, () => {
      if (++this.#visits > VISITS_MAX) throw tooCostly(`visits more than ${VISITS_MAX} rows`);
      return this.#add(this.#copies * this.#givenBytes);
    });
    db.function(WEIGH_GIVEN, () => this.#add(this.#copies * this.#givenBytes));
    db.function(WEIGH, (length: unknown) => this.#add(this.#copies * Number(length)));
    db.function(REWRITE, { varargs: true }, (...lengths: unknown[]) =>
      this.#add(lengths.reduce((sum: number, length) => sum + Number(length), 0)),
    );
  }

  /** Adds to the transaction's byte count. It returns 1, which is true in SQL, so that the term filters out no row. */
  #add(bytes: number): 1 {
    this.#bytes += bytes;
    if (this.#bytes > COPIED_BYTES_MAX) throw tooCostly(`may copy more than ${COPIED_BYTES_MAX} bytes`);
    return 1;
  }

  /** Bytes count for a whole transaction, since one statement may build on the values of another. */
  beginTransaction(): void {
    this.#bytes = 0;
  }

  /** Throws `sql-deadline` for a statement whose cost cannot be counted. */
  beginStatement(statement: Statement): void {
    this.#visits = 0;
    this.#copies = this.#cheap.copiesOf(statement);
    this.#givenBytes = sizeOf(statement);
    if (this.#copies === Infinity) throw tooCostly("has a cost that cannot be counted");
  }

  /** Adds the counting functions to a statement that `beginStatement` has accepted. */
  rewrite(sql: string, table: Table): CountedSql {
    const tokens = tokenize(sql);
    while (tokens.at(-1)?.text === ";") tokens.pop();
    const counted = withCounts(sql, tokens, table);
    if (!isWord(tokens[0], "UPDATE", "DELETE")) return { sql: counted, checkPlan: () => undefined };
    // SQLite may choose a new plan for other parameter values. With OR, that plan could use several indexes, so it is
    // checked before every run.
    const mayPlanChange = tokens.some((token) => isWord(token, "OR"));
    let cachedExplain: PreparedStatement<unknown[], { detail: string }> | undefined;
    let isPlanVerified = false;
    const checkPlan = (values: readonly unknown[]): void => {
      if (isPlanVerified) return;
      const explain = cachedExplain ?? this.#db.prepare<unknown[], { detail: string }>(`EXPLAIN QUERY PLAN ${counted}`);
      if (mayPlanChange) cachedExplain = explain;
      if (!explain.all(...values).every(({ detail }) => COUNTED_STEP.test(detail)))
        throw tooCostly("has a plan that cannot be counted");
      isPlanVerified = !mayPlanChange;
    };
    return { sql: counted, checkPlan };
  }
}

/** Adds a counting WHERE clause to every UPDATE and DELETE, including the DO UPDATE of an upsert. */
function withCounts(sql: string, tokens: readonly Token[], table: Table): string {
  const topLevelTokens = tokens.filter(({ depth }) => depth === 0);
  const { named, others } = lengthsOf(tokens, table);
  let rewritten = "";
  let copiedUpTo = 0;
  for (const [at, verb] of topLevelTokens.entries()) {
    if (!isWord(verb, "UPDATE", "DELETE")) continue;
    const nextClauseAt = topLevelTokens.findIndex((token, i) => i > at && isWord(token, "ON", "ORDER", "LIMIT"));
    const clause = topLevelTokens.slice(at, nextClauseAt === -1 ? undefined : nextClauseAt);
    const end = clause.at(-1)?.end ?? verb.end;
    // An upsert's rows are listed in its text, so they need not be counted. Each row copies only its own values, unless
    // the DO UPDATE clause has parameters or literals, which are then copied for every row.
    const usesGiven = tokens.some(({ kind, start }) => start > verb.start && GIVEN.includes(kind));
    const where = clause.find((token) => isWord(token, "WHERE"));
    const isUpsert = at > 0;
    const terms = [
      ...(isUpsert ? [] : [`${VISIT}()`]),
      ...(isUpsert && usesGiven ? [`${WEIGH_GIVEN}()`] : []),
      ...named.map((length) => `${WEIGH}(${length})`),
      ...(where === undefined ? [] : [`(${sql.slice(where.end, end)})`]),
      // An UPDATE writes the whole row again, also the columns that it does not name.
      ...(isWord(verb, "UPDATE") ? [`${REWRITE}(${others.join()})`] : []),
    ];
    rewritten += `${sql.slice(copiedUpTo, where?.start ?? end)} WHERE ${terms.join(" AND ")} `;
    copiedUpTo = end;
  }
  return rewritten + sql.slice(copiedUpTo);
}

/**
 * Returns SQL for the lengths of the columns that the statement names, and of all others. SQLite knows a stored value's
 * length without reading it. Naming a generated column counts as naming all columns, since it may use any of them.
 */
function lengthsOf(tokens: readonly Token[], table: Table): { named: string[]; others: string[] } {
  const names = new Set(tokens.map((token) => foldName(nameOf(token) ?? "")));
  const isNamed = (name: string): boolean => names.has(foldName(name));
  const generated = table.generated.filter(isNamed);
  const named = new Set([...table.insertColumns.filter((name) => generated.length > 0 || isNamed(name)), ...generated]);
  const others = [...table.key, ...table.values.map(({ column }) => column)].filter((name) => !named.has(name));
  const lengthOf = (name: string): string => `octet_length(${quoteName(name)})`;
  return { named: [...named].map(lengthOf), others: others.map(lengthOf) };
}

export function tooCostly(what: string): AppError {
  return new AppError("sql-deadline", `a statement ${what}, so it cannot run in the agent's own thread`);
}
