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
import { type CheapWrites, COPIED_BYTES_MAX, sizeOf } from "../sql/cheap-writes.ts";
import { foldName, isWord, nameOf, quoteName, type Token, tokenize } from "../sql/tokens.ts";
import type { Table } from "../tables/layout.ts";

/** Rows that one statement may visit, whether it changes them or not. */
export const VISITS_MAX = 1000;

/** Counts one visited row, and the bytes of the statement's text and parameters. */
const COUNT_ROW = "_patina_visit";
/** Counts the bytes of the statement's text and parameters, but no row. */
const COUNT_STATEMENT_BYTES = "_patina_weigh_given";
/** Counts the bytes of one stored value that the statement names. */
const COUNT_VALUE_BYTES = "_patina_weigh";
/** Counts the bytes of an updated row's other values. */
const COUNT_UNCHANGED_BYTES = "_patina_rewrite";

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
    db.function(COUNT_ROW, () => {
      if (++this.#visits > VISITS_MAX) throw tooCostly(`visits more than ${VISITS_MAX} rows`);
      return this.#addBytes(this.#copies * this.#statementBytes);
    });
    db.function(COUNT_STATEMENT_BYTES, () => this.#addBytes(this.#copies * this.#statementBytes));
    db.function(COUNT_VALUE_BYTES, (length: unknown) => this.#addBytes(this.#copies * Number(length)));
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

// Rewriting a statement.

/**
 * Gives every UPDATE and DELETE a counting WHERE clause, including the DO UPDATE of an upsert. For example,
 * `DELETE FROM t WHERE b = ?` becomes:
 *
 *   DELETE FROM t WHERE _patina_visit() AND _patina_weigh(octet_length(b)) AND (b = ?)
 */
function withCounts(sql: string, tokens: readonly Token[], table: Table): string {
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

interface WhereClause {
  /** The word UPDATE or DELETE to which the clause belongs. */
  readonly verb: Token;
  readonly isUpsert: boolean;
  /** The text after WHERE, or undefined if the user wrote no WHERE. */
  readonly userCondition: string | undefined;
  /** The clause's offsets in the SQL. If there is no WHERE, both are the offset at which it would go. */
  readonly start: number;
  readonly end: number;
}

/** Returns one clause for an UPDATE or DELETE, and one for each DO UPDATE of an upsert. */
function findWhereClauses(sql: string, tokens: readonly Token[]): WhereClause[] {
  const outsideParentheses = tokens.filter(({ depth }) => depth === 0);
  const clauses: WhereClause[] = [];
  for (const [at, verb] of outsideParentheses.entries()) {
    if (!isWord(verb, "UPDATE", "DELETE")) continue;
    const action = actionFrom(outsideParentheses, at);
    const end = action.at(-1)?.end ?? verb.end;
    const where = action.find((token) => isWord(token, "WHERE"));
    const userCondition = where === undefined ? undefined : sql.slice(where.end, end);
    const isUpsert = at > 0; // Only in `INSERT … DO UPDATE` is the verb not the first word.
    clauses.push({ verb, isUpsert, userCondition, start: where?.start ?? end, end });
  }
  return clauses;
}

/** The tokens from the UPDATE or DELETE at `start` up to the next ON CONFLICT, ORDER BY or LIMIT, or to the end. */
function actionFrom(tokens: readonly Token[], start: number): Token[] {
  const nextClauseAt = tokens.findIndex((token, i) => i > start && isWord(token, "ON", "ORDER", "LIMIT"));
  return nextClauseAt === -1 ? tokens.slice(start) : tokens.slice(start, nextClauseAt);
}

interface ColumnLengths {
  /** An expression for each column that the statement names, and so may copy several times. */
  readonly named: readonly string[];
  /** The same for all other columns, which an UPDATE copies once when it writes the row again. */
  readonly others: readonly string[];
}

function columnLengths(statement: readonly Token[], table: Table): ColumnLengths {
  const namesInStatement = new Set(statement.map((token) => foldName(nameOf(token) ?? "")));
  const isNamed = (column: string): boolean => namesInStatement.has(foldName(column));
  const namedGenerated = table.generated.filter(isNamed);
  // Naming a generated column counts as naming all ordinary columns, since it may use any of them.
  const namedOrdinary = namedGenerated.length > 0 ? table.insertColumns : table.insertColumns.filter(isNamed);
  const named = new Set([...namedOrdinary, ...namedGenerated]);
  const allColumns = [...table.key, ...table.values.map(({ column }) => column)];
  const others = allColumns.filter((column) => !named.has(column));
  return { named: [...named].map(lengthOf), others: others.map(lengthOf) };
}

/** The expression is cheap, because SQLite knows a stored value's length without reading the value. */
function lengthOf(column: string): string {
  return `octet_length(${quoteName(column)})`;
}
