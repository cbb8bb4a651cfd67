/**
 * Replaces an agent's data directory with the content of a checkpoint. The new state is built and checked in a
 * directory beside the old one, on the same file system, and then renamed into place. The old directory is kept under
 * another name, which the code calls the quarantine. If the process is killed at any step, either the old or the new
 * state survives:
 *
 *   Directory             Content                        If the process is killed at this stage
 *   <dir>.restore-<id>    the new state, being built     the old state stays, and the next restore resumes the work
 *   <dir>.restored-<id>   the new state, complete        the old state stays
 *   <dir>.<quarantine>    the old state, moved aside     `finishInterruptedRestore` moves the new state into place
 *   <dir>.anew            a fresh, almost empty state    `finishInterruptedRestore` moves it into place
 *
 * The data directory must not be a mount point, because a mount point cannot be renamed.
 */
import { copyFile, rename, unlink, writeFile } from "node:fs/promises";
import { dirname, join, resolve } from "node:path";
import { AppError, asAppError, messageOf, must } from "@patina/base";
import { whilePinned } from "../gc/pin.ts";
import type { Manifest } from "../manifest/manifest.ts";
import type { ObjectStore } from "../object-store.ts";
import { ignoreProgress, type OnProgress } from "../progress.ts";
import { isDamage } from "../store-failure.ts";
import type { Unpack } from "../taking/chunk-codec.ts";
import { assertDiskSpace } from "./disk-space.ts";
import { exists, isErrno, makeDirectory, removeTree, syncPath, syncTree, unlessAbsent } from "./durable-file.ts";
import { chainBytes, DATABASE_FILE, fetchChain, type FetchedDelta } from "./fetch-chain.ts";
import {
  assertReplaceable,
  BUILDING,
  bytesIn,
  discardLeftovers,
  leftoverCheckpointIds,
  namesIn,
  READY,
} from "./restore-directories.ts";

/**
 * This file exists while the downloaded image is being modified. Such a directory cannot be reused after an
 * interruption.
 */
const ALTERED = "altered";
/** The suffix of the directory that `quarantineDataDir` prepares, when old data is set aside without a restore. */
const ANEW = ".anew";

export interface RestoreDataDir {
  readonly objects: ObjectStore;
  /** A full copy of the database (the "image"), followed by the incremental checkpoints ("deltas") to apply to it. */
  readonly chain: readonly Manifest[];
  /** The directory to replace. The caller must hold its lock, so that no agent is using it. */
  readonly dataDir: string;
  /** Whether a directory that holds data may be moved to quarantine. */
  readonly replace: boolean;
  /**
   * Checks the restored image, applies the deltas and rewrites identities. It may write other files beside the image,
   * such as the node's identity, and must close the database. If it throws, the restore ends and changes nothing.
   */
  readonly prepare: (imagePath: string, deltas: readonly FetchedDelta[]) => Promise<void>;
  /** The old directory is renamed to `<dataDir>.<quarantineName>`. */
  readonly quarantineName: string;
  /**
   * Called after an interrupted restore of the same checkpoint has been moved into place. It returns whether that
   * result can be used as it is. The default is true.
   */
  readonly isDone?: (imagePath: string) => boolean;
  readonly onProgress?: OnProgress;
  /** Replaces the default decompression, so that it can run outside Node's thread pool. */
  readonly unpack?: Unpack;
}

export interface Restored {
  /** Where the old state was moved, if there was any. */
  readonly quarantine: string | undefined;
}

/**
 * Restores the chain, and protects it from pruning meanwhile. If space is short, it throws `disk-full` before
 * downloading anything.
 */
export async function restoreDataDir(restore: RestoreDataDir): Promise<Restored> {
  const { id, cluster } = must(restore.chain.at(-1), "a checkpoint to restore");
  return whilePinned(restore.objects, cluster, id, () => buildAndSwap(restore));
}

/**
 * Downloads the chain and checks its hashes while an agent still uses `dataDir`. The next restore of that chain resumes
 * from these files, as it does after an interruption.
 */
export async function downloadAhead(restore: Pick<RestoreDataDir, "objects" | "chain" | "dataDir">): Promise<void> {
  const { id, cluster } = must(restore.chain.at(-1), "a checkpoint to restore");
  const building = await assertRoomToRestore(restore);
  await makeDirectory(building);
  await whilePinned(restore.objects, cluster, id, () => fetchChain(restore, building));
}

/** Throws `disk-full` if a restore would. Returns the directory that the restore downloads into. */
export async function assertRoomToRestore({
  chain,
  dataDir,
}: Pick<RestoreDataDir, "chain" | "dataDir">): Promise<string> {
  const building = `${resolve(dataDir)}${BUILDING}${must(chain.at(-1), "a checkpoint to restore").id}`;
  await assertDiskSpace(building, chainBytes(chain) - (await bytesIn(building)));
  return building;
}

