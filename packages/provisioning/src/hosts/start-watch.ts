/**
 * Watches this host's agent while `patina join` starts it. An agent without usable data waits indefinitely for its
 * checkpoint store, and writes the reason to disk. This file shows that reason to the operator, and gives up after a
 * time limit, so that `join` does not hang silently.
 */
import { setTimeout as delay } from "node:timers/promises";
import { AppError } from "@patina/base";
import { readWait } from "@patina/data-dir";
import { monotonicMs } from "@patina/system";

export interface StartWaitOptions {
  /**
   * How long the agent may wait for its store. Time spent restoring does not count, since a restore can take
   * arbitrarily long.
   */
  readonly waitMs: number;
  /** Prints a message for the operator. */
  readonly tell: (text: string) => void;
}

const POLL_EVERY_MS = 250;
const REPORT_AGAIN_AFTER_MS = 60_000;

/**
 * Reports why the agent is waiting, until `started` settles. Throws if `started` rejects. If `waitMs` runs out first,
 * returns a `not-ready` error.
 */
export async function watchStart(
  started: Promise<unknown>,
  nodeDir: string,
  { waitMs, tell }: StartWaitOptions,
): Promise<AppError | undefined> {
  const hasStarted = started.then(() => true);
  let lastReport = { code: "", atMs: 0 };
  for (let waitedMs = 0; !(await Promise.race([hasStarted, delay(POLL_EVERY_MS, false)]));) {
    // This is the reason that the agent has written to disk, or undefined if it is not waiting for its store.
    const wait = readWait(nodeDir);
    if (wait === undefined) continue;
    const text = `the agent has no usable data, and waits for its store: ${wait.reason}`;
    waitedMs += POLL_EVERY_MS;
    if (waitedMs >= waitMs) {
      const hint = `${wait.hint} The agent goes on waiting, and starts by itself once it can.`.trim();
      return new AppError("not-ready", text, { hint });
    }
    if (wait.code === lastReport.code && monotonicMs() - lastReport.atMs < REPORT_AGAIN_AFTER_MS) continue;
    lastReport = { code: wait.code, atMs: monotonicMs() };
    tell(`${text}\n  ${wait.hint}`.trimEnd());
  }
  return undefined;
}
