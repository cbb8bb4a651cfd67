/**
 * Downloads all files that a restore needs into one directory. A chain is a base (a full image of the database)
 * followed by deltas (incremental changes). They become the files `state.db`, `delta-1`, `delta-2` and so on.
 */
import { join } from "node:path";
import { attributeDamageTo } from "../manifest/damage.ts";
import type { Manifest } from "../manifest/manifest.ts";
import type { ObjectStore } from "../object-store.ts";
import { ignoreProgress, type OnProgress } from "../progress.ts";
import { fetchContent, type FetchOptions } from "./fetch-content.ts";

/** The database's name in a data directory. */
export const DATABASE_FILE = "state.db";

export interface FetchedDelta {
  readonly path: string;
  readonly manifest: Manifest;
}

interface ChainSource extends FetchOptions {
  readonly objects: ObjectStore;
  readonly chain: readonly Manifest[];
}

/** Returns the deltas in order. Progress covers the whole chain, and an error about damage names its checkpoint. */
export async function fetchChain(source: ChainSource, directory: string): Promise<FetchedDelta[]> {
  const { objects, chain, unpack, onProgress: report = ignoreProgress } = source;
  const total = chainBytes(chain);
  const deltas: FetchedDelta[] = [];
  let fetchedBytes = 0;
  for (const [index, manifest] of chain.entries()) {
    const isBase = index === 0;
    const path = join(directory, isBase ? DATABASE_FILE : `delta-${index}`);
    const bytesBefore = fetchedBytes;
    const onProgress: OnProgress = ({ phase, done }) => report({ phase, done: bytesBefore + done, total });
    try {
      await fetchContent(objects, manifest, path, { onProgress, unpack });
    } catch (thrown) {
      throw attributeDamageTo(manifest.id, thrown);
    }
    if (!isBase) deltas.push({ path, manifest });
    fetchedBytes += manifest.content.bytes;
  }
  return deltas;
}

/** The uncompressed size of the image and the deltas. */
export function chainBytes(chain: readonly Manifest[]): number {
  return chain.reduce((sum, { content }) => sum + content.bytes, 0);
}
