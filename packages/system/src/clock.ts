/** The one place that reads a clock. */
import { performance } from "node:perf_hooks";
import { getEnvironmentData, setEnvironmentData } from "node:worker_threads";
import type { Now, TrustedClock } from "@patina/base";

const CORRECTION = "patina-clock-correction";

let trusted: TrustedClock | undefined;
/** In ms, what the main thread has last added to the host's clock. Its other threads add the same. */
let correction = getEnvironmentData(CORRECTION) as Float64Array | undefined;

/** In an agent, the time that it believes. In other programs, that of the host. */
export function systemNow(): Now {
  const host = hostNow();
  if (correction === undefined) return host;
  if (trusted === undefined) return { monotonicMs: host.monotonicMs, wallMs: host.wallMs + (correction[0] ?? 0) };
  const now = trusted.read(host);
  correction[0] = now.wallMs - host.wallMs;
  return now;
}

/** Lets `systemNow` read this clock, also in threads that start later, until the result is called. */
export function useClock(clock: TrustedClock): () => void {
  [trusted, correction] = [clock, new Float64Array(new SharedArrayBuffer(Float64Array.BYTES_PER_ELEMENT))];
  setEnvironmentData(CORRECTION, correction);
  return () => {
    if (trusted === clock) trusted = correction = undefined;
  };
}

/** The host's own clocks, right or wrong. */
export function hostNow(): Now {
  return { monotonicMs: performance.now(), wallMs: Date.now() };
}

/** For hot paths, which need no wall clock. */
export function monotonicMs(): number {
  return performance.now();
}

/** Nanoseconds on the host's monotonic clock: the same in all threads, while `monotonicMs` starts at 0 in each. */
export function machineNs(): bigint {
  return process.hrtime.bigint();
}
