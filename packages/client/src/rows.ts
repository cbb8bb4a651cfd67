/**
 * Maintains the result of a live query in the client. The agent first sends the columns, the rows and `eoq` (end of
 * query), and then an event for each changed row. A row's rank is its position in the query's order.
 */
export type Cells = readonly unknown[];

export type LiveEvent =
  | { readonly columns: readonly string[] }
  | { readonly row: readonly [id: number, cells: Cells, rank?: number] }
  | { readonly eoq: { readonly change_id?: number } }
  | {
      readonly change: readonly [
        kind: "insert" | "update" | "delete",
        id: number,
        cells: Cells,
        change: number,
        rank?: number,
      ];
    }
  /** Marks a point at which no transaction is half applied. `take` ignores it; the caller yields the rows there. */
  | { readonly mark: true }
  | { readonly error: string; readonly code?: string; readonly hint?: string };

export class LiveRows {
  #columns: readonly string[] = [];
  readonly #rows = new Map<number, { readonly cells: Cells; readonly rank: number }>();
  #hasInitialRows = false;
  /** The rows that the consumer last received, as JSON. Undefined before the first result. */
  #lastYielded: string | undefined;
  /** The number of the last change, or 0 until the initial rows are complete. */
  lastChange = 0;

  take(event: LiveEvent): void {
    if ("columns" in event) {
      this.#columns = event.columns;
      this.#rows.clear();
      this.#hasInitialRows = false;
      this.lastChange = 0;
    } else if ("row" in event) {
      const [id, cells, rank = 0] = event.row;
      this.#rows.set(id, { cells, rank });
    } else if ("eoq" in event) {
      this.#hasInitialRows = true;
      this.lastChange = event.eoq.change_id ?? 0;
    } else if ("change" in event) {
      const [kind, id, cells, changeNumber, rank = 0] = event.change;
      if (kind === "delete") this.#rows.delete(id);
      else this.#rows.set(id, { cells, rank });
      this.lastChange = changeNumber;
    }
  }

  /**
   * Whether the rows are complete, and have changed since the last call. After a reconnect, the same rows may arrive
   * again.
   */
  hasChangedSinceLastCheck(): boolean {
    if (!this.#hasInitialRows) return false;
    const text = JSON.stringify(this.#sorted());
    const hasChanged = text !== this.#lastYielded;
    this.#lastYielded = text;
    return hasChanged;
  }

  objects<T>(): T[] {
    return this.#sorted().map((cells) => objectOf<T>(this.#columns, cells));
  }

  #sorted(): Cells[] {
    return [...this.#rows.values()].sort((a, b) => a.rank - b.rank).map(({ cells }) => cells);
  }
}

export function objectOf<T>(columns: readonly string[], cells: Cells): T {
  return Object.fromEntries(columns.map((column, i) => [column, cells[i]])) as T;
}
