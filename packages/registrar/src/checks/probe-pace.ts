/**
 * Starts only a few probes in each turn of the event loop. If a thousand started together on a busy host, they would
 * all time out before their responses were read, and then retry together. Open probes are not limited, because services
 * that hang would then delay the checks of the others.
 */
import { setImmediate as nextTurn } from "node:timers/promises";

export const PROBES_PER_TURN = 8;

/** Holds at most one entry for each check. */
const waiting: (() => void)[] = [];

export async function untilProbeMayStart(): Promise<void> {
  return new Promise((resolve) => {
    if (waiting.push(resolve) === 1) void releaseWaiting();
  });
}

async function releaseWaiting(): Promise<void> {
  while (waiting.length > 0) {
    await nextTurn();
    for (const release of waiting.splice(0, PROBES_PER_TURN)) release();
  }
}
