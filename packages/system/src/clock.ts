/**
 * The only place in an agent that reads the system's clocks. An agent installs a `TrustedClock`, which corrects the
 * wall clock if it disagrees with the other members' clocks. The main thread shares that correction with its worker
 * threads, so all of them use the same time.
 */
import { performance } from "node:perf_hooks";
import { getEnvironmentData, setEnvironmentData } from "node:worker_threads";
import type { Now, TrustedClock } from "@patina/base";

/** The key under which worker threads inherit `correction`. */
const CORRECTION = "patina-clock-correction";

/** Set only in an agent's main thread. */
let trustedClock: TrustedClock | undefined;
/** The milliseconds that the main thread last added to the host's clock, in memory that all threads share. */
let correction = getEnvironmentData(CORRECTION) as Float64Array | undefined;

/** Returns the corrected time in an agent, and the host's time in other programs. */
export function systemNow(): Now {
  const host = hostNow();
  if (correction === undefined) return host;
  // A worker thread applies the shared correction, which the main thread updates at every reading.
  if (trustedClock === undefined) return { monotonicMs: host.monotonicMs, wallMs: host.wallMs + (correction[0] ?? 0) };
  const now = trustedClock.read(host);
  correction[0] = now.wallMs - host.wallMs;
  return now;
}

/** Makes `systemNow` use this clock, including in threads that start later. Returns a function that undoes that. */
export function useClock(clock: TrustedClock): () => void {
  trustedClock = clock;
  correction = new Float64Array(new SharedArrayBuffer(Float64Array.BYTES_PER_ELEMENT));
  setEnvironmentData(CORRECTION, correction);
  return () => {
    if (trustedClock === clock) trustedClock = correction = undefined;
  };
}

/** Returns the host's clocks without any correction. */
export function hostNow(): Now {
  return { monotonicMs: performance.now(), wallMs: Date.now() };
}

/** Reads only the monotonic clock, for hot paths that do not need the wall clock. */
export function monotonicMs(): number {
  return performance.now();
}

/** Nanoseconds on the host's monotonic clock: the same in all threads, while `monotonicMs` starts at 0 in each. */
export function machineNs(): bigint {
  return process.hrtime.bigint();
}
