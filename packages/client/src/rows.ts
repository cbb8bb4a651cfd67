/** The rows of a live query, kept current by its events. */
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
  | { readonly mark: true }
  | { readonly error: string; readonly code?: string; readonly hint?: string };

export class LiveRows {
  #columns: readonly string[] = [];
  readonly #rows = new Map<number, { readonly cells: Cells; readonly rank: number }>();
  #isWhole = false;
  /** What the consumer has, as text; undefined before the first rows. */
  #told: string | undefined;
  /** The number of the last change; 0 until the rows are whole. */
  lastChange = 0;

  take(event: LiveEvent): void {
    if ("columns" in event) {
      this.#columns = event.columns;
      this.#rows.clear();
      this.#isWhole = false;
      this.lastChange = 0;
    } else if ("row" in event) {
      const [id, cells, rank = 0] = event.row;
      this.#rows.set(id, { cells, rank });
    } else if ("eoq" in event) {
      this.#isWhole = true;
      this.lastChange = event.eoq.change_id ?? 0;
    } else if ("change" in event) {
      const [kind, id, cells, number, rank = 0] = event.change;
      if (kind === "delete") this.#rows.delete(id);
      else this.#rows.set(id, { cells, rank });
      this.lastChange = number;
    }
  }

  /** True if the rows are whole and not those of the last time. After a broken connection the same rows may come again. */
  takeNews(): boolean {
    if (!this.#isWhole) return false;
    const text = JSON.stringify(this.#sorted());
    const isNews = text !== this.#told;
    this.#told = text;
    return isNews;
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
