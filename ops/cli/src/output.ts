/**
 * Prints the output of all commands. Results go to stdout, as a table or as JSON, and progress and warnings go to
 * stderr. Control characters are printed as escapes, because rows, names and files could otherwise send commands to the
 * user's terminal.
 */
import { printable, printableJson, printableLines } from "@patina/base";
import { type Priority, withPriority } from "@patina/system";
import { eastAsianWidth } from "get-east-asian-width";
import { pc, withColours, withoutColours } from "./colours.ts";

export type OutputFormat = "table" | "json";

/**
 * A wider cell is printed in full, but does not widen its column. Otherwise one large value would add padding to every
 * row.
 */
const COLUMN_WIDTH_MAX = 120;

/** Prints `json`, or the same data as a table. */
export function print(format: OutputFormat, json: unknown, table: () => string): void {
  if (format === "json") printJson(json, 2);
  else printText(table());
}

/** Without `indent`, the document is one line. */
export function printJson(json: unknown, indent?: number): void {
  process.stdout.write(printableJson(`${JSON.stringify(json, undefined, indent)}\n`));
}

export function printText(text: string): void {
  process.stdout.write(withColours(printableLines(text)));
}

export function renderTable(head: readonly string[], rows: readonly (readonly unknown[])[]): string {
  if (rows.length === 0) return `${head.map(printable).join("  ")}\n${pc.dim("(none)")}\n`;
  const lines = [head.map(pc.bold), ...rows].filter((row) => row.length > 0).map((row) => row.map(cell));
  const widths: number[] = [];
  for (const cells of lines) {
    cells.map(widthOf).forEach((width, i) => {
      if (width <= COLUMN_WIDTH_MAX) widths[i] = Math.max(widths[i] ?? 0, width);
    });
  }
  const padded = (text: string, i: number, cells: readonly string[]): string =>
    i === cells.length - 1 ? text : text + " ".repeat(Math.max(0, (widths[i] ?? 0) - widthOf(text)));
  return lines.map((cells) => `${cells.map(padded).join("  ")}\n`).join("");
}

let eraseProgress: (() => void) | undefined;

/** Arranges for each `note` to call `erase` first, so that it does not collide with a progress bar. */
export function eraseBeforeNotes(erase: () => void): void {
  eraseProgress = erase;
}

/** Prints a line of progress or a warning. The priority shows only in systemd's journal. */
export function note(text: string, priority?: Priority): void {
  eraseProgress?.();
  const lines = `${withColours(printableLines(text))}\n`;
  process.stderr.write(priority === undefined ? lines : withPriority(priority, lines));
}

/** Formats a count with its noun, such as `1 row` or `2 rows`. */
export function counted(count: number, noun: string): string {
  return `${count} ${noun}${count === 1 ? "" : "s"}`;
}

export function seconds(ms: number): string {
  return ms < 10_000 ? `${(ms / 1000).toFixed(2)} s` : `${(ms / 1000).toFixed(1)} s`;
}

function cell(value: unknown): string {
  if (value === null || value === undefined) return pc.dim("-");
  return printable(typeof value === "string" ? value : JSON.stringify(value));
}

/**
 * Returns the text's width in terminal columns. Most Chinese characters and emoji take two, and combining accents take
 * none.
 */
function widthOf(coloured: string): number {
  const text = withoutColours(coloured);
  if (!/[^ -~]/.test(text)) return text.length;
  let width = 0;
  for (const character of text.replace(/[\p{Mn}\p{Me}\p{Cf}]/gu, ""))
    width += eastAsianWidth(character.codePointAt(0) ?? 0);
  return width;
}
