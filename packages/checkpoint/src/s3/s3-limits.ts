/** Limits on the duration, the retries and the number of requests to an S3 server. */

export interface S3Limits {
  /** To establish a connection. */
  readonly connectMs: number;
  /** Without a byte in either direction. Ends requests to servers that hang, and bodies that stall. */
  readonly idleMs: number;
  /** For one attempt, however steadily its bytes move. It then fails with `object-store-timeout`. */
  readonly attemptMs: number;
  /** The slowest upload of one large object that is waited for. Four of them share a link. */
  readonly uploadBytesPerSecondMin: number;
  /** Attempts per request, including the first. The pauses between them double from 0.1 s to 3 s. */
  readonly attempts: number;
  /** How long attempts go on beyond that number, if a store that has worked before is down or overloaded. */
  readonly outageMs: number;
  /** Keys that name no end are read from their source again after this time, and whenever the store refuses them. */
  readonly keysKeptMs: number;
  /** Requests in flight. Others wait. */
  readonly concurrency: number;
  /** Operations that may wait. Further ones are refused with `too-many`. */
  readonly waiting: number;
  /** Larger objects are not read, since no object of a checkpoint is larger. */
  readonly objectBytes: number;
}

export const DEFAULT_S3_LIMITS: S3Limits = {
  connectMs: 3_000,
  idleMs: 15_000,
  attemptMs: 600_000,
  uploadBytesPerSecondMin: 16 << 10,
  attempts: 5,
  outageMs: 120_000,
  keysKeptMs: 300_000,
  concurrency: 6,
  waiting: 10_000,
  objectBytes: 256 * 2 ** 20,
};
