/**
 * Lets an application stop a watch or a live query while it is waiting for the next event. A plain async generator
 * queues `return()` behind the pending `next()`, so a quiet stream would stay open. `endable` aborts the wait first.
 */
import { LinkedController } from "./signals.js";
import type { Follower } from "./streams.js";

/** Runs `start` with a signal that aborts on `return()`, on the client's signal, and on the call's own `signal`. */
export function endable<T>(
  follower: Follower,
  start: (follower: Follower) => AsyncGenerator<T, void, void>,
  signal?: AbortSignal,
): AsyncGenerator<T, void, void> {
  const consumerLeft = new AbortController();
  const generator = (async function* () {
    const linked = new LinkedController(follower.signal, signal, consumerLeft.signal);
    try {
      yield* start({ ...follower, signal: linked.signal });
    } catch (thrown) {
      if (!consumerLeft.signal.aborted) throw thrown;
    } finally {
      linked.release();
    }
  })();
  const originalReturn = generator.return.bind(generator);
  generator.return = async () => {
    consumerLeft.abort();
    return originalReturn();
  };
  return generator;
}
