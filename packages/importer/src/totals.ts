/** Recognizes the row of totals below a spreadsheet's table, which would count every value twice. */
import { AppError } from "@patina/base";
import type { CsvRecord } from "./csv-records.js";
import { atOffset } from "./csv-table.js";

const LABEL = /^\s*((grand )?totals?|sum)[:\s]*$/i;

export class Totals {
  readonly #sums: number[] = [];
  #rows = 0;

  /**
   * Adds a row's values, each column at its own index. Throws `bad-request` for a row that is named like totals and has the sum of a
   * column. The name alone may be a key like any other.
   */
  add(record: CsvRecord, values: readonly unknown[]): void {
    const isSum = (sum: number, i: number): boolean => Math.abs(Number(values[i]) - sum) < Math.abs(sum) * 1e-6;
    if (this.#rows++ > 1 && LABEL.test(record.fields[0]?.text ?? "") && this.#sums.some(isSum)) {
      const hint = "Delete the line. If it is a row like the others, move it to the top.";
      throw atOffset(record, 0, new AppError("bad-request", "it holds the totals of the rows above", { hint }));
    }
    values.forEach((value, i) => (this.#sums[i] = (this.#sums[i] ?? 0) + Number(value ?? 0)));
  }
}
