/** Measures how late the event loop runs timers. Each measurement wakes the process, so an idle one takes none. */
import { createHistogram, performance } from "node:perf_hooks";
import { everySeconds } from "@patina/system";

const LOOK_EVERY_MS = 50;
const LOOKS_PER_SECOND = 1000 / LOOK_EVERY_MS;
/** In a second with less work than this share, no timer can have been later than two looks are apart. */
const IDLE_BELOW = 0.05;

export class LoopDelay {
  readonly #micros = createHistogram();
  #looking: NodeJS.Timeout | undefined;
  #looked = performance.eventLoopUtilization();
  #used = performance.eventLoopUtilization();

  constructor() {
    everySeconds(1, () => this.#onSecond());
  }

  /** The 99th percentile since the last call. */
  takeP99Seconds(): number {
    const seconds = Math.max(0, this.#micros.percentile(99) - 1) / 1e6;
    this.#micros.reset();
    return seconds;
  }

  #onSecond(): void {
    const [before, used] = [this.#used, performance.eventLoopUtilization()];
    const { utilization, active } = performance.eventLoopUtilization(used, before);
    this.#used = used;
    if (this.#looking === undefined) {
      // The work of an unwatched second counts as one delay, which is the worst that it can have caused.
      this.#record(utilization < IDLE_BELOW ? 0 : active);
      for (let look = 1; look < LOOKS_PER_SECOND; look++) this.#record(0);
    }
    if (utilization < IDLE_BELOW) {
      clearInterval(this.#looking);
      this.#looking = undefined;
    } else if (this.#looking === undefined) {
      this.#looked = used;
      this.#looking = setInterval(() => this.#look(), LOOK_EVERY_MS).unref();
    }
  }

  #look(): void {
    const before = this.#looked;
    this.#looked = performance.eventLoopUtilization();
    const { idle, active } = performance.eventLoopUtilization(this.#looked, before);
    this.#record(idle + active - LOOK_EVERY_MS);
  }

  #record(lateMs: number): void {
    this.#micros.record(1 + Math.max(0, Math.round(lateMs * 1000))); // The histogram takes no 0.
  }
}
