/**
 * Shows the progress and the rejected rows of `patina import`. With `-o json`, it prints JSON lines for scripts.
 * Otherwise it draws a progress bar on a terminal, or prints an occasional line if the output goes to a log.
 */
import type { RejectedLine } from "@patina/api";
import type { LoadState } from "@patina/importer";
import { systemNow } from "@patina/system";
import { counted, note, type OutputFormat, printJson } from "../../output.ts";
import { bar, type ProgressLine } from "../../progress-line.ts";

/** The minimum intervals between progress lines, for JSON and for text output. */
const JSON_EVERY_MS = 1000;
const NOTE_EVERY_MS = 10_000;

interface ImportProgress {
  update(state: LoadState, bytesRead: number): void;
  end(): void;
}

/** `bytes` is the size of the input, if known. Without it, the remaining time cannot be estimated. */
export function importProgress(
  output: OutputFormat,
  bytes: number | undefined,
  terminal: ProgressLine | undefined,
): ImportProgress {
  if (output === "json") return new Lines(JSON_EVERY_MS, bytes, (line) => process.stdout.write(`${line}\n`), asJson);
  return terminal === undefined ? new Lines(NOTE_EVERY_MS, bytes, note, asText) : new Bar(terminal, bytes);
}

interface ImportStats extends LoadState {
  readonly rate: number;
  readonly remainingS: number | undefined;
}

function figures(state: LoadState, beganMs: number, bytesRead: number, bytes: number | undefined): ImportStats {
  const elapsedMs = Math.max(1, systemNow().monotonicMs - beganMs);
  const unreadToReadRatio =
    bytes === undefined || bytesRead === 0 ? undefined : Math.max(0, bytes - bytesRead) / bytesRead;
  return {
    ...state,
    rate: Math.round((state.read * 1000) / elapsedMs),
    remainingS: unreadToReadRatio === undefined ? undefined : Math.round((unreadToReadRatio * elapsedMs) / 1000),
  };
}

function asJson({ line, read, changed, rejected, rate, remainingS }: ImportStats): string {
  return JSON.stringify({
    committed_lines: line,
    rows_read: read,
    rows_changed: changed,
    rows_rejected: rejected,
    rows_per_s: rate,
    remaining_s: remainingS ?? null,
  });
}

function asText({ read, rate, remainingS }: ImportStats): string {
  return `${read} rows, ${rate}/s${remainingS === undefined ? "" : `, ${remainingS} s left`}`;
}

class Bar implements ImportProgress {
  readonly #line: ProgressLine;
  readonly #bytes: number | undefined;
  readonly #beganMs = systemNow().monotonicMs;

  constructor(line: ProgressLine, bytes: number | undefined) {
    this.#line = line;
    this.#bytes = bytes;
  }

  update(state: LoadState, bytesRead: number): void {
    const { read, rate, remainingS = 0 } = figures(state, this.#beganMs, bytesRead, this.#bytes);
    const left = remainingS < 100 ? `${remainingS} s` : `${Math.round(remainingS / 60)} min`;
    const rows = `${read} rows  ${rate}/s`;
    this.#line.show(this.#bytes === undefined ? rows : `${bar(bytesRead, this.#bytes)}  ${rows}  ${left} left`);
  }

  end(): void {
    this.#line.end();
  }
}

class Lines implements ImportProgress {
  readonly #everyMs: number;
  readonly #bytes: number | undefined;
  readonly #print: (line: string) => void;
  readonly #text: (figures: ImportStats) => string;
  readonly #beganMs = systemNow().monotonicMs;
  #lastPrintedMs = systemNow().monotonicMs;

  constructor(
    everyMs: number,
    bytes: number | undefined,
    print: (line: string) => void,
    text: (figures: ImportStats) => string,
  ) {
    this.#everyMs = everyMs;
    this.#bytes = bytes;
    this.#print = print;
    this.#text = text;
  }

  update(state: LoadState, bytesRead: number): void {
    const { monotonicMs } = systemNow();
    if (monotonicMs - this.#lastPrintedMs < this.#everyMs) return;
    this.#lastPrintedMs = monotonicMs;
    this.#print(this.#text(figures(state, this.#beganMs, bytesRead, this.#bytes)));
  }

  end(): void {
    return;
  }
}

const SHOWN_MAX = 20;

/**
 * Reports the invalid rows that `patina import --rejects` skips. With `-o json`, each row is reported as soon as it is
 * found. In text output, only the first few are shown, after the import has finished.
 */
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
