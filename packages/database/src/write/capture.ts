/**
 * Finds out which rows a user's SQL touches, so that those rows can be given timestamps and replicated. It also rejects
 * an insert that leaves its INTEGER PRIMARY KEY to SQLite, because two nodes could generate the same key.
 *
 * TEMP triggers report each touched key. Such triggers belong to one connection, so they do not slow down object writes
 * and replicated changes, which use another connection.
 *
 * Call `start`, then `ensureTriggers` with each statement's table before running the statement, and finally `take`.
 */
import { AppError, must, type SqlValue } from "@patina/base";
import type { Database, PreparedStatement } from "@patina/sqlite";
import type { Table } from "../tables/layout.js";
import { createTriggers, EVENT, TOUCH } from "./capture-triggers.js";
import { type TouchedRow, touchedRows } from "./touched-rows.js";

/** A BEFORE INSERT trigger sees this key if SQLite is going to generate one. */
const NO_KEY = -1n;

export class Capture {
  readonly #db: Database;
  readonly #hasTrigger: PreparedStatement;
  /** The tables whose triggers are committed. */
  readonly #confirmedTables = new Set<Table>();
  /** The tables whose triggers a rollback may have removed. */
  readonly #unconfirmedTables = new Set<Table>();
  readonly #tables: readonly Table[];
  readonly #eventsMax: number;
  /** Whether the latest BEFORE INSERT trigger saw `NO_KEY`. */
  #isWithoutKey = false;
  /** What triggers have reported since `start`; undefined while nothing is captured. */
  #events: SqlValue[][] | undefined;

  /** A transaction is refused once it has touched rows more than `eventsMax` times. */
  constructor(db: Database, tables: readonly Table[], eventsMax: number) {
    this.#tables = tables;
    this.#eventsMax = eventsMax;
    // Without this, REPLACE deletes rows without firing triggers.
    db.pragma("recursive_triggers = ON");
    db.function(TOUCH, { varargs: true, safeIntegers: true }, (...event: unknown[]) =>
      this.#onTrigger(event as SqlValue[]),
    );
    this.#db = db;
    this.#hasTrigger = db.prepare("SELECT 1 FROM sqlite_temp_schema WHERE name = '_patina_insert_' || ?");
  }

  /**
   * Call it before each statement. Triggers are created on demand, because creating them for a thousand tables would
   * take seconds at every start and schema change.
   */
  ensureTriggers(table: Table): void {
    if (this.#confirmedTables.has(table)) return;
    // The triggers are created inside the user's transaction, so a rollback removes them again. Until `confirmTriggers`
    // has found them committed, check before each statement that they still exist.
    this.#unconfirmedTables.add(table);
    if (this.#hasTrigger.get(table.name) === undefined) createTriggers(this.#db, table, this.#tables.indexOf(table));
  }

  /** Records which of the new triggers have been committed. Call it between transactions. */
  confirmTriggers(): void {
    for (const table of this.#unconfirmedTables) {
      if (this.#hasTrigger.get(table.name) !== undefined) this.#confirmedTables.add(table);
    }
    this.#unconfirmedTables.clear();
  }

  /** Call it after a rollback, so that later transactions need not create the triggers again. */
  recreateRolledBackTriggers(): void {
    for (const table of this.#unconfirmedTables) this.ensureTriggers(table);
    this.confirmTriggers();
  }

  /** Starts to capture, and forgets earlier events. */
  start(): void {
    this.#events = [];
  }

  /** Ends the capture. Returns each touched row once, in the order of the first touch. */
  take(): TouchedRow[] {
    const events = this.#events ?? [];
    this.#events = undefined;
    return touchedRows(events, this.#tables);
  }

  /** The SQL function that every trigger calls. It collects the event for `take`, and rejects generated keys. */
  #onTrigger(event: SqlValue[]): null {
    if (this.#events === undefined) return null;
    const [kind, tableIndex, key] = event;
    // If SQLite could generate the table's keys, an insert is reported before (`inserting`) and after (`inserted`).
    if (kind === EVENT.inserting) {
      this.#isWithoutKey = key === NO_KEY;
      return null;
    }
    // `NO_KEY` before the insert is ambiguous, because a user may really insert the key -1. If the key is no longer -1
    // after the insert, SQLite has generated it.
    const isKeyGenerated = this.#isWithoutKey && key !== NO_KEY;
    if (kind === EVENT.inserted && isKeyGenerated) {
      throw keyGenerated(must(this.#tables[Number(tableIndex)], "a captured table"));
    }
    if (this.#events.length >= this.#eventsMax) {
      throw new AppError("transaction-too-large", `the transaction touches rows more than ${this.#eventsMax} times`, {
        hint: "Split it into smaller transactions.",
      });
    }
    this.#events.push(event);
    return null;
  }
}

function keyGenerated({ name, key }: Table): AppError {
  const [column = ""] = key;
  return new AppError("bad-request", `a row of ${name} has no ${column}`, {
    hint: "Set a value: two nodes could generate the same number, and one row would replace the other. Use random text ids instead.",
    details: { field: column },
  });
}
