/**
 * A queue of changed apps that is processed in short time slices, so that a flood of changes does not block requests.
 * An app that changes again while it is queued is processed only once, so a slow subscriber gets its latest state
 * rather than every intermediate one. A round is one pass over the apps that were queued when it began.
 */
import type { Cancel, Clock } from "./clock.ts";

export interface BacklogOptions {
  readonly clock: Clock;
  /** `sinceMs` is when the app was added. */
  readonly work: (app: string, sinceMs: number) => void;
  /** Whether to pause between rounds. An isolated change is still processed immediately. */
  readonly rests?: boolean;
}

const SLICE_MS = 5;
/**
 * The pause after a round is this multiple of the round's work, within the bounds below, so a deployment sends few
 * intermediate states. A change passes through up to three backlogs, and on an overloaded host each of them pauses for
 * the maximum.
 */
const PAUSE_FACTOR = 4;
const PAUSE_MIN_MS = 10;
const PAUSE_MAX_MS = 200;

export class Backlog {
  readonly #options: BacklogOptions;
  /** Since when each app has waited, the oldest first. */
  readonly #sinceMs = new Map<string, number>();
  /** Cancels the next slice. It is set while a slice is scheduled or running. */
  #cancel: Cancel | undefined;
  #leftInRound = 0;
  /** The time that the current round has taken so far. */
  #workedMs = 0;
  #pausedUntilMs = -Infinity;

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
    if (this.#cancel === undefined) this.#runAfter(Math.max(0, this.#pausedUntilMs - nowMs));
  }

  /** Takes the app out. False if it was not waiting. */
  delete(app: string): boolean {
    return this.#sinceMs.delete(app);
  }

  /** Like `delete`, but returns when the app was queued. */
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
    if (this.#leftInRound <= 0) {
      this.#leftInRound = this.#sinceMs.size;
      this.#workedMs = 0;
    }
    const beganMs = clock.monotonicMs();
    for (const [app, sinceMs] of this.#sinceMs) {
      this.#sinceMs.delete(app);
      work(app, sinceMs);
      if (--this.#leftInRound <= 0 || clock.monotonicMs() - beganMs >= SLICE_MS) break;
    }
    const nowMs = clock.monotonicMs();
    this.#workedMs += nowMs - beganMs;
    if (this.#sinceMs.size === 0) this.#leftInRound = 0;
    const shouldPause = rests && this.#leftInRound <= 0;
    const pauseMs = shouldPause ? Math.min(PAUSE_MAX_MS, Math.max(PAUSE_MIN_MS, this.#workedMs * PAUSE_FACTOR)) : 0;
    this.#pausedUntilMs = nowMs + pauseMs;
    this.#cancel = undefined;
    if (this.#sinceMs.size > 0) this.#runAfter(pauseMs);
  }
}
