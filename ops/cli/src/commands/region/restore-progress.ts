/**
 * Shows the progress of a restore or rollback on stderr, with the transfer rate and the remaining time. Depending on
 * the output format and the terminal, it draws a progress bar, prints JSON lines, or shows nothing.
 */
import type { Progress } from "@patina/checkpoint";
import { systemNow } from "@patina/system";
import { note, type OutputFormat } from "../../output.ts";
import { bar, openProgressLine, type ProgressLine } from "../../progress-line.ts";

export interface RestoreProgress {
  show(agent: string, progress: Progress): void;
  end(): void;
}

const LINE_EVERY_MS = 1000;

/**
 * Chooses the display. A dry run with text output and no terminal shows no progress, because JSON lines would bury its
 * plan.
 */
export async function restoreProgress(output: OutputFormat, isDryRun: boolean): Promise<RestoreProgress> {
  const terminal = output === "table" ? await openProgressLine() : undefined;
  if (terminal !== undefined) return new Bar(terminal);
  return output === "table" && isDryRun ? { show: () => undefined, end: () => undefined } : new Lines();
}

/** Both values are null until bytes arrive after the first report, which may include bytes from an earlier attempt. */
interface Pace {
  readonly bytesPerSecond: number | null;
  readonly remainingS: number | null;
}

class Rate {
  /** The first report for the current agent, from which the rate is measured. `done` is in bytes. */
  #first = { agent: "", atMs: 0, done: 0 };

  /** The rate of the agent that is being restored. */
  of(agent: string, { done, total }: Progress): Pace {
    const nowMs = systemNow().monotonicMs;
    if (agent !== this.#first.agent) this.#first = { agent, atMs: nowMs, done };
    const bytes = done - this.#first.done;
    const elapsedMs = nowMs - this.#first.atMs;
    if (bytes <= 0 || elapsedMs <= 0) return { bytesPerSecond: null, remainingS: null };
    const bytesPerSecond = Math.round((bytes * 1000) / elapsedMs);
    return { bytesPerSecond, remainingS: Math.round(((total - done) * elapsedMs) / bytes / 1000) };
  }
}

class Lines implements RestoreProgress {
  readonly #rate = new Rate();
  #lastStep = "";
  #lastPrintedMs = 0;

  show(agent: string, progress: Progress): void {
    const { phase, done, total } = progress;
    const { bytesPerSecond, remainingS } = this.#rate.of(agent, progress);
    const nowMs = systemNow().monotonicMs;
    // A new agent or phase is printed at once. Only further reports of the same step are throttled.
    if (this.#lastStep === agent + phase && nowMs - this.#lastPrintedMs < LINE_EVERY_MS) return;
    this.#lastStep = agent + phase;
    this.#lastPrintedMs = nowMs;
    note(JSON.stringify({ agent, phase, done, total, bytes_per_s: bytesPerSecond, remaining_s: remainingS }));
  }

  end(): void {
    this.#lastStep = "";
  }
}

class Bar implements RestoreProgress {
  readonly #rate = new Rate();
  readonly #line: ProgressLine;

  constructor(line: ProgressLine) {
    this.#line = line;
  }

  show(agent: string, progress: Progress): void {
    const { phase, done, total } = progress;
    const { bytesPerSecond, remainingS } = this.#rate.of(agent, progress);
    const left = remainingS === null ? "?" : `${remainingS} s`;
    const rate = bytesPerSecond === null ? "?" : (bytesPerSecond / 2 ** 20).toFixed(1);
    const step = `${agent} ${phase}`;
    this.#line.show(`${step} ${bar(done, total)}  ${rate} MiB/s  ${left} left`, step);
  }

  end(): void {
    this.#line.end();
  }
}
