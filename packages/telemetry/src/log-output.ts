/** Writes log lines to standard error. A full disk or a reader that has stopped costs lines, never the agent. */
import { printableJson } from "@patina/base";

/** Lines that wait for a slow reader. Further ones are dropped, and counted in the next line that is written. */
export const logLimits = { waitingBytesMax: 1 << 20 } as const;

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
  stderr.write(printableJson(before === 0 ? line : `{"linesLost":${before},${line.slice(1)}`), (error) => {
    if (error) lost += before + 1;
  });
}

/** The callback of the failed write counts the line. */
const ignore = (): void => undefined;
