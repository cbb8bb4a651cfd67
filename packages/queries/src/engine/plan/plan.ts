/**
 * Analyses the SELECT of a live query (a SQL subscription), and decides how its result is kept up to date. A simple
 * query is updated _by key_, which rereads only the changed rows; any other query runs again in full when one of its
 * tables changes. Queries that depend on the current time or on chance are rejected. A plan is plain data, because a
 * child process creates it, and the live-query thread uses it.
 */
import { AppError, messageOf, sizeOfValue, type SqlValue } from "@patina/base";
import {
  assertReadStatement,
  COPIES_MAX,
  type DeclaredSchema,
  maxValueCopies,
  isWord,
  numberParameters,
  parseSchema,
  tokenize,
} from "@patina/database/threads";
import type { Database } from "@patina/sqlite";
import { bindParameters, sqlWithRenamedParameters } from "../live-parameters.ts";
import type { QuerySpec } from "../query-spec.ts";
import { rejectCurrentTime } from "./current-time.ts";
import type { ConstantOf } from "./equalities.ts";
import { type KeyedPlan, keyedPlanOf } from "./keyed-plan.ts";
import { readProgram } from "./program.ts";
import { selectParts, type Tokens } from "./select-parts.ts";

export interface Plan {
  /** The query, with its parameters renamed to `@p1`, `@p2`, … */
  readonly sql: string;
  /** The values of those parameters. */
  readonly bound: Readonly<Record<string, SqlValue>>;
  readonly columns: readonly string[];
  readonly tables: readonly string[];
  /** The query reads something whose changes are not reported, so it runs again at intervals. */
  readonly isPolled: boolean;
  readonly isSorted: boolean;
  /** The statements for updates by key. Undefined if the query is too complex, and must always run again in full. */
  readonly keyed: KeyedPlan | undefined;
  /**
   * Whether the work for one row is known to be small. Updates by key require this as well as `keyed`, because they run
   * in the live-query thread, which cannot be killed if a statement takes too long.
   */
  readonly isCheap: boolean;
}

/**
 * A cheap query's limit for its SQL text, and for its parameters' total size. Compiling more would block the thread.
 */
const CHEAP_CHARS_MAX = 256 << 10;

/**
 * Matches the virtual tables that describe the database file. Their changes are not reported, so they must be polled.
 * Other virtual tables, such as json_each, depend only on their arguments.
 */
const FILE_INFO_TABLES = /^(pragma_\w+|dbstat)$/i;

/** Plans a query. Throws `subscription-unsupported` with the reason, `sql-error`, or SQLite's own error. */
export function planOf(db: Database, declared: DeclaredSchema, spec: QuerySpec): Plan {
  const tokens = selectTokens(spec.sql);
  const resultColumns = db.prepare(spec.sql).columns();
  if (declared.connectionFor(spec) !== db) {
    throw new AppError("subscription-unsupported", "a live query cannot read the schema", {
      hint: "Read it with an ordinary query, or from /v1/schema.",
    });
  }

  const { bound, toSql, constantOf } = renameParameters(declared, spec, tokens);
  const sql = toSql(tokens);

  // Find out what the query reads, from SQLite's bytecode and from the text of the query and its views.
  const { tables, readsInternalTables, hasVirtualTable, aggregates } = readProgram(db, sql, bound);
  const schemaSql = db.prepare("SELECT value FROM _patina_meta WHERE key = 'schema'").pluck().get();
  const schema = parseSchema(String(schemaSql));
  const queryAndViews = [tokens, ...declared.viewsIn(tokens).map((view) => view.tokens)];
  for (const tokenList of queryAndViews) rejectCurrentTime(tokenList, constantOf);
  const readsFileInfo = hasVirtualTable && queryAndViews.flat().some(({ value }) => FILE_INFO_TABLES.test(value));

  // The statements for updates by key are built from the query's clauses. `clauses` is undefined for a complex query.
  const isSorted = tokens.some((token) => token.depth === 0 && isWord(token, "ORDER"));
  const isRanked = isSorted && spec.form === "ranked"; // Clients get each row's position in the sort order.
  const clauses = selectParts(tokens, schema.tables);
  const context = { sql, aggregates, isRanked, textOf: toSql, constantOf, compiles: (it: string) => compiles(db, it) };
  return {
    sql,
    bound,
    columns: resultColumns.map(({ name }) => name),
    tables,
    isPolled: readsInternalTables || readsFileInfo,
    isSorted,
    keyed: clauses === undefined ? undefined : keyedPlanOf(clauses, context),
    isCheap: sql.length <= CHEAP_CHARS_MAX && isCheap(tokens, constantOf),
  };
}

/** Renames the parameters to `@p1`, `@p2`, …, so that they keep their values when clauses are rearranged. */
function renameParameters(declared: DeclaredSchema, spec: QuerySpec, tokens: Tokens) {
  const parameters = numberParameters(tokens);
  const bound = bindParameters(
    parameters,
    declared.parametersOf(spec.sql).valuesOf(spec.params, spec.form !== "typed"),
  );
  /** Turns any part of the query back into SQL, with the new names. */
  const toSql = (tokenList: Tokens): string => sqlWithRenamedParameters(spec.sql, tokenList, parameters);
  /** The value of a parameter or a literal. Undefined for any other token. */
  const constantOf: ConstantOf = (token) =>
    token?.kind === "parameter" ? bound[`p${parameters.numberOf.get(token)}`] : literalValue(token);
  return { bound, toSql, constantOf };
}

/** The value of a string, or of an integer with up to 18 digits, which always fits into 64 bits. */
function literalValue(token: Tokens[number] | undefined): SqlValue | undefined {
  if (token === undefined) return undefined;
  if (token.kind === "string") return token.value;
  return /^\d{1,18}$/.test(token.text) ? BigInt(token.text) : undefined;
}

function isCheap(tokens: Tokens, constantOf: ConstantOf): boolean {
  const stringConstant = (token: Tokens[number] | undefined): string | undefined => {
    const value = constantOf(token);
    return typeof value === "string" ? value : undefined;
  };
  const parameterBytes = tokens.reduce(
    (sum, token) => sum + (token.kind === "parameter" ? sizeOfValue(constantOf(token) ?? null) : 0),
    0,
  );
  if (parameterBytes > CHEAP_CHARS_MAX) return false;
  // Even a short query can build a huge value, by copying a column many times, as in `name || name || name`.
  const afterFirstKeyword = tokens.slice(1);
  return maxValueCopies(afterFirstKeyword, stringConstant) <= COPIES_MAX;
}

function selectTokens(sql: string): Tokens {
  const tokens = tokenize(sql).filter(({ text }) => text !== ";");
  try {
    assertReadStatement(sql);
  } catch (cause) {
    throw new AppError("subscription-unsupported", messageOf(cause), { hint: "Subscribe to one SELECT." });
  }
  return tokens;
}

function compiles(db: Database, sql: string): boolean {
  try {
    return db.prepare(sql).readonly;
  } catch {
    return false; // The caller falls back to a plan that does not need this statement.
  }
}
