/**
 * Compresses ("packs") a chunk of a checkpoint's data for the upload, and decompresses and verifies it after a
 * download. A chunk that does not get smaller is stored as it is. Its id is the SHA-256 of its uncompressed content.
 *
 * The compression is Brotli, which every supported Node has built in. At quality 1 it compresses as well as gzip -1,
 * and is twice as fast.
 */
import { promisify } from "node:util";
import {
  brotliCompress,
  brotliCompressSync,
  brotliDecompress,
  brotliDecompressSync,
  type BrotliOptions,
  constants,
} from "node:zlib";
import { sha256Hex } from "../manifest/canonical-json.ts";
import { damaged, type Finding } from "../manifest/damage.ts";
import type { ChunkDescription } from "../manifest/manifest.ts";

const compress = promisify(brotliCompress);

const decompress = promisify(brotliDecompress);

/** A chunk in the form in which it is stored. */
export interface PackedChunk {
  readonly codec: ChunkDescription["codec"];
  readonly stored: Uint8Array;
}

/** Compresses a chunk for its object. */
export type Pack = (plain: Uint8Array) => Promise<PackedChunk>;

export const packInPool: Pack = async (plain) => smaller(plain, await compress(plain, optionsFor(plain)));

/** Compresses synchronously. Low-priority threads use this, because Node's thread pool would run at normal priority. */
export const packInCallingThread: Pack = async (plain) => smaller(plain, brotliCompressSync(plain, optionsFor(plain)));

function optionsFor(plain: Uint8Array): BrotliOptions {
  return { params: { [constants.BROTLI_PARAM_QUALITY]: 1, [constants.BROTLI_PARAM_SIZE_HINT]: plain.length } };
}

function smaller(plain: Uint8Array, packed: Uint8Array): PackedChunk {
  return packed.length < plain.length ? { codec: "brotli", stored: packed } : { codec: "none", stored: plain };
}

/** Decompresses brotli. Throws for other data, and for results larger than `bytesMax`. */
export type Unpack = (packed: Uint8Array, bytesMax: number) => Promise<Uint8Array>;

const unpackInPool: Unpack = async (packed, bytesMax) => decompress(packed, intoOneBuffer(bytesMax));

/** Decompresses in the calling thread, like `packInCallingThread`. */
export const unpackInCallingThread: Unpack = async (packed, bytesMax) => {
  return brotliDecompressSync(packed, intoOneBuffer(bytesMax));
};

/**
 * By default, Node makes a trip to its thread pool for every 16 KiB, and then copies the pieces together. The spare
 * bytes keep it from allocating a second buffer when the first is exactly full.
 */
function intoOneBuffer(bytesMax: number): BrotliOptions {
  return { maxOutputLength: bytesMax, chunkSize: bytesMax + constants.Z_MIN_CHUNK };
}

/** The uncompressed bytes, or the problem with them. The size in the manifest limits the memory used. */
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
