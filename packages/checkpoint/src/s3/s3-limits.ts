/**
 * The timeouts, retry counts and concurrency limits for requests to an S3 server. The defaults suit long transfers,
 * which should survive a short outage. Callers that need a quick result, such as `patina status`, override some of
 * them.
 */

export interface S3Limits {
  /** The timeout for establishing a connection. */
  readonly connectMs: number;
  /**
   * A request times out after this long without a byte in either direction, as when a server hangs or a body stalls.
   */
  readonly idleMs: number;
  /** The longest time for one attempt, even if data is still flowing. It then fails with `object-store-timeout`. */
  readonly attemptMs: number;
  /**
   * The upload of a large object times out if it is slower than this. The limit allows for four uploads sharing one
   * link.
   */
  readonly uploadBytesPerSecondMin: number;
  /** Attempts per request, including the first. The pauses between them double from 0.1 s to 3 s. */
  readonly attempts: number;
  /** How long retries continue, regardless of `attempts`, if a store that has worked before is down or overloaded. */
  readonly outageMs: number;
  /** Credentials without an expiry time are reloaded after this time, and whenever the store rejects them. */
  readonly keysKeptMs: number;
  /** The most requests in flight. Further requests wait in a queue. */
  readonly concurrency: number;
  /** The length of that queue. When it is full, operations fail with `too-many`. */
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
