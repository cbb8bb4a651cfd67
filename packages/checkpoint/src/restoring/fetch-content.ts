/**
 * Downloads the data of one checkpoint (a database image or a delta) to a file, and verifies it against the hashes in
 * the manifest. A restore calls this for the base and for each delta. The data is stored in chunks, which are
 * downloaded in parallel.
 */
import { constants, type FileHandle, open } from "node:fs/promises";
import { must } from "@patina/base";
import { forEachConcurrent } from "../for-each-concurrent.ts";
import { sha256Hex } from "../manifest/canonical-json.ts";
import { readChunk } from "../taking/chunk-object.ts";
import type { Unpack } from "../taking/chunk-codec.ts";
import { GrowingFileHash } from "../taking/chunking.ts";
import { damaged, damageError } from "../manifest/damage.ts";
import { manifestKey } from "../manifest/keys.ts";
import { DEFAULT_LIMITS } from "../limits.ts";
import type { ChunkDescription, Manifest } from "../manifest/manifest.ts";
import type { ObjectStore } from "../object-store.ts";
import { ignoreProgress, type OnProgress } from "../progress.ts";

export interface FetchOptions {
  readonly onProgress?: OnProgress;
  /** The decompression function. The default runs in Node's thread pool. */
  readonly unpack?: Unpack | undefined;
}

/**
 * Writes the content to `toPath` and syncs it. Intact chunks of an interrupted attempt are kept. Every chunk is checked
 * on arrival, and the complete file on disk. The first mismatch is thrown as `checkpoint-damaged`, and the caller
 * discards the file.
 */
export async function fetchContent(
  objects: ObjectStore,
  manifest: Manifest,
  toPath: string,
  { onProgress = ignoreProgress, unpack }: FetchOptions = {},
): Promise<void> {
  const { cluster, content } = manifest;
  const total = content.bytes;
  const file = await open(toPath, constants.O_RDWR | constants.O_CREAT, 0o600);
  const fileHash = new GrowingFileHash(file);
  try {
    let done = 0;
    const bytesOnDisk = (await file.stat()).size;
    await forEachConcurrent(withPositions(content.chunks), DEFAULT_LIMITS.concurrency, async ({ chunk, position }) => {
      if (position + chunk.bytes > bytesOnDisk || !(await isAlreadyDownloaded(file, chunk, position))) {
        await writeAll(file, await fetchChunk(objects, cluster, chunk, unpack), position);
        // Sync each chunk. Otherwise the kernel would flush the whole file at once later, and delay other processes'
        // writes.
        await file.datasync();
      }
      await fileHash.add(position, chunk.bytes);
      done += chunk.bytes;
      onProgress({ phase: "fetch", done, total });
    });
    await file.truncate(total);
    await file.sync();
  } finally {
    await file.close();
  }
  onProgress({ phase: "check", done: total, total });
  const actualSha256 = fileHash.sha256();
  if (actualSha256 === content.sha256) return;
  throw damageError(
    damaged(manifestKey(cluster, manifest.id), `content of sha256 ${content.sha256}`, `sha256 ${actualSha256}`),
  );
}

async function isAlreadyDownloaded(
  file: FileHandle,
  { id, bytes }: ChunkDescription,
  position: number,
): Promise<boolean> {
  const { buffer, bytesRead } = await file.read(Buffer.allocUnsafeSlow(bytes), 0, bytes, position);
  return bytesRead === bytes && sha256Hex(buffer) === id;
}

async function fetchChunk(
  objects: ObjectStore,
  cluster: string,
  chunk: ChunkDescription,
  unpack: Unpack | undefined,
): Promise<Uint8Array> {
  const { plain, finding } = await readChunk(objects, cluster, chunk, unpack);
  if (plain !== undefined) return plain;
  throw damageError(must(finding, "what is wrong with the chunk"));
}

/** Pairs each chunk with its byte offset in the file. */
function withPositions(chunks: readonly ChunkDescription[]): { chunk: ChunkDescription; position: number }[] {
  let end = 0;
  return chunks.map((chunk) => {
    const position = end;
    end += chunk.bytes;
    return { chunk, position };
  });
}

async function writeAll(file: FileHandle, bytes: Uint8Array, position: number): Promise<void> {
  for (let at = 0; at < bytes.length;) {
    at += (await file.write(bytes, at, bytes.length - at, position + at)).bytesWritten;
  }
}
