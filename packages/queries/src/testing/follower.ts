/** A strict client's copy of a live query's result. It throws at an event that cannot follow the earlier ones. */
import { assert, type SqlValue, valueToJson } from "@patina/base";

type Change = [kind: string, rowId: number, cells: unknown[], changeId: number, rank?: number];

interface Line {
  readonly columns?: string[];
  readonly row?: [rowId: number, cells: unknown[], rank?: number];
  readonly eoq?: { change_id: number };
  readonly change?: Change;
  readonly reset?: unknown;
  readonly error?: string;
}

export class Follower {
  /** Undefined until all rows have arrived. */
  changeId: number | undefined;
  changes = 0;
  resets = 0;
  error: string | undefined;
  readonly #rows = new Map<number, { readonly cells: string; readonly rank: number }>();
  #rest = "";

  /** Takes any piece of a stream. */
  take(text: string): void {
    const lines = (this.#rest + text).split("\n");
    this.#rest = lines.pop() ?? "";
    for (const line of lines) this.#apply(JSON.parse(line) as Line);
  }

  /** Forgets the half line at which a stream broke off. */
  onReconnect(): void {
    this.#rest = "";
    this.error = undefined;
  }

  /** In the order of their ranks, or sorted as text. */
  rows(isRanked = false): string[] {
    const rows = [...this.#rows.values()].sort((a, b) => a.rank - b.rank).map(({ cells }) => cells);
    return isRanked ? rows : rows.sort();
  }

  #apply({ columns, row, eoq, change, reset, error }: Line): void {
    this.error ??= error;
    if (reset !== undefined) [this.resets, this.changeId] = [this.resets + 1, undefined];
    if (columns !== undefined) {
      assert(this.changeId === undefined, "rows come again only after a reset");
      this.#rows.clear();
    }
    if (row !== undefined) this.#rows.set(row[0], { cells: JSON.stringify(row[1]), rank: row[2] ?? 0 });
    if (eoq !== undefined) this.changeId = eoq.change_id;
    if (change !== undefined) this.#change(change);
  }

  #change([kind, rowId, values, changeId, rank = 0]: Change): void {
    const [known, cells] = [this.#rows.get(rowId), JSON.stringify(values)];
    assert(changeId - 1 === this.changeId, "changes are numbered one by one");
    assert((known === undefined) === (kind === "insert"), "a row is inserted once, and there until deleted");
    assert(kind !== "delete" || known?.cells === cells, "a delete repeats the cells");
    this.changeId = changeId;
    this.changes++;
    if (kind === "delete") this.#rows.delete(rowId);
    else this.#rows.set(rowId, { cells, rank });
  }
}

/** Rows that SQLite has returned, in the form of `Follower.rows`. */
export function resultOf(rows: readonly (readonly SqlValue[])[], isRanked = false): string[] {
  const texts = rows.map((cells) => JSON.stringify(cells.map(valueToJson)));
  return isRanked ? texts : texts.sort();
}
