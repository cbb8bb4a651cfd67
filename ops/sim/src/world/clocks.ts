/**
 * The clocks of all nodes. Monotonic time is that of the world. Wall clocks have offsets and drifts, and may be set or stand
 * still.
 */
import type { Now } from "@patina/base";

const EPOCH_MS = 1_790_000_000_000;

interface WallClock {
  offsetMs: number;
  drift: number;
  /** Until when the clock stands still, and what it shows. */
  frozen: { readonly untilMs: number; readonly wallMs: number } | undefined;
}

export class Clocks {
  readonly #clocks: WallClock[];
  #baseMs = EPOCH_MS;
  /** The latest time that any clock has shown. */
  #latestMs = EPOCH_MS;

  constructor(offsetsMs: readonly number[], drifts: readonly number[]) {
    this.#clocks = offsetsMs.map((offsetMs, i) => ({ offsetMs, drift: drifts[i] ?? 0, frozen: undefined }));
  }

  now(node: number, nowMs: number): Now {
    const wallMs = Math.floor(this.#wallMs(this.#clock(node), nowMs));
    this.#latestMs = Math.max(this.#latestMs, wallMs);
    return { monotonicMs: nowMs, wallMs };
  }

  step(node: number, byMs: number): void {
    this.#clock(node).offsetMs += byMs;
  }

  freeze(node: number, nowMs: number, forMs: number): void {
    const clock = this.#clock(node);
    clock.frozen = { untilMs: nowMs + forMs, wallMs: this.#wallMs(clock, nowMs) };
  }

  /**
   * Corrects all clocks, and sets them to the latest time that any of them has shown, so that every stamp is due. To wait for
   * that time would have the same effect, but would have to be simulated.
   */
  heal(nowMs: number): void {
    this.#baseMs = Math.max(this.#baseMs, this.#latestMs - nowMs);
    for (const clock of this.#clocks) Object.assign(clock, { offsetMs: 0, drift: 0, frozen: undefined });
  }

  #wallMs({ offsetMs, drift, frozen }: WallClock, nowMs: number): number {
    if (frozen !== undefined && frozen.untilMs > nowMs) return frozen.wallMs;
    return this.#baseMs + offsetMs + nowMs * (1 + drift);
  }

  /** A copied machine has no planned clock, and a correct one. */
  #clock(node: number): WallClock {
    return (this.#clocks[node] ??= { offsetMs: 0, drift: 0, frozen: undefined });
  }
}
