/** The two clocks. The driver reads them once and passes them to every pure step. */
export interface Now {
  /** Never steps or goes back, but has no meaning in another process. For timers. */
  readonly monotonicMs: number;
  /** Unix time in milliseconds. May step in either direction. Only for the hybrid logical clock and for display. */
  readonly wallMs: number;
  /** Only while nobody has confirmed `wallMs`: an earlier time that has surely come. See `witnessedMsOf`. */
  readonly witnessedMs?: number;
}
