/** SQL that handles many rows at once. For a single row, calling a statement costs more than SQLite's own work. */

/** Each size needs its own prepared statement, so there are only a few. */
const BATCH_SIZES = [100, 20, 4, 1];

export class BatchSql {
  readonly #textFor: (size: number) => string;
  readonly #texts: Record<number, string> = {};

  /** `rowSql` writes the values of a batch's row, and `statementSql` wraps the resulting `VALUES` clause. */
  constructor(rowSql: (position: number) => string, statementSql: (values: string) => string) {
    this.#textFor = (size) => {
      const rows = Array.from({ length: size }, (_, position) => `(${rowSql(position)})`);
      return statementSql(`VALUES ${rows.join()}`);
    };
  }

  /** Splits the rows into batches, in order. `offset` is the index of a batch's first row. */
  *batches<T>(rows: readonly (readonly T[])[]): Generator<{ sql: string; params: T[]; offset: number }> {
    let offset = 0;
    for (const size of BATCH_SIZES) {
      for (; offset + size <= rows.length; offset += size) {
        const sql = (this.#texts[size] ??= this.#textFor(size));
        const params: T[] = [];
        // `flat` is several times slower.
        for (const row of rows.slice(offset, offset + size)) for (const value of row) params.push(value);
        yield { sql, params, offset };
      }
    }
  }
}
