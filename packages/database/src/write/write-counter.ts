/**
 * Counts the cost of users' SQL writes while they run on the agent's main thread, and aborts those that exceed a limit.
 * SQLite cannot be interrupted there, so a statement has to stop itself:
 *
 * 1. `rewrite` adds calls of counting functions to its WHERE clause, as in `WHERE _patina_visit() AND … AND (b = ?)`.
 * 2. For an UPDATE or DELETE, `checkPlan` verifies that SQLite's query plan calls them for every row that it visits.
 * 3. While the statement runs, the functions count visited rows and copied bytes, and throw `sql-deadline` at a limit.
 *
 * Bytes are an upper estimate: the size of each value that the statement uses, times the most copies that the
 * statement can make of one value, as `SET a = a || a` does.
 */
import { AppError, type Statement } from "@patina/base";
import type { Database, PreparedStatement } from "@patina/sqlite";
import { type CheapWrites, COPIED_BYTES_MAX, sizeOf } from "../sql/cheap-writes.js";
import { isWord, tokenize } from "../sql/tokens.js";
import type { Table } from "../tables/layout.js";
import {
  COUNT_UNCHANGED_BYTES,
  COUNT_ROW,
  COUNT_VALUE_BYTES,
  COUNT_STATEMENT_BYTES,
  withCounts,
} from "./counting-sql.js";

/** Rows that one statement may visit, whether it changes them or not. */
export const VISITS_MAX = 1000;

/**
 * The steps of a query plan that evaluate the counting functions for every row that they visit. MULTI-INDEX OR is
 * excluded because it can visit any number of rows before it evaluates the whole condition, and ANY because it skips
 * through an index. The list and sorting steps come from ORDER BY and LIMIT.
 */
const COUNTED_STEP = /^(?:(?:SEARCH|SCAN) (?!.*ANY\()|LIST SUBQUERY|CREATE BLOOM FILTER|USE TEMP B-TREE)/;

/** Returns one row for each step of a plan, such as `SEARCH t USING INDEX i (b=?)`. */
type ExplainStatement = PreparedStatement<unknown[], { detail: string }>;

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
  #statementBytes = 0;

  constructor(db: Database, cheap: CheapWrites) {
    this.#db = db;
    this.#cheap = cheap;
    // Counts a visited row. The statement's literals and parameters may be copied into every row, so they count too.
    db.function(COUNT_ROW, () => {
      if (++this.#visits > VISITS_MAX) throw tooCostly(`visits more than ${VISITS_MAX} rows`);
      return this.#addBytes(this.#copies * this.#statementBytes);
    });
    // For each row that an upsert updates: the literals and parameters, without counting a visit.
    db.function(COUNT_STATEMENT_BYTES, () => this.#addBytes(this.#copies * this.#statementBytes));
    // For each stored value that the statement names: the copies of that value.
    db.function(COUNT_VALUE_BYTES, (length: unknown) => this.#addBytes(this.#copies * Number(length)));
    // For each updated row: its other columns, which are written again once.
    db.function(COUNT_UNCHANGED_BYTES, { varargs: true }, (...lengths: unknown[]) =>
      this.#addBytes(lengths.reduce((sum: number, length) => sum + Number(length), 0)),
    );
  }

  /** Adds to the transaction's byte count. It returns 1, which is true in SQL, so that the term filters out no row. */
  #addBytes(bytes: number): 1 {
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
    this.#copies = this.#cheap.maxValueCopies(statement);
    this.#statementBytes = sizeOf(statement);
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
    const checkPlan = mayPlanChange ? this.#checkEveryRun(counted) : this.#checkOnce(counted);
    return { sql: counted, checkPlan };
  }

  #checkEveryRun(sql: string): CountedSql["checkPlan"] {
    let explain: ExplainStatement | undefined;
    return (values) => {
      explain ??= this.#explain(sql);
      assertCountedPlan(explain, values);
    };
  }

  #checkOnce(sql: string): CountedSql["checkPlan"] {
    let isVerified = false;
    return (values) => {
      if (isVerified) return;
      assertCountedPlan(this.#explain(sql), values);
      isVerified = true;
    };
  }

  #explain(sql: string): ExplainStatement {
    return this.#db.prepare<unknown[], { detail: string }>(`EXPLAIN QUERY PLAN ${sql}`);
  }
}

function assertCountedPlan(explain: ExplainStatement, values: readonly unknown[]): void {
  const steps = explain.all(...values);
  if (!steps.every(({ detail }) => COUNTED_STEP.test(detail))) throw tooCostly("has a plan that cannot be counted");
}

export function tooCostly(what: string): AppError {
  return new AppError("sql-deadline", `a statement ${what}, so it cannot run in the agent's own thread`);
}
