/**
 * Runs a user's SQL statements, and works out which rows they have changed. Triggers (`Capture`) report the touched
 * keys, and each of those rows is then read once and compared with its previous hash. Rows that really changed are
 * returned as pending rows, which the caller gives a timestamp and replicates.
 */
import { AppError, type Statement } from "@patina/base";
import type { Capture } from "./capture.js";
import type { Origins } from "../log/origins.js";
import type { NeedsStamp, PendingRow } from "../rows/pending-row.js";
import type { TableRows } from "../rows/rows.js";
import { assertUnicode } from "../rows/unicode.js";
import { bindable } from "../sql/parameters.js";
import type { StatementCache } from "./statement-cache.js";
import { TouchedRowReader } from "./touched-row-reader.js";
import type { TouchedRow } from "./touched-rows.js";
import type { WriteCounter } from "./write-counter.js";

/**
 * The most bytes of changed rows that are read into memory. It is far above a transaction's size limit, so that most
 * oversized transactions get the regular error, which states their exact size.
 */
const READ_BYTES_MAX = 32 << 20;

/** Limits the cost of a transaction that runs on the main thread. */
interface Budget {
  /** Whether the transaction has run out of time. It is checked before each statement. */
  readonly isLate: () => boolean;
  readonly counter: WriteCounter;
}

export class CapturedWrites {
  readonly #capture: Capture;
  readonly #statements: StatementCache;
  readonly #rowReader: TouchedRowReader;

  /** `needsStamp` selects the touched rows that must be returned even if their values have not changed. */
  constructor(
    capture: Capture,
    statements: StatementCache,
    origins: Pick<Origins, "originOf">,
    tables: ReadonlyMap<string, TableRows>,
    needsStamp: NeedsStamp,
  ) {
    this.#capture = capture;
    this.#statements = statements;
    this.#rowReader = new TouchedRowReader(origins, tables, needsStamp);
  }

  /** Call it before a transaction begins. */
  confirmTriggers(): void {
    this.#capture.confirmTriggers();
  }

  /**
   * Runs the statements, and returns the rows that they changed. Throws SQLite's errors, or `sql-deadline` if the
   * budget is exceeded. The caller must then roll back.
   */
  run(statements: readonly Statement[], budget?: Budget): { pending: PendingRow[]; rowsAffected: number[] } {
    const rowsAffected: number[] = [];
    let touched;
    budget?.counter.beginTransaction();
    this.#capture.start();
    try {
      for (const statement of statements) {
        if (budget?.isLate() === true) throw new AppError("sql-deadline", "the transaction has used up its time");
        rowsAffected.push(this.#runStatement(statement, budget?.counter));
      }
    } finally {
      touched = this.#capture.take();
    }
    return { pending: this.#pendingRows(touched), rowsAffected };
  }

  #runStatement(statement: Statement, counter: WriteCounter | undefined): number {
    counter?.beginStatement(statement);
    const { compiled, table, checkPlan } = this.#statements.get(statement, counter);
    this.#capture.ensureTriggers(table);
    for (const value of Object.values(statement.params)) assertUnicode(value, "a parameter");
    const values = bindable(statement);
    // For a statement with a budget, this throws if SQLite's plan would do work that cannot be counted.
    checkPlan?.(values);
    return compiled.run(...values).changes;
  }

  #pendingRows(touched: readonly TouchedRow[]): PendingRow[] {
    let bytes = 0;
    return touched.flatMap((it) => {
      if (bytes > READ_BYTES_MAX) {
        const message = `the transaction changes more than ${READ_BYTES_MAX} bytes of rows`;
        throw new AppError("transaction-too-large", message, { hint: "Split it into smaller transactions." });
      }
      const row = this.#rowReader.readIfChanged(it);
      bytes += row?.state?.length ?? 0;
      return row ?? [];
    });
  }
}
