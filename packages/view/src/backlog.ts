/**
 * Works off a set of apps in slices, so that a flood of changes holds up no answer. An app that changes again before its turn is
 * handled once, so a slow reader gets the latest state instead of a queue.
 */
import type { Cancel, Clock } from "./clock.js";

export interface BacklogOptions {
  readonly clock: Clock;
  /** `sinceMs` is when the app was added. */
  readonly work: (app: string, sinceMs: number) => void;
  /** Whether it rests between rounds. A lone change is still handled at once. */
  readonly rests?: boolean;
}

const SLICE_MS = 5;
/**
 * After a round it rests this many times as long as it has worked, within these bounds. A deploy thus sends few states. A change passes
 * up to three backlogs, and on a starved host each of them rests for the longest time.
 */
const REST_FACTOR = 4;
const REST_MIN_MS = 10;
const REST_MAX_MS = 200;

export class Backlog {
  readonly #options: BacklogOptions;
  /** Since when each app has waited, the oldest first. */
  readonly #sinceMs = new Map<string, number>();
  #cancel: Cancel | undefined;
  #leftInRound = 0;
  #workedMs = 0;
  #restsUntilMs = -Infinity;

  constructor(options: BacklogOptions) {
    this.#options = options;
  }

  get size(): number {
    return this.#sinceMs.size;
  }

  /** How long the oldest app has waited. */
  get lagMs(): number {
    const [oldestMs] = this.#sinceMs.values();
    return oldestMs === undefined ? 0 : this.#options.clock.monotonicMs() - oldestMs;
  }

  add(app: string): void {
    if (this.#sinceMs.has(app)) return;
    const nowMs = this.#options.clock.monotonicMs();
    this.#sinceMs.set(app, nowMs);
    if (this.#cancel === undefined) this.#runAfter(Math.max(0, this.#restsUntilMs - nowMs));
  }

  /** Takes the app out. False if it was not waiting. */
  delete(app: string): boolean {
    return this.#sinceMs.delete(app);
  }

  /** The same, but returns since when it has waited. */
  take(app: string): number | undefined {
    const sinceMs = this.#sinceMs.get(app);
    this.#sinceMs.delete(app);
    return sinceMs;
  }

  clear(): void {
    this.#sinceMs.clear();
    this.#cancel?.();
    this.#cancel = undefined;
  }

  #runAfter(ms: number): void {
    this.#cancel = this.#options.clock.after(ms, () => this.#run());
  }

  #run(): void {
    const { clock, work, rests = false } = this.#options;
    if (this.#leftInRound <= 0) [this.#leftInRound, this.#workedMs] = [this.#sinceMs.size, 0];
    const beganMs = clock.monotonicMs();
    for (const [app, sinceMs] of this.#sinceMs) {
      this.#sinceMs.delete(app);
      work(app, sinceMs);
      if (--this.#leftInRound <= 0 || clock.monotonicMs() - beganMs >= SLICE_MS) break;
    }
    const nowMs = clock.monotonicMs();
    this.#workedMs += nowMs - beganMs;
    if (this.#sinceMs.size === 0) this.#leftInRound = 0;
    const isResting = rests && this.#leftInRound <= 0;
    const restMs = isResting ? Math.min(REST_MAX_MS, Math.max(REST_MIN_MS, this.#workedMs * REST_FACTOR)) : 0;
    this.#restsUntilMs = nowMs + restMs;
    this.#cancel = undefined;
    if (this.#sinceMs.size > 0) this.#runAfter(restMs);
  }
}
