/**
 * Reports the invalid rows that `patina import --rejects` skips. With `-o json`, each row is reported as soon as it is
 * found. In text output, only the first few are shown, after the import has finished.
 */
import type { RejectedLine } from "@patina/api";
import { counted, note, type OutputFormat, printJson } from "../output.js";

const SHOWN_MAX = 20;

export class Rejections {
  readonly #output: OutputFormat;
  readonly #shown: RejectedLine[] = [];
  #count = 0;

  constructor(output: OutputFormat) {
    this.#output = output;
  }

  add(error: RejectedLine): void {
    this.#count++;
    if (this.#output === "json") printJson(error);
    else if (this.#shown.length < SHOWN_MAX) this.#shown.push(error);
  }

  /** Prints the summary. Call it after the progress bar has stopped, since the bar may use the same terminal line. */
  end(file: string): void {
    for (const { line, column, detail, hint } of this.#shown) {
      note(`line ${line}: ${detail}${column === undefined ? "" : ` (column ${column})`}. ${hint}`);
    }
    const more = this.#count - this.#shown.length;
    if (this.#shown.length > 0 && more > 0) note(`and ${more} more: -o json reports every one`);
    if (this.#count > 0) note(`${counted(this.#count, "row")} rejected: correct ${file}, and import it`);
  }
}
