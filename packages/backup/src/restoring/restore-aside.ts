/**
 * Restores checkpoints into a temporary directory, without touching any agent's data. It uses the code of a real
 * restore, which applies each delta and compares every digest. Test restores use it to prove that a checkpoint works,
 * and operator commands use it to read an earlier state.
 */
import { mkdtemp, rm } from "node:fs/promises";
import { join } from "node:path";
import {
  type OnProgress,
  DATABASE_FILE,
  type Manifest,
  type ObjectStore,
  restoreDataDir,
  unpackInCallingThread,
} from "@patina/checkpoint";
import { removeGently } from "../remove-gently.js";
import { applyAndVerifyChain } from "./adopt-chain.js";

export interface TemporaryRestoreOptions {
  readonly objects: ObjectStore;
  /** A full checkpoint, followed by the deltas that build on it, in order. */
  readonly chain: readonly Manifest[];
  /** The temporary directory's name begins with this path, so its file system needs room for a copy. */
  readonly prefix: string;
  /** Set if the caller is a worker thread. The data is then decompressed there, instead of in Node's thread pool. */
  readonly isInWorker?: boolean;
  /** Set for a test restore, which hashes every row, even if that was already done when the checkpoint was taken. */
  readonly isTest?: boolean;
  readonly onProgress?: OnProgress | undefined;
}

/**
 * Calls `use` with the path of the restored database, returns its result, and deletes the copy. Throws `disk-full`
 * (before downloading anything) or `checkpoint-damaged`.
 */
export async function withTemporaryRestore<T>(
  restore: TemporaryRestoreOptions,
  use: (database: string) => T | Promise<T>,
): Promise<T> {
  const { objects, chain, prefix, isInWorker = false, onProgress = () => undefined } = restore;
  const tempDir = await mkdtemp(prefix);
  const restoredDir = join(tempDir, "node");
  try {
    await restoreDataDir({
      objects,
      chain,
      dataDir: restoredDir,
      replace: false,
      onProgress: (progress) => {
        // Hide these phases. Here they only rename a temporary directory, but they would suggest that an agent's data
        // is being replaced.
        if (progress.phase !== "quarantine" && progress.phase !== "publish") onProgress(progress);
      },
      quarantineName: "old", // The suffix for a replaced directory. It is required, although nothing is replaced here.
      // Apply the deltas to the downloaded database. `undefined` says that this is not an operator's rollback.
      prepare: async (image, deltas) => applyAndVerifyChain(image, chain, deltas, undefined, restore.isTest),
      ...(isInWorker ? { unpack: unpackInCallingThread } : {}),
    });
    return await use(join(restoredDir, DATABASE_FILE));
  } finally {
    await removeGently(join(restoredDir, DATABASE_FILE)); // Shrinks the large file in steps, to spare the disk.
    await rm(tempDir, { recursive: true, force: true });
  }
}
