/**
 * Compiles users' write statements, and caches them by their SQL text. Before compiling, it redirects a statement to
 * the table that holds the rows, checks that this leaves its meaning unchanged, and optionally adds functions that count
 * its cost and check its values. When the cache is full, the least recently used statements are evicted.
 */
import { AppError, must, type Statement } from "@patina/base";
import type { Database, PreparedStatement } from "@patina/sqlite";
import { DeclaredSchema } from "../declared/declared-schema.ts";
import { assertUnicode } from "../rows/unicode.ts";
import { addJsonContains } from "../sql/json-contains.ts";
import type { JsonParameters } from "../sql/json-parameters.ts";
import { assertNoReservedStrings } from "../sql/reserved.ts";
import { rewriteWrite } from "../sql/write-statement.ts";
import type { DatabaseLimits } from "../sqlite/limits.ts";
import { sqlError } from "../sqlite/sqlite-error.ts";
import { assertShortSql } from "../sqlite/text-limit.ts";
import type { Table } from "../tables/layout.ts";
import { sinksOfAssignments, TypedStatements } from "./typed-values.ts";
import { type CountedSql, tooCostly, type WriteCounter } from "./write-counter.ts";

interface CompiledWrite {
  readonly compiled: PreparedStatement<unknown[]>;
  /** The table that it writes. */
  readonly table: Table;
  /** Whether the statement checks its values against the types of their columns. */
  readonly isTyped: boolean;
  /** Decides what its JSON parameters mean. */
  readonly parameters: JsonParameters;
  /** Set if the statement counts its cost. */
  readonly checkPlan: CountedSql["checkPlan"] | undefined;
}

type FindTable = (name: string) => Table | undefined;

/**
 * Limits the total text of the cached statements. A compiled statement needs up to fifty times its length in memory.
 */
const CACHED_CHARS_MAX = 1 << 20;

export class StatementCache {
  readonly #db: Database;
  readonly #find: FindTable;
  readonly #limits: DatabaseLimits;
  readonly #typed: TypedStatements;
  readonly #declared: DeclaredSchema;
  /** The statements by their SQL text, least recently used first. */
  readonly #statements = new Map<string, CompiledWrite>();
  /** The total length of the cached statements' texts. */
  #chars = 0;

  constructor(db: Database, find: FindTable, limits: DatabaseLimits) {
    this.#db = db;
    this.#typed = new TypedStatements(db);
    this.#declared = new DeclaredSchema(db);
    addJsonContains(db);
    this.#find = find;
    this.#limits = limits;
  }

  /**
   * Returns the compiled statement, which counts its own cost if `counter` is given. Throws `sql-not-allowed` or
   * `sql-error`, and `sql-deadline` if the statement cannot be counted.
   */
  get({ sql, typed }: Statement, counter?: WriteCounter): CompiledWrite {
    const isTyped = typed === true;
    const cached = this.#statements.get(sql);
    const isCachedWithCounting = cached?.checkPlan !== undefined;
    const needsCounting = counter !== undefined;
    if (cached?.isTyped === isTyped && isCachedWithCounting === needsCounting) {
      // Inserting the entry again makes it the most recently used.
      this.#statements.delete(sql);
      this.#statements.set(sql, cached);
      return cached;
    }
    const statement = this.#compile(sql, isTyped, counter);
    if (cached === undefined) this.#chars += sql.length;
    this.#statements.set(sql, statement);
    this.#evictOverLimit();
    return statement;
  }

  #compile(sql: string, isTyped: boolean, counter: WriteCounter | undefined): CompiledWrite {
    assertShortSql(sql, this.#limits.sqlBytesMax);
    assertUnicode(sql, "the SQL text");
    try {
      // `rewriteWrite` returns only the SQL, so the target table is captured from its lookup.
      let found: Table | undefined;
      const redirectedSql = rewriteWrite(sql, (name) => (found = this.#find(name)));
      const table = must(found, "the table of a write");
      assertNoReservedStrings(redirectedSql, (text) => this.#db.prepare(text));
      this.#declared.assertSameWrite(sql, table, redirectedSql);
      const parameters = this.#declared.parametersOf(sql, (tokens) => sinksOfAssignments(table, tokens));
      return { ...this.#compileWithChecks(redirectedSql, table, isTyped, counter), table, isTyped, parameters };
    } catch (thrown) {
      throw thrown instanceof AppError ? thrown : sqlError(thrown);
    }
  }

  #compileWithChecks(
    sql: string,
    table: Table,
    isTyped: boolean,
    counter: WriteCounter | undefined,
  ): Pick<CompiledWrite, "compiled" | "checkPlan"> {
    try {
      const counted = counter?.rewrite(sql, table);
      const text = counted?.sql ?? sql;
      const compiled = this.#db.prepare<unknown[]>(isTyped ? this.#typed.rewrite(text, table) : text);
      return { compiled, checkPlan: counted?.checkPlan };
    } catch (thrown) {
      // If the user's own SQL is invalid, this throws an error that quotes it without our additions.
      this.#db.prepare(sql);
      // The SQL itself is valid, so the added terms may have exceeded one of SQLite's limits.
      throw counter === undefined ? thrown : tooCostly("cannot be counted");
    }
  }

  #evictOverLimit(): void {
    for (const oldest of this.#statements.keys()) {
      if (this.#statements.size <= this.#limits.statementsCachedMax && this.#chars <= CACHED_CHARS_MAX) break;
      this.#statements.delete(oldest);
      this.#chars -= oldest.length;
    }
  }
}
