/**
 * Throttles the copying and compression of the database for a full checkpoint. At full speed the copy would saturate
 * the disk and delay the agent's writes, however low the copying thread's priority is.
 */
import { statSync } from "node:fs";
import { systemNow } from "@patina/system";

/** The rate limit in uncompressed bytes. A gigabyte takes ten seconds to copy, and another ten to compress. */
const BYTES_PER_SECOND = 100e6;
/**
 * SQLite cannot reset its write-ahead log during the copy. Once the log has grown to this size, the throttling stops.
 */
const WAL_BYTES_MAX = 64 << 20;

export class Pace {
  readonly #walPath: string;
  /** When the current slice began. */
  #fromMs = systemNow().monotonicMs;

  /** `path` is the path of the live database. */
  constructor(path: string) {
    this.#walPath = `${path}-wal`;
  }

  /** Returns how long to pause after processing `bytes`. A slow slice earns no credit for later slices. */
  restMs(bytes: number): number {
    const nowMs = systemNow().monotonicMs;
    const dueMs = this.#fromMs + (bytes / BYTES_PER_SECOND) * 1000;
    const restMs = this.#isWalTooLarge() ? 0 : Math.max(0, dueMs - nowMs);
    this.#fromMs = nowMs + restMs;
    return restMs;
  }

  #isWalTooLarge(): boolean {
    return (statSync(this.#walPath, { throwIfNoEntry: false })?.size ?? 0) > WAL_BYTES_MAX;
  }
}
