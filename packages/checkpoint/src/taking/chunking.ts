/**
 * Reads a checkpoint's file piece by piece: an upload splits it into chunks, and a restore hashes it. A chunk is
 * identified by the hash of its uncompressed content, so unchanged data is recognised however it was compressed.
 */
import { createHash, type Hash } from "node:crypto";
import { type FileHandle, open } from "node:fs/promises";
import { type Pack, type PackedChunk, packInPool } from "./chunk-codec.ts";

/** A chunk of a file, not yet compressed. */
export interface Chunk {
  readonly index: number;
  readonly id: string;
  readonly bytes: number;
  /** Compresses the chunk. */
  readonly pack: () => Promise<PackedChunk>;
}

/** Reads a file's chunks in order, with few of them in memory at a time. */
export interface ChunkReader extends AsyncIterable<Chunk> {
  /** Returns the hash of the whole file. Call it once, after the last chunk. */
  readonly sha256: () => string;
}

/** Hashing more at once would block the event loop for longer than a millisecond. */
const SLICE_BYTES = 2 ** 20;

export function readChunks(path: string, chunkBytes: number, pack = packInPool): ChunkReader {
  const fileHash = createHash("sha256");
  const chunks = eachChunk(path, chunkBytes, fileHash, pack);
  return { [Symbol.asyncIterator]: () => chunks, sha256: () => fileHash.digest("hex") };
}

async function* eachChunk(path: string, chunkBytes: number, fileHash: Hash, pack: Pack): AsyncGenerator<Chunk> {
  const file = await open(path, "r");
  try {
    const { size } = await file.stat();
    for (let index = 0; ; index++) {
      const at = index * chunkBytes;
      const chunkHash = createHash("sha256");
      // Most files are small, so allocate only what remains, plus one byte. If the file has grown, that byte makes the
      // chunks add up to more than the file's original size, and the upload then fails.
      const remainingBytes = Math.max(0, size - at);
      const buffer = Buffer.allocUnsafeSlow(Math.min(chunkBytes, remainingBytes + 1));
      const length = await fill(file, buffer, at, [chunkHash, fileHash]);
      const plain = buffer.subarray(0, length);
      if (length > 0) yield { index, id: chunkHash.digest("hex"), bytes: length, pack: async () => pack(plain) };
      if (length < chunkBytes) return;
    }
  } finally {
    await file.close();
  }
}

/** Computes a file's SHA-256 while its chunks are still being written, in any order. It reads each chunk back. */
export class GrowingFileHash {
  readonly #file: FileHandle;
  readonly #hash = createHash("sha256");
  readonly #buffer = Buffer.allocUnsafeSlow(SLICE_BYTES);
  /** The length of each written chunk that is not hashed yet, by its position. */
  readonly #waiting = new Map<number, number>();
  #hashedBytes = 0;

  constructor(file: FileHandle) {
    this.#file = file;
  }

  /** Calls may overlap. The call that fills a gap also hashes the chunks that have waited behind it. */
  async add(position: number, bytes: number): Promise<void> {
    if (bytes > 0) this.#waiting.set(position, bytes);
    for (;;) {
      const start = this.#hashedBytes;
      const length = this.#waiting.get(start);
      if (length === undefined) return;
      this.#waiting.delete(start);
      for (let at = 0; at < length; at += SLICE_BYTES)
        await fill(this.#file, this.#buffer.subarray(0, length - at), start + at, [this.#hash]);
      this.#hashedBytes += length;
    }
  }

  /** Call this once, after every call of `add` has finished. */
  sha256(): string {
    return this.#hash.digest("hex");
  }
}

/**
 * Reads until the buffer is full or the file ends, and feeds the bytes to each of `hashes`. Returns the number of bytes
 * read.
 */
async function fill(file: FileHandle, buffer: Buffer, position: number, hashes: readonly Hash[]): Promise<number> {
  let length = 0;
  while (length < buffer.length) {
    const { bytesRead } = await file.read(
      buffer,
      length,
      Math.min(SLICE_BYTES, buffer.length - length),
      position + length,
    );
    if (bytesRead === 0) break;
    for (const hash of hashes) hash.update(buffer.subarray(length, length + bytesRead));
    length += bytesRead;
  }
  return length;
}
