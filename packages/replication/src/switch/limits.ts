/** Every time limit of an agent's switch to restored data. None of them delays a switch that goes as planned. */
export const SWITCH_LIMITS = {
  /** How long a stage is kept after the command last asked for it. */
  planMs: 120_000,
  /** How long an agent that cannot switch refuses writes, if no peer switches either. */
  blockedMs: 120_000,
  /** The longest time after a switch in which an app that the replica lacks is unknown rather than absent. */
  settleMs: 10_000,
  /** The time that a writer gets to repair its rows after it has reconnected. */
  rewriteMs: 3000,
  /** After this time, a polled peer counts as silent. After the same time without word from the store, peers are believed. */
  pollMs: 2000,
  /** How long a peer's word of a restore keeps an agent looking for it. A peer repeats it at least this often. */
  rumourMs: 10_000,
  /** How long a peer counts as a witness once it no longer responds, or as alive while it restarts for a restore. */
  absenceMs: 30_000,
} as const;

/** The pause after a failed attempt doubles from the minimum. Each attempt to reopen also ends the clients' streams. */
const RETRY_MS = { min: 2000, max: 10_000, reopeningMax: 120_000 } as const;

export function retryPauseMs(failures: number, wasReopening = false): number {
  return Math.min(wasReopening ? RETRY_MS.reopeningMax : RETRY_MS.max, RETRY_MS.min * 2 ** (failures - 1));
}
