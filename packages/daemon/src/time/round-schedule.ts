/**
 * Decides when `Timekeeper` next asks other members for the time, which is called a _round_. While the time is
 * _settled_, a round runs every ten minutes. The time is _uncertain_ if nobody has confirmed it, the clock has a fault,
 * or the host may have been suspended. Rounds then follow after 1, 2, 4, 8 and at most 16 seconds.
 */
import type { ClockFault } from "@patina/base";

/** The pause between rounds. While the time is uncertain, it doubles from `min` to `max`; otherwise it is `settled`. */
const PAUSE_MS = { min: 1000, max: 16_000, settled: 600_000 } as const;

export class RoundSchedule {
  #lastRoundMs = -Infinity;
  #uncertainPauseMs: number = PAUSE_MS.min;
  /** On a suspended host, both the wall clock and the monotonic clock stop, so only other members can tell the time. */
  #mayHaveBeenSuspended = false;
  #hasSynced = false;
  #lastIncarnation: number | undefined;
  #fault: ClockFault["kind"] | undefined;

  isDue(nowMs: number, isTimeConfirmed: boolean): boolean {
    const hasDoubts = this.#fault !== undefined || this.#mayHaveBeenSuspended;
    const pauseMs = isTimeConfirmed && !hasDoubts ? PAUSE_MS.settled : this.#uncertainPauseMs;
    return nowMs - this.#lastRoundMs >= pauseMs;
  }

  /** Doubles the pause. After `resetBackoff`, the pause goes from 0 to `min`. */
  onRoundStarted(): void {
    this.#uncertainPauseMs = Math.min(PAUSE_MS.max, Math.max(PAUSE_MS.min, 2 * this.#uncertainPauseMs));
  }

  onRoundFinished(nowMs: number, responseCount: number): void {
    this.#lastRoundMs = nowMs;
    if (responseCount > 0) this.#mayHaveBeenSuspended = false;
  }

  /** Makes a round due immediately, unless the time is settled. */
  resetBackoff(): void {
    this.#uncertainPauseMs = 0;
  }

  /** The first sync shows that a member can be asked. Later ones come every second, and must not defeat the backoff. */
  noteSynced(): void {
    if (!this.#hasSynced) this.resetBackoff();
    this.#hasSynced = true;
  }

  suspectSuspension(): void {
    this.#mayHaveBeenSuspended = true;
    this.resetBackoff();
  }

  /** Takes the clock's current fault, or undefined if it has none. */
  noteFault(fault: ClockFault["kind"] | undefined): void {
    if (fault !== this.#fault) this.resetBackoff();
    this.#fault = fault;
  }

  /** Takes this agent's SWIM incarnation. A rise means that the others had lost contact, perhaps in a suspension. */
  noteIncarnation(incarnation: number): void {
    if (this.#lastIncarnation !== undefined && incarnation !== this.#lastIncarnation) this.suspectSuspension();
    this.#lastIncarnation = incarnation;
  }
}
