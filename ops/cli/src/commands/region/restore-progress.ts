/**
 * Shows the progress of a restore or rollback on stderr, with the transfer rate and the remaining time. Depending on
 * the output format and the terminal, it draws a progress bar, prints lines of text, or shows nothing.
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
 * Chooses the display. A dry run with text output and no terminal shows no progress, because the lines would bury its
 * plan.
 */
export async function restoreProgress(output: OutputFormat, isDryRun: boolean): Promise<RestoreProgress> {
  const terminal = output === "table" ? await openProgressLine() : undefined;
  if (terminal !== undefined) return new Bar(terminal);
  return output === "table" && isDryRun ? { show: () => undefined, end: () => undefined } : new Lines();
}

class Rate {
  /** The first report for the current agent, from which the rate is measured. `done` is in bytes. */
  #first = { agent: "", atMs: 0, done: 0 };

  /** Undefined until bytes arrive after the first report, which may include bytes from an earlier attempt. */
  of(agent: string, { done, total }: Progress): string | undefined {
    const nowMs = systemNow().monotonicMs;
    if (agent !== this.#first.agent) this.#first = { agent, atMs: nowMs, done };
    const bytes = done - this.#first.done;
    const elapsedMs = nowMs - this.#first.atMs;
    if (bytes <= 0 || elapsedMs <= 0) return undefined;
    const mibPerSecond = (bytes * 1000) / elapsedMs / 2 ** 20;
    return `${mibPerSecond.toFixed(1)} MiB/s  ${Math.round(((total - done) * elapsedMs) / bytes / 1000)} s left`;
  }
}

class Lines implements RestoreProgress {
  readonly #rate = new Rate();
  #lastStep = "";
  #lastPrintedMs = 0;

  show(agent: string, progress: Progress): void {
    const { phase, done, total } = progress;
    const pace = this.#rate.of(agent, progress);
    const nowMs = systemNow().monotonicMs;
    const step = `${agent} ${phase}`;
    // A new agent or phase is printed at once. Only further reports of the same step are throttled.
    if (this.#lastStep === step && nowMs - this.#lastPrintedMs < LINE_EVERY_MS) return;
    this.#lastStep = step;
    this.#lastPrintedMs = nowMs;
    const percent = done >= total ? 100 : Math.floor((100 * done) / total);
    note(`${step} ${percent}%${pace === undefined ? "" : `  ${pace}`}`);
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
    const pace = this.#rate.of(agent, progress) ?? "? MiB/s  ? left";
    const step = `${agent} ${phase}`;
    this.#line.show(`${step} ${bar(done, total)}  ${pace}`, step);
  }

  end(): void {
    this.#line.end();
  }
}
