/**
 * Brings a starting agent into its cluster's current generation, the period since an operator's last restore. The agent
 * has either no data, or data of an earlier generation. In both cases it restores the checkpoints if it can, and
 * otherwise starts empty and copies from the other members.
 *
 * Old data is never deleted. Its directory is renamed ("quarantined"), and the rows that the operator's restore has
 * reverted are saved to a file. Those are the rows written after the restore point, the checkpoint that the operator
 * chose. For example, if an operator restores a region to 12:00, a row written at 12:05 goes to `salvage.ndjson`.
 */
import {
  tryReadManifest,
  type Manifest,
  type ObjectStore,
  type CurrentGeneration,
  readManifest,
  quarantineDataDir,
} from "@patina/checkpoint";
import { ignoreDamageError } from "./choose-generation.js";
import { saveRevertedRows } from "./old-database.js";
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
  const { generation, opened: restoreRecord } = current;
  say("this node's data belongs to a generation that has ended", {
    present: localGeneration,
    now: generation,
    reason: restoreRecord?.reason ?? "",
  });
  // The operator's restore left a record in the store, whose `manifestId` names the restore point. The id is null if
  // the generation began empty, so that there is nothing to compare with. It is undefined if the record is lost.
  const restorePointId = restoreRecord?.manifestId;
  const restorePoint = restorePointId === null ? undefined : await readRestorePoint(objects, cluster, restorePointId);
  if ((await restoreGeneration(start, objects, current, restorePoint)) === "restored") return;

  // Had `restoreGeneration` succeeded, it would have saved the reverted rows and moved the old data. Do both here.
  if (restorePoint !== undefined) saveRevertedRows(nodeDir, restorePoint, say);
  const quarantine = await quarantineDataDir(nodeDir, quarantineNameIn(nodeDir, generation), OWN_FILES);
  say("this node starts empty; its old data directory was moved", { quarantine });
}

/**
 * If the restore point is unknown or unreadable, returns the latest checkpoint instead. That one builds on the restore
 * point and has none of the reverted writes either, so comparing the old data with it finds the same rows.
 */
async function readRestorePoint(objects: ObjectStore, cluster: string, id?: string): Promise<Manifest | undefined> {
  const found = id === undefined ? undefined : await tryReadManifest(objects, cluster, id);
  return found ?? readManifest(objects, cluster, "latest").catch(ignoreDamageError);
}
