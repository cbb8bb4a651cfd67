/**
 * Brings a starting agent into its cluster's current generation, the period since an operator's last restore. The agent
 * has either no data, or data of an earlier generation. In both cases it restores the checkpoints if it can, and
 * otherwise starts empty and copies from the other members.
 *
 * Old data is never deleted. Its directory is renamed ("quarantined"), and the rows that the operator's restore has
 * reverted are saved to a file. Those are the rows written after the "fence", the checkpoint that the operator chose.
 */
import {
  tryReadManifest,
  type Manifest,
  type ObjectStore,
  type CurrentGeneration,
  readManifest,
  quarantineDataDir,
} from "@patina/checkpoint";
import { unlessDamage } from "./choose-generation.js";
import { salvageInto } from "./old-database.js";
import { OWN_FILES, quarantineNameIn } from "./prepare-data-dir.js";
import { restoreGeneration } from "./restore-generation.js";
import type { StartOptions } from "./start-options.js";

/** Prepares a node that has no data. An operator may have only just opened the current generation. */
export async function restoreEmptyNode(
  start: StartOptions,
  objects: ObjectStore,
  current: CurrentGeneration,
): Promise<void> {
  if ((await restoreGeneration(start, objects, current)) === "restored") return;
  start.say("this node starts empty: it copies everything from the other members", {});
}

/**
 * Replaces the data of a node whose generation has ended. The rows that the new generation lacks are saved to a file.
 */
export async function replaceOldGeneration(
  start: StartOptions,
  objects: ObjectStore,
  current: CurrentGeneration,
  localGeneration: number,
): Promise<void> {
  const { cluster, nodeDir, say } = start;
  const { generation, opened } = current;
  say("this node's data belongs to a generation that has ended", {
    present: localGeneration,
    now: generation,
    reason: opened?.reason ?? "",
  });
  // `opened` is the generation's record, and is undefined if that is lost. It names the initial checkpoint, unless the
  // generation began empty, in which case there is nothing to compare the old rows with.
  const beganEmpty = opened?.manifestId === null;
  const fence = beganEmpty ? undefined : await readFence(objects, cluster, opened?.manifestId ?? undefined);
  if ((await restoreGeneration(start, objects, current, fence)) === "restored") return;

  // A successful restore saves the reverted rows and moves the old data aside. Without one, both are done here.
  if (fence !== undefined) salvageInto(nodeDir, fence, say);
  const quarantine = await quarantineDataDir(nodeDir, quarantineNameIn(nodeDir, generation), OWN_FILES);
  say("this node starts empty; its old data directory was moved", { quarantine });
}

/**
 * Returns the checkpoint that separates kept writes from reverted ones, which is the generation's initial checkpoint.
 * If that or its record is lost, the latest checkpoint will do, because it has the same writes of the old generation.
 */
async function readFence(objects: ObjectStore, cluster: string, initial?: string): Promise<Manifest | undefined> {
  const found = initial === undefined ? undefined : await tryReadManifest(objects, cluster, initial);
  return found ?? readManifest(objects, cluster, "latest").catch(unlessDamage);
}
