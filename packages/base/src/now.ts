/**
 * The current time, as a plain value. Patina's core logic never reads a clock itself. The code that drives it (the
 * daemon or the simulator) reads both clocks once and passes them to each step, which makes the logic reproducible.
 */
export interface Now {
  /** The time for timers and durations. It never jumps or goes back, but has no meaning in another process. */
  readonly monotonicMs: number;
  /** Unix time in milliseconds. It may jump either way, so use it only for the hybrid logical clock and for display. */
  readonly wallMs: number;
  /**
   * An earlier Unix time that has certainly passed. It is set only while `wallMs` may be too far ahead, as after a
   * clock jump that other members have not confirmed. `safeWallMsOf` returns this time if set, and otherwise `wallMs`.
   */
  readonly safeWallMs?: number;
}
