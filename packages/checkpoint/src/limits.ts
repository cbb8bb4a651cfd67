/**
 * A checkpoint's data is uploaded and downloaded in pieces called chunks. This file limits the size of a chunk and the
 * number of chunks in flight, which together determine how much memory a transfer needs.
 */
import { AppError } from "@patina/base";

export interface CheckpointLimits {
  /**
   * A chunk's uncompressed size. Larger chunks need fewer requests, but smaller chunks lose less when an upload is
   * interrupted. 8 MiB is below every store's limit for a single PUT and costs 128 requests per GiB.
   */
  readonly chunkBytes: number;
  /** The number of chunks that are transferred at once. Memory use is about three times their total size. */
  readonly concurrency: number;
}

export const DEFAULT_LIMITS: CheckpointLimits = { chunkBytes: 8 * 2 ** 20, concurrency: 4 };

/** Readers refuse larger chunks, whatever a manifest says. */
export const CHUNK_BYTES_MAX = 64 * 2 ** 20;
/** Data that does not compress is stored as it is, so an object never exceeds this size, including its encryption. */
export const STORED_BYTES_MAX = CHUNK_BYTES_MAX + 1024;

export function checkLimits({ chunkBytes, concurrency }: CheckpointLimits): void {
  const isValid = Number.isInteger(chunkBytes) && chunkBytes >= 1 && chunkBytes <= CHUNK_BYTES_MAX && concurrency >= 1;
  if (!isValid || !Number.isInteger(concurrency)) {
    throw new AppError(
      "config-invalid",
      `a chunk size of ${chunkBytes} bytes with a concurrency of ${concurrency} is out of bounds`,
      {
        hint: `Use a chunk size of 1 to ${CHUNK_BYTES_MAX} bytes, and a concurrency of at least 1.`,
      },
    );
  }
}
