/**
 * To replicate a user's SQL, the agent must know which rows it touches. This file creates TEMP triggers that report
 * them. Each trigger passes an event to one SQL function: its kind, the table's index, the row's key, and any details.
 *
 *   CREATE TEMP TRIGGER … AFTER INSERT ON … BEGIN SELECT _patina_touch(0, 3, NEW."id"); END
 *
 * The details preserve what the SQL destroys. A DELETE or REPLACE loses the row's clock (its timestamp and hash), and
 * its hidden columns (those that have left the schema but keep their data). An UPDATE cannot set either of them.
 */
import type { Database } from "@patina/sqlite";
import { CLOCK_COLUMNS, type Table } from "../tables/layout.js";
import { quoteName } from "../sql/tokens.js";

export const TOUCH = "_patina_touch";

/** The kinds of events. */
export const EVENT = {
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

/** An empty WHEN clause. */
const ALWAYS = "";

export function createTriggers(db: Database, table: Table, index: number): void {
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
  const conditions = columns.map((name) => `OLD.${quoteName(name)} IS NOT NEW.${quoteName(name)}`);
  return `WHEN ${conditions.join(" OR ")}`;
}
