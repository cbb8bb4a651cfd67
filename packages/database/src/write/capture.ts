/**
 * Finds out which rows a user's SQL touches, so that they can be given timestamps and replicated. TEMP triggers report
 * each touched key, and the caller reads each row once at the end. TEMP triggers belong to one connection, so they do
 * not slow down object writes and replicated changes, which use another.
 *
 * An updated row still has its old clock (timestamp and hash), because users' SQL cannot set those columns. The
 * triggers therefore report the clock only when a row leaves its key, through a DELETE or an UPDATE of the key. They
 * also report the hidden columns then, because a REPLACE deletes the row and inserts it again without them.
 */
import { AppError, must, type SqlValue } from "@patina/base";
import type { Database, PreparedStatement } from "@patina/sqlite";
import { CLOCK_COLUMNS, type Table } from "../tables/layout.js";
import { encodeKey, rowId } from "../rows/row-codec.js";
import { clockOf, type HashedClock, ownerName } from "../rows/rows.js";
import { assertKeyText } from "../rows/unicode.js";
import { quoteName } from "../sql/tokens.js";

export interface TouchedRow {
  readonly table: Table;
  readonly key: readonly SqlValue[];
  readonly keyBytes: Uint8Array;
  /** The clock of the row that was deleted or moved away from this key; undefined if there was none. */
  gone: HashedClock | undefined;
  /** A row was moved here from another key, and still has the clock from there. */
  isMovedHere: boolean;
  /** The row's app before the write; undefined if it did not change. */
  appBefore: { readonly app: string | undefined } | undefined;
  /** The hidden columns of a row that was deleted; undefined if none was, or if the table has none. */
  hiddenWas: readonly SqlValue[] | undefined;
  /** The row's owner before the write; undefined if it did not change. */
  ownerWas: { readonly owner: string | undefined } | undefined;
}

const TOUCH = "_patina_touch";

/** What triggers report. `inserting` and `inserted` exist only for tables whose keys SQLite would generate. */
const EVENT = {
  written: 0n,
  gone: 1n,
  movedHere: 2n,
  appChanged: 3n,
  ownerChanged: 4n,
  inserting: 5n,
  inserted: 6n,
} as const;

/** A BEFORE INSERT trigger sees this key if SQLite is going to generate one. */
const NO_KEY = -1n;

