/**
 * The limits of bulk loads, with their defaults. A _load_ is a request that streams rows into a table, one per line.
 * The rows are written in batches called _slices_, each of which is one transaction.
 */

export interface BulkLimits {
  /** The most rows in one slice. A slice also ends when its text reaches `sliceBytesMax`. */
  readonly sliceRowsMax: number;
  readonly sliceBytesMax: number;
  readonly lineBytesMax: number;
  /**
   * The most concurrent loads per agent. The same number again is reserved for callers that have no load running.
   * Further loads are rejected with `too-many`.
   */
  readonly loadsMax: number;
  /** A load times out if no bytes arrive for this long. */
  readonly idleMs: number;
  /** How often a slice is retried, after `retryAfterMs` each time, if the database is busy or its queue is full. */
  readonly retriesMax: number;
  readonly retryAfterMs: number;
  /** The most rejected lines that a response lists. The others are only counted. */
  readonly rejectedMax: number;
}

export const defaultBulkLimits: BulkLimits = {
  sliceRowsMax: 100,
  sliceBytesMax: 64 << 10,
  lineBytesMax: 1 << 20,
  loadsMax: 8,
  idleMs: 30_000,
  retriesMax: 40,
  retryAfterMs: 50,
  rejectedMax: 1000,
};
