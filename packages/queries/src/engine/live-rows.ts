/**
 * Holds the result of one live query (a SQL subscription) as its clients know it, and turns updates into change events.
 * Rows are kept as the JSON text that was sent, so comparing two strings detects exactly the changes that clients can
 * see. The events have Corrosion's format, followed by the row's _rank_ (a number to sort by) if it has one:
 *
 *   {"change":["insert" | "update" | "delete", rowId, cells, changeId]}
 */
import { ranksAfter } from "./ranks.js";
import { bytesOf, type KeyedCells } from "./whole-runs.js";

export interface LiveRow {
  /** A small number that stays the same while the row is in the result. */
  readonly rowId: number;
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

/** What has happened since the last `take`. */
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

export class LiveRows {
  #rows = new Map<string, LiveRow>();
  #bytes = 0;
  #changeId: number;
  #lastRowId: number;
  #lines: string[] = [];
  #touched = new Map<number, LiveRow | undefined>();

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
    if (cells !== undefined) return void this.#put(oldRow, [key, cells], null, false);
    if (oldRow === undefined) return;
    this.#rows.delete(key);
    this.#bytes -= bytesOf(key, oldRow.cells);
    this.#touched.set(oldRow.rowId, undefined);
    this.#recordEvent("delete", oldRow);
  }

  /**
   * Replaces all rows with this result, and records the differences. It yields after each row, so that the caller can
   * let other queries run.
   */
  *replace(result: readonly KeyedCells[], { isFirst, isKeyless, isRanked }: Replacement): Generator<void> {
    const staying = new Set<LiveRow | undefined>();
    // `before[i]` is the existing row that `result[i]` replaces, if there is one.
    const before: (LiveRow | undefined)[] = [];
    for (const [key] of result) {
      before.push(this.#rows.get(key));
      staying.add(before.at(-1));
      yield;
    }
    const gone = new Set(this.rows().filter((row) => !staying.has(row)));
    if (isKeyless) yield* pairUp(result, before, gone);
    const ranks = isRanked ? ranksAfter(before.map((row) => row?.rank ?? undefined)) : [];
    const sorted = new Map<string, LiveRow>();
    for (const [i, keyedCells] of result.entries()) {
      const row = this.#put(before[i], keyedCells, ranks[i] ?? null, isFirst);
      sorted.set(row.key, row);
      yield;
    }
    for (const { key } of gone) yield this.set(key, undefined);
    this.#rows = sorted;
  }

  take(): RowChanges {
    const taken = { lines: this.#lines, rows: this.#touched, changeId: this.#changeId, lastRowId: this.#lastRowId };
    this.#lines = [];
    this.#touched = new Map();
    return taken;
  }

  /** Inserts a row, or replaces `oldRow` and keeps its id. With `isSilent`, no change event is recorded. */
  #put(oldRow: LiveRow | undefined, [key, cells]: KeyedCells, rank: number | null, isSilent: boolean): LiveRow {
    const looksSame = oldRow?.cells === cells && oldRow.rank === rank;
    if (looksSame && oldRow.key === key) return oldRow;
    if (oldRow !== undefined && oldRow.key !== key) this.#rows.delete(oldRow.key);
    this.#bytes += bytesOf(key, cells) - (oldRow === undefined ? 0 : bytesOf(oldRow.key, oldRow.cells));
    // If the key equals the cells, both fields refer to one string, so that the text is in memory only once.
    const row = { rowId: oldRow?.rowId ?? ++this.#lastRowId, key: key === cells ? cells : key, cells, rank };
    this.#rows.set(row.key, row);
    this.#touched.set(row.rowId, row);
    if (!isSilent && !looksSame) this.#recordEvent(oldRow === undefined ? "insert" : "update", row);
    return row;
  }

  #recordEvent(kind: "insert" | "update" | "delete", row: LiveRow): void {
    this.#lines.push(`{"change":["${kind}",${row.rowId},${row.cells},${++this.#changeId}${rankText(row)}]}\n`);
  }
}

/**
 * Pairs removed rows with added rows in a result without keys, so that clients see an update instead of a delete and an
 * insert. Two rows are paired if their first cells are equal, or if each is the only row of its result. A paired row is
 * moved from `gone` into `before`.
 */
function* pairUp(result: readonly KeyedCells[], before: (LiveRow | undefined)[], gone: Set<LiveRow>): Generator<void> {
  const nameOf = result.length === 1 && gone.size === 1 ? (): string => "" : firstCellOf;
  const byName = new Map<string, LiveRow>();
  for (const row of gone) yield void byName.set(nameOf(row.cells), row);
  for (const [i, [, cells]] of result.entries()) {
    const row = before[i] === undefined ? byName.get(nameOf(cells)) : undefined;
    if (row !== undefined && gone.delete(row)) before[i] = row;
    yield;
  }
}

function firstCellOf(cells: string): string {
  return JSON.stringify((JSON.parse(cells) as unknown[])[0]);
}

function rankText({ rank }: LiveRow): string {
  return rank === null ? "" : `,${rank}`;
}

export function liveRowLine(row: LiveRow): string {
  return `{"row":[${row.rowId},${row.cells}${rankText(row)}]}\n`;
}
