/**
 * An agent runs users' SQL in child processes, so that it can kill a runaway query. This is the main loop of such a
 * process. It runs one query at a time on a read-only connection, and also plans schema changes and makes trial runs
 * (_rehearsals_) of costly transactions. Rows are sent to the agent as batches of formatted lines, and only on request,
 * so that they do not pile up in memory for a slow client.
 */
import { AppError, must, type SqlValue, type Statement } from "@patina/base";
import type { TrialRunner } from "@patina/database";
import { assertNoSecretTables, sqlError } from "@patina/database/threads";
import type { Database, PreparedStatement } from "@patina/sqlite";
import { becomeExpendable } from "@patina/system";
import type { ReaderReply, ReaderRequest, ReaderSettings } from "./protocol.ts";
import { openMapped } from "./mapped-database.ts";

/**
 * Defines which SQL a listener accepts and how it formats rows, since Patina's API and the compatible APIs differ in
 * both.
 */
export interface Dialect {
  open?(db: Database): void;
  /**
   * Translates the client's SQL to SQLite's. The result is checked for secret tables, so `start` must not read any
   * table that it does not name.
   */
  translate?(sql: string): string;
  /** Checks, compiles and binds the query. Rows are arrays. */
  start(
    db: Database,
    sql: string,
    params: Statement["params"],
  ): { readonly columns: readonly string[]; readonly types?: readonly string[]; readonly rows: Iterator<unknown> };
  /** Formats one row, including its line break. `number` starts at 1. */
  line(number: number, cells: SqlValue[]): string;
}

/** A batch ends at this many characters, however few rows it has: JavaScript limits the length of a string. */
const BATCH_CHARS = 1 << 20;

export function serveQueries(dialect: Dialect): void {
  // Makes this process exit with the agent, and be the first that the kernel kills when memory runs out.
  becomeExpendable();
  let connection: Connection | undefined;
  const answer = async (request: ReaderRequest): Promise<void> => {
    try {
      if (request.kind === "open") {
        connection = new Connection(request.settings, dialect);
        // An empty rehearsal loads the code for writes, so that the first real one need not wait for it.
        if (request.settings.isForWrites) await connection.perform({ kind: "rehearse", statements: [] });
        process.send?.({ kind: "ready" } satisfies ReaderReply);
      } else if (request.kind === "cancel") connection?.endRead();
      else process.send?.(await must(connection, "an open database").perform(request));
    } catch (thrown) {
      connection?.endRead();
      const { code, message, hint, details } = errorOf(thrown);
      process.send?.({ kind: "failed", code, message, hint, details } satisfies ReaderReply);
    }
  };
  process.on("message", (request: ReaderRequest) => void answer(request));
}

interface Running {
  readonly rows: Iterator<unknown>;
  sent: number;
  /** An error that is held back until the next request, so that the rows before it are still delivered. */
  error?: AppError;
}

class Connection {
  readonly #settings: ReaderSettings;
  readonly #dialect: Dialect;
  readonly #db: Database;
  /** Makes the connection reload the schema. */
  readonly #reloadSchema: PreparedStatement;
  #running: Running | undefined;
  #trialRunner: TrialRunner | undefined;

  constructor(settings: ReaderSettings, dialect: Dialect) {
    this.#settings = settings;
    this.#dialect = dialect;
    this.#db = openMapped(settings.path);
    this.#reloadSchema = this.#db.prepare("SELECT 1 FROM sqlite_schema LIMIT 1");
    dialect.open?.(this.#db);
  }

  async perform(request: Exclude<ReaderRequest, { kind: "open" | "cancel" }>): Promise<ReaderReply> {
    // `@patina/database` is loaded on demand, because ordinary queries need only a small part of it.
    switch (request.kind) {
      case "start":
        this.#beginRead();
        return this.#startQuery(request);
      case "next":
        return this.#nextBatch(must(this.#running, "a running query"));
      case "plan": {
        this.#beginRead();
        const { planChange } = await import("@patina/database");
        const planned = planChange(this.#db, request.change);
        this.endRead();
        return { kind: "planned", planned };
      }
      case "rehearse":
        if (this.#trialRunner === undefined) {
          const database = await import("@patina/database");
          this.#trialRunner = new database.TrialRunner(this.#settings.path);
        }
        return { kind: "rehearsed", rehearsed: this.#trialRunner.run(request.statements) };
    }
  }

  /**
   * Starts the snapshot in which a query is both compiled and read. If the query were compiled with an older schema,
   * its column names would not match the rows.
   */
  #beginRead(): void {
    this.#db.exec("BEGIN");
    this.#reloadSchema.get();
  }

  #startQuery({ sql, params, mayReadSecrets }: Extract<ReaderRequest, { kind: "start" }>): ReaderReply {
    if (!mayReadSecrets) assertNoSecretTables(this.#dialect.translate?.(sql) ?? sql);
    const { rows, ...heading } = this.#dialect.start(this.#db, sql, params);
    this.#running = { rows, sent: 0 };
    return { kind: "started", ...heading };
  }

  /** Stops the running query, if there is one, and ends the read transaction. */
  endRead(): void {
    this.#running?.rows.return?.();
    this.#running = undefined;
    if (this.#db.inTransaction) this.#db.exec("ROLLBACK");
  }

  #nextBatch(query: Running): ReaderReply {
    if (query.error !== undefined) throw query.error;
    let lines = "";
    try {
      for (let count = 0; count < this.#settings.batchRows && lines.length < BATCH_CHARS; count++) {
        const { done, value } = query.rows.next();
        if (done === true) {
          this.endRead();
          return { kind: "rows", lines, isLast: true };
        }
        lines += this.#formatRow(++query.sent, value as SqlValue[]);
      }
    } catch (thrown) {
      query.error = errorOf(thrown);
    }
    return { kind: "rows", lines, isLast: false };
  }

  #formatRow(number: number, cells: SqlValue[]): string {
    const { rowsMax, rowBytesMax } = this.#settings;
    if (number > rowsMax) {
      throw new AppError("too-many", `the query has more than ${rowsMax} rows`, {
        hint: "Add a LIMIT or a narrower WHERE.",
      });
    }
    const line = this.#dialect.line(number, cells);
    if (Buffer.byteLength(line) <= rowBytesMax) return line;
    throw new AppError("row-too-large", `row ${number} of the answer has more than ${rowBytesMax} bytes`, {
      hint: "Select the values as several rows, not joined into one.",
    });
  }
}

function errorOf(thrown: unknown): AppError {
  return thrown instanceof AppError ? thrown : sqlError(thrown);
}
