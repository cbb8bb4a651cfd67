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
import { ownerName } from "../rows/role-columns.ts";
import { clockOf, type HashedClock } from "../rows/row-clock.ts";
import { allowsSpellings, keyId } from "../rows/key-spellings.ts";
import { encodeKey } from "../rows/row-codec.ts";
import { assertKeyText } from "../rows/unicode.ts";
import { quoteName } from "../sql/tokens.ts";
import { CLOCK_COLUMNS, type Table } from "../tables/layout.ts";

/**
 * The SQL function to which each trigger passes an event, as a flat list: `kind, table index, ...key, ...details`.
 *
 *   CREATE TEMP TRIGGER … AFTER INSERT ON … BEGIN SELECT _patina_touch(0, 3, NEW."id"); END
 */
const TOUCH = "_patina_touch";

/**
 * The kinds of events. Their details preserve what the SQL destroys. A DELETE or REPLACE loses the row's clock and its
 * hidden columns, whereas an UPDATE cannot set either of them.
 */
const EVENT = {
  /** A row was inserted or updated. */
  written: 0n,
  /** A row was deleted, or moved to another key. The details are its clock, app, owning worker and hidden columns. */
  gone: 1n,
  /** An UPDATE of the key has moved a row to this key. */
  movedHere: 2n,
  /** The detail of these two is the previous app or owner. */
  appChanged: 3n,
  ownerChanged: 4n,
  /**
   * In a table whose key is the rowid, an INSERT reports these two instead of `written`. Comparing the key before and
   * after the INSERT shows whether SQLite has generated the key, which Patina rejects.
   */
  inserting: 5n,
  inserted: 6n,
} as const;

/** The position of the key in an event. */
const KEY_START = 2;

/** A BEFORE INSERT trigger sees this key if SQLite is going to generate one. */
const NO_KEY = -1n;

/**
 * The facts about a row before the transaction that the table no longer shows. For example, if the SQL changes the
 * row's app from `a` to `b` and then to `c`, this remembers `a`.
 */
export interface TouchedRow {
  readonly table: Table;
  /** The key as the first event spelled it. If the row existed before the transaction, that is its old spelling. */
  readonly key: readonly SqlValue[];
  readonly keyBytes: Uint8Array;
  /** The clock of the row that was deleted or moved away from this key; undefined if there was none. */
  removedClock: HashedClock | undefined;
  /** A row was moved here from another key, and still has the clock from there. */
  isMovedHere: boolean;
  /** The row's app before the write; undefined if it did not change, and `{ app: undefined }` if it had none. */
  appBefore: { readonly app: string | undefined } | undefined;
  /** The hidden columns of a row that was deleted; undefined if none was, or if the table has none. */
  hiddenBefore: readonly SqlValue[] | undefined;
  /** The row's owner before the write; undefined if it did not change. */
  ownerBefore: { readonly owner: string | undefined } | undefined;
}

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

// The triggers.

/** An empty WHEN clause. */
const ALWAYS = "";

function createTriggers(db: Database, table: Table, index: number): void {
  const rows = quoteName(table.rowsTable);
  const trigger = (name: string, event: string, whenClause: string, kind: bigint, args: string): void => {
    db.exec(`CREATE TEMP TRIGGER ${quoteName(`_patina_${name}_${table.name}`)} ${event} ON main.${rows}
      ${whenClause} BEGIN SELECT ${TOUCH}(${kind}, ${index}, ${args}); END`);
  };
  const ownerColumn = table.values[table.ownerIndex]?.column;
  const newKey = keyArguments(table, "NEW");
  const goneArgs = goneArguments(table, ownerColumn);

  if (table.isRowidKey) trigger("inserting", "BEFORE INSERT", ALWAYS, EVENT.inserting, newKey);
  trigger("insert", "AFTER INSERT", ALWAYS, table.isRowidKey ? EVENT.inserted : EVENT.written, newKey);
  trigger("delete", "AFTER DELETE", ALWAYS, EVENT.gone, goneArgs);
  trigger("update", afterUpdateOf(table, table.insertColumns), ALWAYS, EVENT.written, newKey);

  // An UPDATE of the key is reported twice: the row leaves its old key, and arrives at the new one.
  const onKeyUpdate = afterUpdateOf(table, table.key);
  trigger("leave", onKeyUpdate, whenChanged(table.key), EVENT.gone, goneArgs);
  trigger("arrive", onKeyUpdate, whenChanged(table.key), EVENT.movedHere, newKey);
  // An UPDATE from 1 to 1.0 moves no row, and all other triggers would report only the new spelling.
  if (allowsSpellings(table)) {
    const beforeKeyUpdate = `BEFORE UPDATE OF ${table.key.map(quoteName).join(", ")}`;
    const whenEqual = `WHEN NOT (${isChanged(table.key)})`;
    trigger("respell", beforeKeyUpdate, whenEqual, EVENT.written, keyArguments(table, "OLD"));
  }

  const reportOldValue = (name: string, column: string, kind: bigint): void => {
    const args = `${keyArguments(table, "OLD")}, ${oldValue(column)}`;
    trigger(name, `AFTER UPDATE OF ${quoteName(column)}`, whenChanged([column]), kind, args);
  };
  if (table.appColumn !== undefined) reportOldValue("app", table.appColumn, EVENT.appChanged);
  if (ownerColumn !== undefined) reportOldValue("owner", ownerColumn, EVENT.ownerChanged);
}

