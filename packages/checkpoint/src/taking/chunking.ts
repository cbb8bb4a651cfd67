/**
 * Reads a checkpoint's file piece by piece: an upload splits it into chunks, and a restore hashes it. A chunk is
 * identified by the hash of its uncompressed content, so unchanged data is recognised however it was compressed.
 */
import { createHash, type Hash } from "node:crypto";
import { type FileHandle, open } from "node:fs/promises";
import { type Pack, type PackedChunk, packInPool } from "./chunk-codec.js";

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

/** The SHA-256 of a file, read in slices. */
export async function hashFile(path: string): Promise<string> {
  const file = await open(path, "r");
  try {
    const hash = createHash("sha256");
    const buffer = Buffer.allocUnsafeSlow(SLICE_BYTES);
    for (let at = 0; ; at += SLICE_BYTES) {
      if ((await fill(file, buffer, at, [hash])) < SLICE_BYTES) return hash.digest("hex");
    }
  } finally {
    await file.close();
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
