/**
 * Splits a checkpoint's file into compressed chunks for the upload, and decodes chunks after a download. A chunk is
 * identified by the hash of its uncompressed content, so unchanged data is recognised however it was compressed.
 *
 * The compression is Brotli, which every supported Node has built in. At quality 1 it compresses as well as gzip -1,
 * and is twice as fast.
 */
import { createHash, type Hash } from "node:crypto";
import { type FileHandle, open } from "node:fs/promises";
import { promisify } from "node:util";
import {
  brotliCompress,
  brotliCompressSync,
  brotliDecompress,
  brotliDecompressSync,
  type BrotliOptions,
  constants,
} from "node:zlib";
import { sha256Hex } from "../manifest/canonical-json.js";
import { damaged, type Finding } from "../manifest/damage.js";
import type { ChunkDescription } from "../manifest/manifest.js";

/** A chunk of a file, not yet compressed. */
export interface Chunk {
  readonly index: number;
  readonly id: string;
  readonly bytes: number;
  readonly pack: () => Promise<PackedChunk>;
}

/** A chunk in the form in which it is stored. */
export interface PackedChunk {
  readonly codec: ChunkDescription["codec"];
  readonly stored: Uint8Array;
}

/** Reads a file's chunks in order, with few of them in memory at a time. */
export interface ChunkReader extends AsyncIterable<Chunk> {
  /** Returns the hash of the whole file. Call it once, after the last chunk. */
  readonly sha256: () => string;
}

/** Hashing more at once would block the event loop for longer than a millisecond. */
const SLICE_BYTES = 2 ** 20;

const compress = promisify(brotliCompress);
const decompress = promisify(brotliDecompress);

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
      // Most deltas are small, so the buffer is no larger than the file, plus one byte that shows whether the file has grown.
      const buffer = Buffer.allocUnsafeSlow(Math.min(chunkBytes, Math.max(0, size - at) + 1));
      const length = await fill(file, buffer, at, [chunkHash, fileHash]);
      const plain = buffer.subarray(0, length);
      if (length > 0) yield { index, id: chunkHash.digest("hex"), bytes: length, pack: async () => pack(plain) };
      if (length < chunkBytes) return;
    }
  } finally {
    await file.close();
  }
}

/** Compresses a chunk for its object. */
export type Pack = (plain: Uint8Array) => Promise<PackedChunk>;

const packInPool: Pack = async (plain) => smaller(plain, await compress(plain, optionsFor(plain)));

/** Compresses synchronously. Low-priority threads use this, because Node's thread pool would run at normal priority. */
export const packInCallingThread: Pack = async (plain) => smaller(plain, brotliCompressSync(plain, optionsFor(plain)));

function optionsFor(plain: Uint8Array): BrotliOptions {
  return { params: { [constants.BROTLI_PARAM_QUALITY]: 1, [constants.BROTLI_PARAM_SIZE_HINT]: plain.length } };
}

function smaller(plain: Uint8Array, packed: Uint8Array): PackedChunk {
  return packed.length < plain.length ? { codec: "brotli", stored: packed } : { codec: "none", stored: plain };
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

/** Decompresses brotli. Throws for other data, and for results larger than `bytesMax`. */
export type Unpack = (packed: Uint8Array, bytesMax: number) => Promise<Uint8Array>;

const unpackInPool: Unpack = async (packed, bytesMax) => decompress(packed, { maxOutputLength: bytesMax });

/** Decompresses in the calling thread, like `packInCallingThread`. */
export const unpackInCallingThread: Unpack = async (packed, bytesMax) => {
  return brotliDecompressSync(packed, { maxOutputLength: bytesMax });
};

/** The uncompressed bytes, or the problem with them. Never allocates more than the size in the manifest. */
export async function decodeChunk(
  object: string,
  chunk: ChunkDescription,
  stored: Uint8Array,
  unpack = unpackInPool,
): Promise<Uint8Array | Finding> {
  if (stored.length !== chunk.stored) return damaged(object, `${chunk.stored} bytes`, `${stored.length} bytes`);
  const plain = chunk.codec === "none" ? stored : await unpacked(stored, chunk.bytes, unpack);
  if (plain === undefined) return damaged(object, `brotli of ${chunk.bytes} bytes`, "data that cannot be decompressed");
  if (plain.length !== chunk.bytes) return damaged(object, `${chunk.bytes} plain bytes`, `${plain.length}`);
  const got = sha256Hex(plain);
  return got === chunk.id ? plain : damaged(object, `sha256 ${chunk.id}`, `sha256 ${got}`);
}

/** Undefined for data that is not brotli, or decompresses to more than `bytes`. */
async function unpacked(stored: Uint8Array, bytes: number, unpack: Unpack): Promise<Uint8Array | undefined> {
  try {
    return await unpack(stored, Math.max(bytes, 1));
  } catch {
    return undefined; // The caller reports the damage.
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
