/**
 * Reduces the events that triggers have reported during a user's SQL to one entry for each touched key.
 * An entry keeps those facts about the row before the transaction that the table no longer shows. For example, if the
 * SQL changes a row's app from `a` to `b` and then to `c`, the entry remembers `a`.
 *
 * An event is a flat array: `[kind, table index, ...key, ...details]`.
 *
 *   kind           what the SQL did                            details
 *   gone           deleted the row, or changed its key         ...clock columns, app, owner, ...hidden columns
 *   movedHere      changed another row's key to this one       none
 *   appChanged     changed the row's app                       the previous app
 *   ownerChanged   changed the worker that owns the row        the previous owner
 *
 * A row's clock is its timestamp and hash. Hidden columns were removed from the schema, but still have their data.
 */
import { must, type SqlValue } from "@patina/base";
import { CLOCK_COLUMNS, type Table } from "../tables/layout.js";
import { encodeKey, rowId } from "../rows/row-codec.js";
import { ownerName } from "../rows/role-columns.js";
import { clockOf, type HashedClock } from "../rows/row-clock.js";
import { assertKeyText } from "../rows/unicode.js";
import { EVENT } from "./capture-triggers.js";

export interface TouchedRow {
  readonly table: Table;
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

/** The position of the key in an event. */
const KEY_START = 2;

/** Returns each touched row once, in the order of the first touch. */
export function touchedRows(events: readonly SqlValue[][], tables: readonly Table[]): TouchedRow[] {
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
  const id = rowId(table.name, keyBytes);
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
