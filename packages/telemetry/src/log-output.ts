/** Writes log lines to standard error. A full disk or a reader that has stopped costs lines, never the agent. */
import { printableJson } from "@patina/base";
import { type Priority, withPriority } from "@patina/system";

/** Lines that wait for a slow reader. Further ones are dropped, and counted in the next line that is written. */
export const logLimits = { waitingBytesMax: 1 << 20 } as const;

/** By pino's level, which begins each line. Lower levels are for debugging. */
const PRIORITIES: Readonly<Record<string, Priority>> = { 30: "info", 40: "warning", 50: "error", 60: "critical" };

let lost = 0;

export function writeLogLine(line: string): void {
  const { stderr } = process;
  if (!stderr.listeners("error").includes(ignore)) stderr.on("error", ignore);
  if (stderr.writableLength > logLimits.waitingBytesMax) {
    lost++;
    return;
  }
  const before = lost;
  lost = 0;
  const priority = PRIORITIES[/^\{"level":(\d+)/.exec(line)?.[1] ?? ""] ?? "debug";
  const text = printableJson(before === 0 ? line : `{"linesLost":${before},${line.slice(1)}`);
  stderr.write(withPriority(priority, text), (error) => {
    if (error) lost += before + 1;
  });
}

/** The callback of the failed write counts the line. */
const ignore = (): void => undefined;
