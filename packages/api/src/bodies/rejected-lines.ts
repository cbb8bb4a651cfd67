/**
 * Collects the invalid lines that a bulk load has skipped, each with its error, for the load's response. The report has
 * a limited size for any input. Only the first lines are listed, and their messages are truncated, because an error may
 * quote a value or a column name from the line.
 */
import type { AppError } from "@patina/base";
import type { Answer, Api } from "@patina/contract";

type RejectedLine = NonNullable<Answer<Api["putObjects"]>["rejected"]>[number];

export interface Rejected {
  readonly count: number;
  /** Ordered by line. */
  readonly lines: readonly RejectedLine[];
}

const TEXT_CHARS_MAX = 500;

export class RejectedLines {
  readonly #linesMax: number;
  readonly #lines: RejectedLine[] = [];
  #count = 0;

  constructor(linesMax: number) {
    this.#linesMax = linesMax;
  }

  /** Records a rejected line. The error must have the line's number in `details.line`. */
  add({ code, message, hint = "", details }: AppError): void {
    this.#count++;
    if (this.#lines.length >= this.#linesMax) return;
    const { line, column, field } = details;
    this.#lines.push({
      line: Number(line),
      code,
      detail: truncate(message),
      hint: truncate(hint),
      ...(column === undefined ? {} : { column: Number(column) }),
      ...(field === undefined ? {} : { field: truncate(String(field)) }),
    });
  }

  /**
   * The lines need sorting, because a syntax error is found immediately, while earlier lines may still be waiting for
   * their transaction.
   */
  report(): Rejected {
    return { count: this.#count, lines: this.#lines.toSorted((a, b) => a.line - b.line) };
  }
}

function truncate(text: string): string {
  return text.length > TEXT_CHARS_MAX ? `${text.slice(0, TEXT_CHARS_MAX)}…` : text;
}