async function buildAndSwap(restore: RestoreDataDir): Promise<Restored> {
  const { chain, replace, isDone = () => true, onProgress = ignoreProgress } = restore;
  const manifest = must(chain.at(-1), "a checkpoint to restore");
  const dataDir = resolve(restore.dataDir);
  const quarantine = `${dataDir}.${restore.quarantineName}`;
  const total = chainBytes(chain);
  const report = (phase: "prepare" | "sync" | "quarantine" | "publish" | "done"): void =>
    onProgress({ phase, done: total, total });

  // An interrupted restore may only have lacked its last rename. If it restored the same checkpoint, the work is done.
  const completedId = await finishInterruptedRestore(dataDir);
  if (completedId === manifest.id && isDone(join(dataDir, DATABASE_FILE)))
    return { quarantine: (await exists(quarantine)) ? quarantine : undefined };
  await assertReplaceable(dataDir, quarantine, { replace });

  const building = `${dataDir}${BUILDING}${manifest.id}`;
  const ready = `${dataDir}${READY}${manifest.id}`;
  await discardLeftovers(dataDir, building);
  await assertDiskSpace(building, total - (await bytesIn(building)));
  await makeDirectory(building);
  await build(restore, building, report);
  // Check again, because the directories may have changed during the download.
  await assertReplaceable(dataDir, quarantine, { replace });
  await move(building, ready);
  report("quarantine");
  const hasOldData = (await namesIn(dataDir)).length > 0;
  if (hasOldData) await move(dataDir, quarantine);
  report("publish");
  await move(ready, dataDir);
  report("done");
  return { quarantine: hasOldData ? quarantine : undefined };
}

/**
 * Fetches everything before anything is altered, so that the next restore can reuse the files of an interrupted one.
 * After an interruption while the image was being altered, the next restore starts over.
 */
async function build(
  restore: RestoreDataDir,
  building: string,
  report: (phase: "prepare" | "sync") => void,
): Promise<void> {
  const { prepare } = restore;
  const image = join(building, DATABASE_FILE);
  if (await exists(join(building, ALTERED))) {
    await removeTree(building);
    await makeDirectory(building);
  }
  try {
    const deltas = await fetchChain(restore, building);
    report("prepare");
    await writeFile(join(building, ALTERED), "");
    await syncPath(building); // The marker file must reach the disk before any change to the image does.
    await prepare(image, deltas);
    for (const { path } of deltas) await unlink(path);
    await unlink(join(building, ALTERED));
    report("sync");
    await syncTree(building);
  } catch (thrown) {
    const error = asAppError(thrown, "store-failed");
    // Keep the downloads for the next attempt, unless the checkpoint is damaged or the image has been modified.
    const isResumable = !isDamage(error) && !(await exists(join(building, ALTERED)));
    if (!isResumable) await removeTree(building);
    throw error;
  }
}

/**
 * Finishes a restore, or a call of `quarantineDataDir`, that was killed after the old directory had been moved away.
 * Must run before anything is written to a data directory: an agent would otherwise take the missing directory for a
 * first start. Returns the id of the checkpoint that it moved into place, if any.
 */
export async function finishInterruptedRestore(dataDir: string): Promise<string | undefined> {
  const dataPath = resolve(dataDir);
  if ((await namesIn(dataPath)).length > 0) return undefined;
  const id = (await leftoverCheckpointIds(dataPath, READY)).at(-1);
  if (id !== undefined) await move(`${dataPath}${READY}${id}`, dataPath);
  else if (await exists(dataPath + ANEW)) await move(dataPath + ANEW, dataPath);
  return id;
}

/**
 * Moves a data directory to quarantine, and puts a new one in its place with copies of the files in `keep`. Returns the
 * path of the quarantine.
 */
export async function quarantineDataDir(
  dataDir: string,
  quarantineName: string,
  keep: readonly string[],
): Promise<string> {
  const dataPath = resolve(dataDir);
  const quarantine = `${dataPath}.${quarantineName}`;
  const freshDirectory = dataPath + ANEW;
  await assertReplaceable(dataPath, quarantine, { replace: true });
  await removeTree(freshDirectory); // An interrupted call may have left it.
  await makeDirectory(freshDirectory);
  for (const name of keep) await unlessAbsent(copyFile(join(dataPath, name), join(freshDirectory, name)));
  await syncTree(freshDirectory);
  await move(dataPath, quarantine);
  await move(freshDirectory, dataPath);
  return quarantine;
}

/** Renames, and syncs the parent directory, so that the steps reach the disk in order. */
async function move(from: string, to: string): Promise<void> {
  try {
    await rename(from, to);
    await syncPath(dirname(to));
  } catch (error) {
    const isMount = isErrno(error, "EBUSY", "EXDEV");
    const message = `cannot move ${from} to ${to}: ${messageOf(error)}`;
    if (!isMount) throw new AppError("store-failed", message, { cause: error });
    throw new AppError("store-failed", message, {
      cause: error,
      hint: "Use a directory inside the mounted volume as the data directory, because a mount point cannot be renamed.",
    });
  }
}
