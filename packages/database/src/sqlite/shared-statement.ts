/**
 * An SQL statement that can be declared once, typically as a module constant, and run on any connection. A prepared
 * statement belongs to a single connection, so this class prepares and caches one for each connection on first use.
 */
import type { Database, PreparedStatement } from "@patina/sqlite";

export class SharedStatement {
  readonly #sql: string;
  readonly #setUp: (statement: PreparedStatement) => PreparedStatement;
  readonly #byConnection = new WeakMap<Database, PreparedStatement>();

  /** `setUp` configures the compiled statement, for example to return raw rows. */
  constructor(sql: string, setUp = (statement: PreparedStatement): PreparedStatement => statement) {
    this.#sql = sql;
    this.#setUp = setUp;
  }

  on(db: Database): PreparedStatement {
    let statement = this.#byConnection.get(db);
    if (statement === undefined) this.#byConnection.set(db, (statement = this.#setUp(db.prepare(this.#sql))));
    return statement;
  }
}
