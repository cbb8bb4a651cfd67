/**
 * Replaces an agent's data directory with the content of a checkpoint. The new state is built and checked in a
 * directory beside the old one, on the same file system, and then renamed into place. The old directory is kept under
 * another name, which the code calls the quarantine. If the process is killed at any step, either the old or the new
 * state survives:
 *
 *   Directory             Content                        If the process is killed at this stage
 *   <dir>.restore-<id>    the new state, being built     the old state stays, and the next restore resumes the download
 *   <dir>.restored-<id>   the new state, complete        the old state stays
 *   <dir>.<quarantine>    the old state, moved aside     `finishInterruptedRestore` moves the new state into place
 *   <dir>.anew            a fresh, almost empty state    `finishInterruptedRestore` moves it into place
 *
 * Building changes nothing outside its own directory, the _stage_, so an agent can do it while it serves.
 *
 * The data directory must not be a mount point, because a mount point cannot be renamed.
 */
import { rename, unlink, writeFile } from "node:fs/promises";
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
 * This file exists from the first change to the downloaded image until the stage is published. Such a directory cannot
 * be reused after an interruption.
 */
const ALTERED = "altered";
/** The suffix of a new state that is not named after a checkpoint. */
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

export type StageDataDir = Pick<RestoreDataDir, "objects" | "chain" | "dataDir" | "prepare" | "onProgress" | "unpack">;

/** Stages the chain, and publishes the stage. */
export async function restoreDataDir(restore: RestoreDataDir): Promise<Restored> {
  const { chain, replace, isDone = () => true, onProgress = ignoreProgress } = restore;
  const dataDir = resolve(restore.dataDir);
  const quarantine = `${dataDir}.${restore.quarantineName}`;
  // An interrupted restore may only have lacked its last rename. If it restored the same checkpoint, the work is done.
  const completedId = await finishInterruptedRestore(dataDir);
  if (completedId === must(chain.at(-1), "a checkpoint to restore").id && isDone(join(dataDir, DATABASE_FILE)))
    return { quarantine: (await exists(quarantine)) ? quarantine : undefined };
  await assertReplaceable(dataDir, quarantine, { replace });
  const total = chainBytes(chain);
  const stage = await stageDataDir(restore);
  return publishStage(stage, restore, (phase) => onProgress({ phase, done: total, total }));
}

/**
 * Builds the new state beside `dataDir`, which an agent may be using, and returns its directory. The chain is protected
 * from pruning meanwhile. If space is short, it throws `disk-full` before downloading anything.
 */
export async function stageDataDir(restore: StageDataDir): Promise<string> {
  const { chain, objects, onProgress = ignoreProgress } = restore;
  const { id, cluster } = must(chain.at(-1), "a checkpoint to restore");
  const dataDir = resolve(restore.dataDir);
  const stage = `${dataDir}${BUILDING}${id}`;
  const total = chainBytes(chain);
  await discardLeftovers(dataDir, (await exists(join(stage, ALTERED))) ? undefined : stage);
  await assertDiskSpace(stage, total - (await bytesIn(stage)));
  await makeDirectory(stage);
  const report = (phase: "prepare" | "sync"): void => onProgress({ phase, done: total, total });
  await whilePinned(objects, cluster, id, async () => build(restore, stage, report));
  return stage;
}

/** Creates a stage without a database, and returns its directory. */
export async function stageEmptyDataDir(dataDir: string): Promise<string> {
  const stage = resolve(dataDir) + ANEW;
  await discardStages(dataDir);
  await makeDirectory(stage);
  return stage;
}

/** Deletes all stages, finished or not. Call it only while `dataDir` has data, or after `finishInterruptedRestore`. */
export async function discardStages(dataDir: string): Promise<void> {
  await discardLeftovers(resolve(dataDir), undefined);
  await removeTree(resolve(dataDir) + ANEW);
}

/** Moves any old state to quarantine, and the stage into its place. The caller may have added files to the stage. */
export async function publishStage(
  stage: string,
  target: Pick<RestoreDataDir, "dataDir" | "quarantineName" | "replace">,
  report: (phase: "quarantine" | "publish" | "done") => void = () => undefined,
): Promise<Restored> {
  const dataDir = resolve(target.dataDir);
  const quarantine = `${dataDir}.${target.quarantineName}`;
  await assertReplaceable(dataDir, quarantine, target);
  await unlessAbsent(unlink(join(stage, ALTERED)));
  await syncTree(stage);
  const ready = dataDir + stage.slice(dataDir.length).replace(BUILDING, READY);
  if (ready !== stage) await move(stage, ready);
  report("quarantine");
  const hasOldData = (await namesIn(dataDir)).length > 0;
  if (hasOldData) await move(dataDir, quarantine);
  report("publish");
  await move(ready, dataDir);
  report("done");
  return { quarantine: hasOldData ? quarantine : undefined };
}

/**
 * Brings the quarantined state back, and deletes the one that has replaced it, in which no client must have written.
 * `dataDir` may be missing, if `publishStage` failed at its last step.
 */
export async function withdrawStage(dataDir: string, quarantine: string): Promise<void> {
  const dataPath = resolve(dataDir);
  if (await exists(dataPath)) {
    await removeTree(dataPath + ANEW);
    await move(dataPath, dataPath + ANEW);
  }
  await move(quarantine, dataPath);
  await discardStages(dataPath);
}

/**
 * Fetches everything before anything is altered, so that the next restore can reuse the files of an interrupted one.
 * After an interruption while the image was being altered, the next restore starts over.
 */
async function build(
  restore: StageDataDir,
  building: string,
  report: (phase: "prepare" | "sync") => void,
): Promise<void> {
  const { prepare } = restore;
  const image = join(building, DATABASE_FILE);
  try {
    const deltas = await fetchChain(restore, building);
    report("prepare");
    await writeFile(join(building, ALTERED), "");
    await syncPath(building); // The marker file must reach the disk before any change to the image does.
    await prepare(image, deltas);
    for (const { path } of deltas) await unlink(path);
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
 * Finishes a restore that was killed after the old directory had been moved away.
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
