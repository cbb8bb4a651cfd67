/** The one place that reads a clock. */
import { performance } from "node:perf_hooks";
import type { Now } from "@patina/base";

export function systemNow(): Now {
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
