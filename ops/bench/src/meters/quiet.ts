/** Agents go on working after an answer, for example to record history. A measurement that begins meanwhile gets that work too. */
import { setTimeout as delay } from "node:timers/promises";

const QUIET_MS_A_SECOND = 100;

/** Waits for a second in which the processes use little processor time, and returns what `usedMs` was at its start. */
export async function untilQuiet(usedMs: () => number): Promise<number> {
  for (;;) {
    const beforeMs = usedMs();
    await delay(1000);
    if (usedMs() - beforeMs <= QUIET_MS_A_SECOND) return beforeMs;
  }
}
