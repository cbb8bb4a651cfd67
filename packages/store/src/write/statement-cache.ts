/** Users' writes, rewritten and compiled once. If the cache is full, the least recently used go. */
import { AppError, must, type Statement } from "@patina/base";
import type { Database, PreparedStatement } from "@patina/sqlite";
import type { StoreLimits } from "../sqlite/limits.js";
import { assertShortSql } from "../sqlite/text-limit.js";
import { rewriteWrite } from "../sql/write-statement.js";
import { assertUnicode } from "../rows/unicode.js";
import { sqlError } from "../sqlite/sqlite-error.js";
import type { Table } from "../tables/layout.js";
import { TypedStatements } from "./typed-values.js";

export interface CompiledWrite {
  readonly compiled: PreparedStatement<unknown[]>;
  /** The table that it writes. */
  readonly table: Table;
  readonly isTyped: boolean;
}

type FindTable = (name: string) => Table | undefined;

/** The text of all cached statements. Compiled, a statement takes up to fifty times its length. */
const CACHED_CHARS_MAX = 1 << 20;

export class StatementCache {
  readonly #db: Database;
  readonly #find: FindTable;
  readonly #limits: StoreLimits;
  readonly #typed: TypedStatements;
  readonly #statements = new Map<string, CompiledWrite>();
  #chars = 0;

  constructor(db: Database, find: FindTable, limits: StoreLimits) {
    this.#db = db;
    this.#typed = new TypedStatements(db);
    this.#find = find;
    this.#limits = limits;
  }

  /** Throws `sql-not-allowed` or `sql-error`. */
  get({ sql, typed }: Statement): CompiledWrite {
    const isTyped = typed === true;
    const cached = this.#statements.get(sql);
    if (cached?.isTyped === isTyped) {
      this.#statements.delete(sql);
      this.#statements.set(sql, cached);
      return cached;
    }
    const statement = this.#compile(sql, isTyped);
    if (cached === undefined) this.#chars += sql.length;
    this.#statements.set(sql, statement);
    for (const oldest of this.#statements.keys()) {
      if (this.#statements.size <= this.#limits.statementsCachedMax && this.#chars <= CACHED_CHARS_MAX) break;
      this.#statements.delete(oldest);
      this.#chars -= oldest.length;
    }
    return statement;
  }

  #compile(sql: string, isTyped: boolean): CompiledWrite {
    assertShortSql(sql, this.#limits.sqlBytesMax);
    assertUnicode(sql, "the SQL text");
    try {
      let found: Table | undefined;
      const plain = rewriteWrite(sql, (name) => (found = this.#find(name)));
      const table = must(found, "the table of a write");
      try {
        return {
          compiled: this.#db.prepare<unknown[]>(isTyped ? this.#typed.rewrite(plain, table) : plain),
          table,
          isTyped,
        };
      } catch (thrown) {
        this.#db.prepare(plain); // A syntax error must quote what the user wrote.
        throw thrown;
      }
    } catch (thrown) {
      throw thrown instanceof AppError ? thrown : sqlError(thrown);
    }
  }
}
