/**
 * Holds the result of one live query (a SQL subscription) as its clients know it, and turns updates into change events.
 * Rows are kept as the JSON text that was sent, so comparing two strings detects exactly the changes that clients can
 * see. The events have the format of Corrosion, a replicated SQLite service whose clients Patina supports. If a row has
 * a _rank_ (a number to sort by), it follows the change id:
 *
 *   {"change":["insert" | "update" | "delete", rowId, cells, changeId]}
 */
import { pairRemovedWithAdded } from "./keyless-rows.ts";
import { ranksAfter } from "./ranks.ts";
import { bytesOf, type KeyedCells } from "./whole-runs.ts";

export interface LiveRow {
  /** A small number that stays the same while the row is in the result. */
  readonly rowId: number;
  /** Recognises the row in the next result: its primary keys, its GROUP BY values, or else its cells. */
  readonly key: string;
  /** The row's values, as a JSON array. */
  readonly cells: string;
  readonly rank: number | null;
}

export interface Counters {
  /** The number of the last change. */
  readonly changeId: number;
  readonly lastRowId: number;
}

/** What has happened since the last `takePendingChanges`. */
export interface RowChanges extends Counters {
  readonly lines: readonly string[];
  /** The changed rows by their id. A deleted row is undefined. */
  readonly rows: ReadonlyMap<number, LiveRow | undefined>;
}

export interface Replacement {
  /** Whether this is the query's first result, whose rows produce no change events. */
  readonly isFirst: boolean;
  /**
   * Whether rows have no key of their own. Their cells then serve as the key, so a changed row arrives under a new key.
   */
  readonly isKeyless: boolean;
  readonly isRanked: boolean;
}

const NO_RANK = null;

export class LiveRows {
  #rows = new Map<string, LiveRow>();
  #bytes = 0;
  #changeId: number;
  #lastRowId: number;
  /** The change events and the changed rows that `takePendingChanges` has yet to hand out. */
  #pendingLines: string[] = [];
  #pendingRows = new Map<number, LiveRow | undefined>();

  constructor({ changeId, lastRowId }: Counters) {
    this.#changeId = changeId;
    this.#lastRowId = lastRowId;
  }

  get size(): number {
    return this.#rows.size;
  }

  /** The length of all rows' text. */
  get bytes(): number {
    return this.#bytes;
  }

  get changeId(): number {
    return this.#changeId;
  }

  /** Returns the rows in the order of the last `replace`, followed by the rows that were added since. */
  rows(): LiveRow[] {
    return [...this.#rows.values()];
  }

  /** Adds a row that was stored in the journal, without a change event. */
  restore(row: LiveRow): void {
    this.#bytes += bytesOf(row.key, row.cells);
    this.#rows.set(row.key, row);
  }

  /** Sets a row's cells, or deletes the row if `cells` is undefined. The delete event repeats the row's last cells. */
  set(key: string, cells: string | undefined): void {
    const oldRow = this.#rows.get(key);
    if (cells !== undefined) this.#put(oldRow, [key, cells], NO_RANK, "emit");
    else if (oldRow !== undefined) this.#delete(key, oldRow);
  }

  #delete(key: string, oldRow: LiveRow): void {
    this.#rows.delete(key);
    this.#bytes -= bytesOf(key, oldRow.cells);
    this.#pendingRows.set(oldRow.rowId, undefined);
    this.#recordEvent("delete", oldRow);
  }

  /**
   * Replaces all rows with this result, and records the differences. It yields after each row, so that the caller can
   * let other queries run.
   */
  *replace(result: readonly KeyedCells[], { isFirst, isKeyless, isRanked }: Replacement): Generator<void> {
    const survivingRows = new Set<LiveRow | undefined>();
    // `oldRows[i]` is the existing row that `result[i]` replaces, if there is one.
    const oldRows: (LiveRow | undefined)[] = [];
    for (const [key] of result) {
      const oldRow = this.#rows.get(key);
      oldRows.push(oldRow);
      survivingRows.add(oldRow);
      yield;
    }
    const removedRows = new Set(this.rows().filter((row) => !survivingRows.has(row)));
    // Without keys, an updated row looks removed and added. This moves such rows from `removedRows` into `oldRows`.
    if (isKeyless) yield* pairRemovedWithAdded(result, oldRows, removedRows);

    const events = isFirst ? "suppress" : "emit";
    const ranks = isRanked ? ranksAfter(oldRows.map((row) => row?.rank ?? undefined)) : [];
    const rowsInResultOrder = new Map<string, LiveRow>();
    for (const [i, keyedCells] of result.entries()) {
      const row = this.#put(oldRows[i], keyedCells, ranks[i] ?? NO_RANK, events);
      rowsInResultOrder.set(row.key, row);
      yield;
    }
    for (const { key } of removedRows) yield this.set(key, undefined);
    this.#rows = rowsInResultOrder;
  }

  takePendingChanges(): RowChanges {
    const taken = {
      lines: this.#pendingLines,
      rows: this.#pendingRows,
      changeId: this.#changeId,
      lastRowId: this.#lastRowId,
    };
    this.#pendingLines = [];
    this.#pendingRows = new Map();
    return taken;
  }

  /** Inserts a row, or replaces `oldRow` and keeps its id. */
  #put(
    oldRow: LiveRow | undefined,
    [key, cells]: KeyedCells,
    rank: number | null,
    events: "emit" | "suppress",
  ): LiveRow {
    const isSameForClients = oldRow?.cells === cells && oldRow.rank === rank;
    if (isSameForClients && oldRow.key === key) return oldRow;
    if (oldRow !== undefined) {
      this.#bytes -= bytesOf(oldRow.key, oldRow.cells);
      if (oldRow.key !== key) this.#rows.delete(oldRow.key); // A keyless row has changed its cells.
    }
    this.#bytes += bytesOf(key, cells);
    const rowId = oldRow?.rowId ?? ++this.#lastRowId;
    // If the key equals the cells, both fields refer to one string, so that the text is in memory only once.
    const row = { rowId, key: key === cells ? cells : key, cells, rank };
    this.#rows.set(row.key, row);
    this.#pendingRows.set(row.rowId, row);
    if (events === "emit" && !isSameForClients) this.#recordEvent(oldRow === undefined ? "insert" : "update", row);
    return row;
  }

  #recordEvent(kind: "insert" | "update" | "delete", row: LiveRow): void {
    this.#pendingLines.push(`{"change":["${kind}",${row.rowId},${row.cells},${++this.#changeId}${rankText(row)}]}\n`);
  }
}

function rankText({ rank }: LiveRow): string {
  return rank === null ? "" : `,${rank}`;
}

export function liveRowLine(row: LiveRow): string {
  return `{"row":[${row.rowId},${row.cells}${rankText(row)}]}\n`;
}
