/** The one loop that waits for other processes, and the error of an expectation that they did not meet. */
import { setTimeout as delay } from "node:timers/promises";

const PATIENCE_MS = 20_000;
/** Pauses grow with the wait, since the awaited processes need the same cores. A measured time is too long by at most one pause. */
const PAUSE = { minMs: 25, maxMs: 250, shareOfWait: 0.02 } as const;

export class ExpectationFailed extends Error {}

/**
 * Waits for a condition, and returns how long that took, in ms. It judges no latency: `expectWithin` does. It throws
 * `ExpectationFailed` only if a look that began after `patienceMs` finds the condition unmet, so a test that was itself held up
 * looks once more. `what` names the condition; as a function it can also tell what was seen last.
 */
export async function until(
  what: string | (() => string),
  isMet: () => boolean | Promise<boolean>,
  patienceMs = PATIENCE_MS,
): Promise<number> {
  const startMs = performance.now();
  for (;;) {
    const isLastLook = performance.now() - startMs > patienceMs;
    const isDone = await isMet();
    const tookMs = performance.now() - startMs;
    if (isDone) return tookMs;
    if (isLastLook)
      throw new ExpectationFailed(`not within ${seconds(patienceMs)}: ${typeof what === "string" ? what : what()}`);
    await delay(Math.min(PAUSE.maxMs, Math.max(PAUSE.minMs, tookMs * PAUSE.shareOfWait)));
  }
}

/** For a delay that Patina promises. `tookMs` is what `until` has returned. */
export function expectWithin(promisedMs: number, tookMs: number): void {
  expectThat(tookMs <= promisedMs, `it took ${seconds(tookMs)}, and ${seconds(promisedMs)} are promised`);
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
