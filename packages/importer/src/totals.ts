/**
 * Detects the row of totals that spreadsheets often have below a table. Importing that row as data would count every
 * value twice. The detector keeps a running sum of each column while a CSV file is read.
 */
import { AppError } from "@patina/base";
import type { CsvRecord } from "./csv-records.ts";
import { errorAtOffset } from "./csv-table.ts";

const LABEL = /^\s*((grand )?totals?|sum)[:\s]*$/i;

export class Totals {
  readonly #sums: number[] = [];
  #rows = 0;

  /**
   * Adds a row's values to the running sums. Throws `bad-request` if the row has a label such as "Total", and also
   * contains the sum of some column. The label alone is not enough, because it could be an ordinary key.
   */
  addOrThrowIfTotalsRow(record: CsvRecord, values: readonly unknown[]): void {
    // The tolerance allows for rounding. A column of text sums to NaN, and so never matches.
    const isSum = (sum: number, i: number): boolean => Math.abs(Number(values[i]) - sum) < Math.abs(sum) * 1e-6;
    const hasSeveralRowsAbove = this.#rows > 1;
    this.#rows++;
    if (hasSeveralRowsAbove && LABEL.test(record.fields[0]?.text ?? "") && this.#sums.some(isSum)) {
      const hint = "Delete the line. If it is a row like the others, move it to the top.";
      throw errorAtOffset(record, 0, new AppError("bad-request", "it holds the totals of the rows above", { hint }));
    }
    values.forEach((value, i) => (this.#sums[i] = (this.#sums[i] ?? 0) + Number(value ?? 0)));
  }
}
