/**
 * Lets an application stop a watch or a live query while it is waiting for the next event. A plain async generator
 * queues `return()` behind the pending `next()`, so a quiet stream would stay open. `endable` aborts the wait first.
 */
import { LinkedController } from "./signals.js";
import type { Follower } from "./streams.js";

/**
 * Runs the generator `start` with the client's settings, but with a different signal. That signal aborts on `return()`,
 * on the client's signal, and on the call's own `signal`.
 */
export function endable<T>(
  clientSettings: Follower,
  start: (settings: Follower) => AsyncGenerator<T, void, void>,
  signal?: AbortSignal,
): AsyncGenerator<T, void, void> {
  const consumerLeft = new AbortController();
  const generator = (async function* () {
    const linked = new LinkedController(clientSettings.signal, signal, consumerLeft.signal);
    try {
      yield* start({ ...clientSettings, signal: linked.signal });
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
