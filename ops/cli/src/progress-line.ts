/**
 * A line of progress on a terminal, which is drawn again as the work advances. It neither hides the cursor nor turns off
 * line wrapping, so the terminal stays usable however the command ends.
 */
import { printable } from "@patina/base";
import { systemNow } from "@patina/system";
import { eraseBeforeNotes } from "./output.ts";

const BAR_WIDTH = 30;
const DRAW_EVERY_MS = 100;
/** Some terminals, such as a serial console, report their size as 0. */
const USUAL_SIZE = { columns: 80, rows: 24 } as const;

export interface ProgressLine {
  /** Frequent calls are skipped, unless they begin another `step`. */
  show(text: string, step?: string): void;
  /** Erases the line. A later `show` draws it again. */
  end(): void;
}

/** Returns undefined unless stderr is a terminal. The library is loaded here, because most runs of a command show no progress. */
export async function openProgressLine(): Promise<ProgressLine | undefined> {
  if (!process.stderr.isTTY) return undefined;
  const { createLogUpdate } = await import("log-update");
  process.stderr.columns ||= USUAL_SIZE.columns;
  process.stderr.rows ||= USUAL_SIZE.rows;
  const draw = createLogUpdate(process.stderr, { showCursor: true });
  let drawn: { readonly step: string; readonly atMs: number } | undefined;
  const end = (): void => {
    draw.clear();
    drawn = undefined;
  };
  // The library erases the last lines of the screen, which would otherwise be those of the note.
  eraseBeforeNotes(end);
  const show = (text: string, step = ""): void => {
    const atMs = systemNow().monotonicMs;
    if (drawn?.step === step && atMs - drawn.atMs < DRAW_EVERY_MS) return;
    drawn = { step, atMs };
    draw(printable(text));
  };
  return { show, end };
}

/** A bar with its percentage. Work of size 0 counts as complete. */
export function bar(done: number, total: number): string {
  const share = done >= total ? 1 : done / total;
  return `${"█".repeat(Math.round(share * BAR_WIDTH)).padEnd(BAR_WIDTH, "░")} ${Math.floor(share * 100)}%`;
}
