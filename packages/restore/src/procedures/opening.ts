/**
 * Builds the initial database, with which all agents of a cluster start after an operator's restore.
 *
 *   1. Restore the chosen checkpoint into a temporary database, or rebuild the global index from the regions.
 *   2. Copy today's tokens, orders (such as drains) and events into the database, so that the restore does not revert
 *      them. A token that was revoked today must stay revoked.
 *   3. Remove the members that are not running, and add the restore to the event log.
 *
 * The database is built once, on the operator's workstation, so agents of different releases get the same data.
 */
import { keyOfGeneration, tipOf } from "@patina/backup";
import type { RowWrite } from "@patina/base";
import type { GenerationRecord, Manifest, ObjectStore } from "@patina/checkpoint";
import { eventEndRow, eventStartRow, prepareNextGeneration } from "@patina/database";
import { newNodeId } from "@patina/system";
import { copiedVersions } from "./copied-versions.ts";
import { currentRecords } from "./current-records.ts";
import { presentMs } from "./future-timestamps.ts";
import type { RestoreCluster } from "./request.ts";
import { type RestoredData, withCheckpointData, withRebuiltIndex } from "./restored-data.ts";
import type { Survey } from "./survey.ts";
import { mergeEvents, mergeOrders, validTokens } from "./tokens.ts";

export interface InitialDatabase extends RestoredData {
  /** The checkpoint in the fleet's own store that this database builds on, if any. */
  readonly parent: Manifest | undefined;
  /** The writer id under which the restore added its own writes. */
  readonly origin: string;
  /** When the database was built, by the store's clock. */
  readonly atMs: number;
  readonly copied: GenerationRecord["copied"];
}

/**
 * Builds the database in a temporary directory, passes it to `use`, and returns the result. The cluster is not
 * changed. `generation` is the sequence number of this restore.
 */
export async function withInitialDatabase<T>(
  restore: RestoreCluster,
  objects: ObjectStore,
  { survey, generation }: { readonly survey: Survey; readonly generation: number },
  use: (initial: InitialDatabase) => Promise<T>,
): Promise<T> {
  const completeAndUse = async (data: RestoredData): Promise<T> =>
    use(await completeDatabase(restore, objects, survey, generation, data));
  // Both functions perform step 1, and then call `completeAndUse`. Only a rebuild names no checkpoint (`from`).
  if (restore.from === undefined) return withRebuiltIndex(restore, objects, survey, completeAndUse);
  return withCheckpointData(restore, restore.from, objects, survey, completeAndUse);
}

/** Performs steps 2 and 3 on the temporary database. */
async function completeDatabase(
  restore: RestoreCluster,
  objects: ObjectStore,
  survey: Survey,
  generation: number,
  data: RestoredData,
): Promise<InitialDatabase> {
  const isFromOtherFleet = restore.source !== undefined;
  // Read today's tokens, orders and events from the running agents and the latest checkpoints. `current` has one entry
  // for each source that could be read.
  const current = await currentRecords(restore, objects, survey, data.database);
  // If no source could be read, the database keeps its old tokens and orders, unless they are another fleet's.
  const keepsRestoredRecords = current.length === 0 && !isFromOtherFleet;
  const tokens = keepsRestoredRecords ? undefined : validTokens(current);
  const orders = keepsRestoredRecords ? undefined : mergeOrders(current, await presentMs(objects));
  const atMs = Math.floor(await objects.now());
  const origin = prepareNextGeneration(data.database, {
    // Running agents stay members, so that their machines do not count as down during the switch.
    members: survey.nodes,
    tokens,
    orders,
    isCopy: isFromOtherFleet,
    events: [...mergeEvents(current), ...eventRows(restore, data, generation, atMs)],
    node: newNodeId(),
    wallMs: atMs,
  });
  // A branch is a full checkpoint followed by incremental checkpoints, so its last entry is the restored state.
  const restoredCheckpoint = data.branches[0]?.at(-1);
  const copied = await copiedVersions(objects, restore.cluster, current, survey.generation);
  return { ...data, parent: isFromOtherFleet ? undefined : restoredCheckpoint, origin, atMs, copied };
}

/**
 * Returns the rows that record this restore in the event log. They are part of the initial database, so an agent shows
 * the event exactly when it has switched to the restored data.
 */
function eventRows(
  { asked: requester, from, source }: RestoreCluster,
  data: RestoredData,
  generation: number,
  atMs: number,
): RowWrite[] {
  if (requester === undefined) return [];
  const key = keyOfGeneration(generation);
  const [branch] = data.branches;
  let subject = "from the regions";
  let detail = `generation ${generation}`;
  if (branch !== undefined) {
    subject = source === undefined ? `to ${from}` : `to ${from} of ${source.url}`;
    detail += `, from ${tipOf(branch).id}`;
  }
  return [eventStartRow({ ...requester, key, atMs, subject }), eventEndRow(key, { outcome: "done", atMs, detail })];
}
