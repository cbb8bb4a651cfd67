/**
 * Measures how late the event loop runs timers, for the metric `patina_event_loop_delay_p99_seconds`. Each sample wakes
 * the process, so sampling stops while the agent is idle, and resumes after a busy second.
 */
import { createHistogram, performance } from "node:perf_hooks";
import { everySeconds } from "@patina/system";

const SAMPLE_EVERY_MS = 50;
const SAMPLES_PER_SECOND = 1000 / SAMPLE_EVERY_MS;
/**
 * A second with a lower utilisation counts as idle, because no timer can have been delayed by more than one sampling
 * interval.
 */
const IDLE_BELOW = 0.05;

export class LoopDelay {
  readonly #delaysMicros = createHistogram();
  #sampler: NodeJS.Timeout | undefined;
  #atLastSample = performance.eventLoopUtilization();
  #atLastSecond = performance.eventLoopUtilization();

  constructor() {
    everySeconds(1, () => this.#onSecond());
  }

  /** The 99th percentile since the last call. */
  takeP99Seconds(): number {
    // Subtract the 1 that `#record` adds.
    const seconds = Math.max(0, this.#delaysMicros.percentile(99) - 1) / 1e6;
    this.#delaysMicros.reset();
    return seconds;
  }

  #onSecond(): void {
    const before = this.#atLastSecond;
    const current = performance.eventLoopUtilization();
    const { utilization, active } = performance.eventLoopUtilization(current, before);
    this.#atLastSecond = current;
    const wasIdle = utilization < IDLE_BELOW;
    if (this.#sampler === undefined) this.#recordUnsampledSecond(wasIdle ? 0 : active);
    if (wasIdle) {
      clearInterval(this.#sampler);
      this.#sampler = undefined;
    } else if (this.#sampler === undefined) {
      this.#atLastSample = current;
      this.#sampler = setInterval(() => this.#sample(), SAMPLE_EVERY_MS).unref();
    }
  }

  /**
   * All the work of an unsampled second counts as one delay, which is the worst that it can have caused. Zeros stand in
   * for its other samples, so that it weighs as much in the percentile as a sampled second.
   */
  #recordUnsampledSecond(busyMs: number): void {
    this.#record(busyMs);
    for (let sample = 1; sample < SAMPLES_PER_SECOND; sample++) this.#record(0);
  }

  #sample(): void {
    const before = this.#atLastSample;
    this.#atLastSample = performance.eventLoopUtilization();
    const { idle, active } = performance.eventLoopUtilization(this.#atLastSample, before);
    // The idle and active times add up to the milliseconds since the last sample.
    this.#record(idle + active - SAMPLE_EVERY_MS);
  }

  #record(lateMs: number): void {
    this.#delaysMicros.record(1 + Math.max(0, Math.round(lateMs * 1000))); // Add 1, because the histogram rejects 0.
  }
}
