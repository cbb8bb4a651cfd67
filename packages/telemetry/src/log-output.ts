/**
 * Writes an agent's log lines to standard error. If the disk is full or the log's reader has stalled, lines are
 * dropped, so that logging never crashes the agent or fills its memory. The next line that is written reports their
 * number as `linesLost`.
 */
import { printableJson } from "@patina/base";
import { type Priority, withPriority } from "@patina/system";

/** The most bytes that may wait for a slow reader before lines are dropped. */
export const logLimits = { waitingBytesMax: 1 << 20 } as const;

/** The syslog priority for each of pino's levels. Lower levels count as `debug`. */
const PRIORITIES: Readonly<Record<string, Priority>> = { 30: "info", 40: "warning", 50: "error", 60: "critical" };

let lostLines = 0;

export function writeLogLine(line: string): void {
  const { stderr } = process;
  if (!stderr.listeners("error").includes(ignore)) stderr.on("error", ignore);
  if (stderr.writableLength > logLimits.waitingBytesMax) {
    lostLines++;
    return;
  }
  const lostEarlier = lostLines;
  lostLines = 0;
  const priority = PRIORITIES[/^\{"level":(\d+)/.exec(line)?.[1] ?? ""] ?? "debug";
  const text = printableJson(lostEarlier === 0 ? line : `{"linesLost":${lostEarlier},${line.slice(1)}`);
  stderr.write(withPriority(priority, text), (error) => {
    // The failed line carried the earlier count, so that count has to be reported again.
    if (error) lostLines += lostEarlier + 1;
  });
}

/** Keeps a write error from crashing the process. The write's own callback counts the lost line. */
const ignore = (): void => undefined;