export class Capture {
  readonly #db: Database;
  readonly #hasTrigger: PreparedStatement;
  /** The tables whose triggers are committed. `#uncommitted` has those whose triggers a rollback may have removed. */
  readonly #watched = new Set<Table>();
  readonly #uncommitted = new Set<Table>();
  readonly #tables: readonly Table[];
  readonly #eventsMax: number;
  /** The row that is being inserted seems to have no key. */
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
   * Ensures that a table has its triggers. Call it before each statement. Triggers are created on demand, because
   * creating them for a thousand tables would take seconds at every start and schema change.
   */
  watch(table: Table): void {
    if (this.#watched.has(table)) return;
    this.#uncommitted.add(table);
    if (this.#hasTrigger.get(table.name) === undefined) createTriggers(this.#db, table, this.#tables.indexOf(table));
  }

  /** Records which of the new triggers have been committed. Call it between transactions. */
  confirmTriggers(): void {
    for (const table of this.#uncommitted) if (this.#hasTrigger.get(table.name) !== undefined) this.#watched.add(table);
    this.#uncommitted.clear();
  }

  /** Recreates the triggers that a rollback has removed, so that later transactions can reuse them. */
  restore(): void {
    for (const table of this.#uncommitted) this.watch(table);
    this.confirmTriggers();
  }

  /** Starts to capture, and forgets earlier events. */
  start(): void {
    this.#events = [];
  }

  /** Ends the capture. Returns each touched row once, in the order of the first touch. */
  take(): TouchedRow[] {
    const touched = new Map<string, TouchedRow>();
    const events = this.#events ?? [];
    this.#events = undefined;
    for (const event of events) this.#applyEvent(event, touched);
    return [...touched.values()];
  }

  /** The SQL function that every trigger calls. It only collects the event, which `take` evaluates later. */
  #onTrigger(event: SqlValue[]): null {
    if (this.#events === undefined) return null;
    const [kind, index, key] = event;
    if (kind === EVENT.inserting) {
      this.#isWithoutKey = key === NO_KEY;
      return null;
    }
    // If the key was -1 before the insert and is something else afterwards, SQLite has generated it.
    if (kind === EVENT.inserted && this.#isWithoutKey && key !== NO_KEY) {
      throw keyGenerated(must(this.#tables[Number(index)], "a captured table"));
    }
    if (this.#events.length >= this.#eventsMax) {
      throw new AppError("transaction-too-large", `the transaction touches rows more than ${this.#eventsMax} times`, {
        hint: "Split it into smaller transactions.",
      });
    }
    this.#events.push(event);
    return null;
  }

  /**
   * Merges one trigger event into `touched`. An event consists of its kind, the table's index and the key. For a row
   * that is gone, the clock, the app, the owner and the hidden columns follow.
   */
  #applyEvent(event: readonly SqlValue[], touched: Map<string, TouchedRow>): void {
    const table = must(this.#tables[Number(event[1])], "a captured table");
    const [kind] = event;
    const afterKey = 2 + table.key.length;
    const row = touch(touched, table, event.slice(2, afterKey));
    // Each field keeps its first value (`??=`), which describes the row as it was before the transaction.
    if (kind === EVENT.gone) {
      const appAt = afterKey + CLOCK_COLUMNS.length;
      const ownerAt = appAt + 1;
      // A row that was moved here has the clock and the hidden columns of another key.
      if (!row.isMovedHere) {
        row.gone ??= clockOf(event, afterKey);
        row.hiddenWas ??= hiddenIn(event, ownerAt + 1);
      }
      row.appBefore ??= { app: appOf(event[appAt]) };
      row.ownerWas ??= { owner: ownerName(event[ownerAt]) };
    } else if (kind === EVENT.movedHere) {
      row.isMovedHere = true;
      row.appBefore ??= { app: undefined };
      row.ownerWas ??= { owner: undefined };
    } else if (kind === EVENT.appChanged) {
      row.appBefore ??= { app: appOf(event[afterKey]) };
    } else if (kind === EVENT.ownerChanged) {
      row.ownerWas ??= { owner: ownerName(event[afterKey]) };
    }
  }
}

/** Returns the entry for a key, and creates it on the first touch. */
function touch(touched: Map<string, TouchedRow>, table: Table, key: readonly SqlValue[]): TouchedRow {
  assertKeyText(key);
  const keyBytes = encodeKey(key);
  const id = rowId(table.name, keyBytes);
  let row = touched.get(id);
  if (row === undefined) {
    row = {
      table,
      key,
      keyBytes,
      isMovedHere: false,
      gone: undefined,
      hiddenWas: undefined,
      appBefore: undefined,
      ownerWas: undefined,
    };
    touched.set(id, row);
  }
  return row;
}

/** Generated keys are rejected, because two nodes could generate the same key, and one row would replace the other. */
function keyGenerated({ name, key }: Table): AppError {
  const [column = ""] = key;
  return new AppError("bad-request", `a row of ${name} has no ${column}`, {
    hint: "Set a value: two nodes could generate the same number, and one row would replace the other. Use random text ids instead.",
    details: { field: column },
  });
}

function hiddenIn(event: readonly SqlValue[], at: number): readonly SqlValue[] | undefined {
  return event.length > at ? event.slice(at) : undefined;
}

function appOf(value: SqlValue | undefined): string | undefined {
  return value === null || value === undefined ? undefined : String(value);
}

function createTriggers(db: Database, table: Table, index: number): void {
  const rows = quoteName(table.rowsTable);
  // An INTEGER PRIMARY KEY is the rowid, which has other names too.
  const rowids = ["rowid", "oid", "_rowid_"].filter((name) => !table.writable.has(name));
  const listOf = (names: readonly string[]): string => names.map(quoteName).join(", ");
  const keyOf = (row: string): string => table.key.map((name) => `${row}.${quoteName(name)}`).join(", ");
  const app = table.appColumn === undefined ? "NULL" : `OLD.${quoteName(table.appColumn)}`;
  const ownerColumn = table.values[table.ownerIndex]?.column;
  const owner = ownerColumn === undefined ? "NULL" : `OLD.${quoteName(ownerColumn)}`;
  const hidden = table.values.filter(({ isHidden }) => isHidden).map(({ column }) => `OLD.${quoteName(column)}`);
  const clock = CLOCK_COLUMNS.map((name) => `OLD.${name}`);
  // `#applyEvent` reads these arguments by position.
  const goneArgs = [keyOf("OLD"), ...clock, app, owner, ...hidden].join(", ");
  const isMoved = table.key.map((name) => `OLD.${quoteName(name)} IS NOT NEW.${quoteName(name)}`).join(" OR ");
  const onKeyUpdate = `AFTER UPDATE OF ${listOf([...table.key, ...rowids])}`;
  const trigger = (name: string, event: string, when: string, kind: bigint, args: string): void => {
    db.exec(`CREATE TEMP TRIGGER ${quoteName(`_patina_${name}_${table.name}`)} ${event} ON main.${rows}
      ${when === "" ? "" : `WHEN ${when}`} BEGIN SELECT ${TOUCH}(${kind}, ${index}, ${args}); END`);
  };
  if (table.isRowidKey) trigger("inserting", "BEFORE INSERT", "", EVENT.inserting, keyOf("NEW"));
  trigger("insert", "AFTER INSERT", "", table.isRowidKey ? EVENT.inserted : EVENT.written, keyOf("NEW"));
  trigger("delete", "AFTER DELETE", "", EVENT.gone, goneArgs);
  trigger("update", `AFTER UPDATE OF ${listOf([...table.insertColumns, ...rowids])}`, "", EVENT.written, keyOf("NEW"));
  // An UPDATE of the key is reported twice: the row leaves its old key, and arrives at the new one.
  trigger("leave", onKeyUpdate, isMoved, EVENT.gone, goneArgs);
  trigger("arrive", onKeyUpdate, isMoved, EVENT.movedHere, keyOf("NEW"));
  const onChange = (name: string, column: string | undefined, kind: bigint): void => {
    if (column === undefined) return;
    const quoted = quoteName(column);
    const isChanged = `OLD.${quoted} IS NOT NEW.${quoted}`;
    trigger(name, `AFTER UPDATE OF ${quoted}`, isChanged, kind, `${keyOf("OLD")}, OLD.${quoted}`);
  };
  onChange("app", table.appColumn, EVENT.appChanged);
  onChange("owner", ownerColumn, EVENT.ownerChanged);
}
