/** Users' writes, rewritten and compiled once. If the cache is full, the least recently used go. */
import { AppError, must, type Statement } from "@patina/base";
import type { Database, PreparedStatement } from "@patina/sqlite";
import type { StoreLimits } from "../sqlite/limits.js";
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

export class StatementCache {
  readonly #db: Database;
  readonly #find: FindTable;
  readonly #limits: StoreLimits;
  readonly #typed: TypedStatements;
  readonly #statements = new Map<string, CompiledWrite>();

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
    this.#statements.set(sql, statement);
    const [oldest] = this.#statements.keys();
    if (this.#statements.size > this.#limits.statementsCachedMax && oldest !== undefined)
      this.#statements.delete(oldest);
    return statement;
  }

  #compile(sql: string, isTyped: boolean): CompiledWrite {
    const bytes = Buffer.byteLength(sql);
    if (bytes > this.#limits.sqlBytesMax) {
      const message = `the SQL text has ${bytes} bytes; at most ${this.#limits.sqlBytesMax} are allowed`;
      throw new AppError("bad-request", message, { hint: "Pass values as parameters." });
    }
    assertUnicode(sql, "the SQL text");
    try {
      let found: Table | undefined;
      const plain = rewriteWrite(sql, (name) => (found = this.#find(name)));
      const table = must(found, "the table of a write");
      const compiled = this.#db.prepare<unknown[]>(plain); // A syntax error must quote what the user wrote.
      const checked = isTyped ? this.#typed.rewrite(plain, table) : plain;
      return { compiled: checked === plain ? compiled : this.#db.prepare(checked), table, isTyped };
    } catch (thrown) {
      throw thrown instanceof AppError ? thrown : sqlError(thrown);
    }
  }
}
