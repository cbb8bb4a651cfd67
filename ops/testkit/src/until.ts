/** The one loop that waits for other processes, and the error of an expectation that they did not meet. */
import { setTimeout as delay } from "node:timers/promises";

const WITHIN_MS = 20_000;
/** Pauses grow with the wait, since the awaited processes need the same cores. A measured time is too long by at most one pause. */
const PAUSE = { minMs: 25, maxMs: 250, shareOfWait: 0.02 } as const;

export class ExpectationFailed extends Error {}

/**
 * Returns how long it took until the condition was met, in ms. Throws `ExpectationFailed` if that takes too long. `what` names the
 * condition; as a function it can also tell what was seen last.
 */
export async function until(
  what: string | (() => string),
  isMet: () => boolean | Promise<boolean>,
  withinMs = WITHIN_MS,
): Promise<number> {
  const startMs = performance.now();
  for (;;) {
    const isDone = await isMet();
    const tookMs = performance.now() - startMs;
    if (tookMs > withinMs) {
      throw new ExpectationFailed(`not within ${seconds(withinMs)}: ${typeof what === "string" ? what : what()}`);
    }
    if (isDone) return tookMs;
    await delay(Math.min(PAUSE.maxMs, Math.max(PAUSE.minMs, tookMs * PAUSE.shareOfWait)));
  }
}

/** Makes a condition of work that throws until it can be done. */
export async function succeeds(work: Promise<unknown>): Promise<boolean> {
  return work.then(
    () => true,
    () => false,
  );
}

export function expectThat(isMet: boolean, what: string): asserts isMet {
  if (!isMet) throw new ExpectationFailed(what);
}

export function seconds(ms: number): string {
  return `${(ms / 1000).toFixed(ms < 10_000 ? 2 : 0)} s`;
}
