/**
 * Slows a copy down. At full disk speed it would delay every other user of the disk, whatever the copying thread's priority.
 */
import { statSync } from "node:fs";
import { systemNow } from "@patina/system";

/** Uncompressed bytes: a gigabyte takes ten seconds to copy, and ten to compress. */
const BYTES_PER_SECOND = 100e6;
/** The write-ahead log cannot start over during the copy. Once it is this long, the copy runs at full speed. */
const WAL_PRESSING_BYTES = 64 << 20;

export class Pace {
  readonly #walPath: string;
  /** When the current slice began. */
  #fromMs = systemNow().monotonicMs;

  /** `path`: the live database. */
  constructor(path: string) {
    this.#walPath = `${path}-wal`;
  }

  /** The rest that is due after a slice of `bytes`. A slice that took too long is not made up for. */
  restMs(bytes: number): number {
    const nowMs = systemNow().monotonicMs;
    const dueMs = this.#fromMs + (bytes / BYTES_PER_SECOND) * 1000;
    const restMs = this.#isPressing() ? 0 : Math.max(0, dueMs - nowMs);
    this.#fromMs = nowMs + restMs;
    return restMs;
  }

  #isPressing(): boolean {
    return (statSync(this.#walPath, { throwIfNoEntry: false })?.size ?? 0) > WAL_PRESSING_BYTES;
  }
}