function keyArguments(table: Table, row: "OLD" | "NEW"): string {
  return table.key.map((name) => `${row}.${quoteName(name)}`).join(", ");
}

/** The order matters, because events are decoded by position. */
function goneArguments(table: Table, ownerColumn: string | undefined): string {
  const clock = CLOCK_COLUMNS.map((name) => `OLD.${name}`);
  const hidden = table.values.filter(({ isHidden }) => isHidden).map(({ column }) => oldValue(column));
  return [keyArguments(table, "OLD"), ...clock, oldValue(table.appColumn), oldValue(ownerColumn), ...hidden].join(", ");
}

/** NULL if the table has no such column. */
function oldValue(column: string | undefined): string {
  return column === undefined ? "NULL" : `OLD.${quoteName(column)}`;
}

function afterUpdateOf(table: Table, columns: readonly string[]): string {
  // An INTEGER PRIMARY KEY is the rowid, so `SET rowid = …` changes it too, unless a real column has that name.
  const rowids = ["rowid", "oid", "_rowid_"].filter((name) => !table.writable.has(name));
  return `AFTER UPDATE OF ${[...columns, ...rowids].map(quoteName).join(", ")}`;
}

function whenChanged(columns: readonly string[]): string {
  return `WHEN ${isChanged(columns)}`;
}

/** A column's own collation could hide a change from 'a' to 'A'. */
function isChanged(columns: readonly string[]): string {
  return columns.map((name) => `OLD.${quoteName(name)} IS NOT NEW.${quoteName(name)} COLLATE BINARY`).join(" OR ");
}

// From events to rows.

function touchedRows(events: readonly SqlValue[][], tables: readonly Table[]): TouchedRow[] {
  const touched = new Map<string, TouchedRow>();
  for (const event of events) {
    const tableIndex = Number(event[1]);
    const table = must(tables[tableIndex], "a captured table");
    const detailsAt = KEY_START + table.key.length;
    const entry = findOrAddEntry(touched, table, event.slice(KEY_START, detailsAt));
    applyEvent(entry, event, detailsAt);
  }
  return [...touched.values()];
}

function findOrAddEntry(touched: Map<string, TouchedRow>, table: Table, key: readonly SqlValue[]): TouchedRow {
  assertKeyText(key);
  const keyBytes = encodeKey(key);
  const id = keyId(table, { key, keyBytes });
  let row = touched.get(id);
  if (row === undefined) {
    row = {
      table,
      key,
      keyBytes,
      isMovedHere: false,
      removedClock: undefined,
      hiddenBefore: undefined,
      appBefore: undefined,
      ownerBefore: undefined,
    };
    touched.set(id, row);
  }
  return row;
}

/** Each field keeps its first value (`??=`), which describes the row as it was before the transaction. */
function applyEvent(row: TouchedRow, event: readonly SqlValue[], detailsAt: number): void {
  const [kind] = event;
  switch (kind) {
    case EVENT.gone: {
      const appAt = detailsAt + CLOCK_COLUMNS.length;
      const ownerAt = appAt + 1;
      const hiddenAt = ownerAt + 1;
      // A row that was moved here has the clock and the hidden columns of another key.
      if (!row.isMovedHere) {
        row.removedClock ??= clockOf(event, detailsAt);
        if (event.length > hiddenAt) row.hiddenBefore ??= event.slice(hiddenAt);
      }
      row.appBefore ??= { app: appName(event[appAt]) };
      row.ownerBefore ??= { owner: ownerName(event[ownerAt]) };
      break;
    }
    case EVENT.movedHere:
      row.isMovedHere = true;
      // Unless an earlier event says otherwise, this key had no row, and therefore no app or owner.
      row.appBefore ??= { app: undefined };
      row.ownerBefore ??= { owner: undefined };
      break;
    case EVENT.appChanged:
      row.appBefore ??= { app: appName(event[detailsAt]) };
      break;
    case EVENT.ownerChanged:
      row.ownerBefore ??= { owner: ownerName(event[detailsAt]) };
      break;
    default:
      // Any other event only says that the key was touched.
      break;
  }
}

function appName(value: SqlValue | undefined): string | undefined {
  return value === null || value === undefined ? undefined : String(value);
}
