/**
 * Builds the initial checkpoint, or "opening", from which a cluster's agents start after an operator's restore:
 *
 *   1. Restore the chosen checkpoint into a temporary database, or rebuild the global index from the regions.
 *   2. Put in the current tokens, drains ("orders") and events, so that a token revoked today stays revoked.
 *   3. Remove the members that are not running, and add the restore to the event log.
 *
 * The opening is built once on the operator's workstation, and later uploaded like any other checkpoint, so all agents
 * get the same state whatever their release. It begins a new generation, the numbered period until the next restore.
 */
import { keyOfGeneration, tipOf } from "@patina/backup";
import type { RowWrite } from "@patina/base";
import type { Manifest, ObjectStore } from "@patina/checkpoint";
import { eventEndRow, eventStartRow, prepareNextGeneration } from "@patina/database";
import { newNodeId } from "@patina/system";
import { currentRecords } from "./current-records.js";
import { presentMs } from "./future-timestamps.js";
import type { RestoreCluster } from "./request.js";
import { type RestoredData, withCheckpointData, withRebuiltIndex } from "./restored-data.js";
import { type RunningAgent, runningNodes } from "./running-agents.js";
import { mergeEvents, mergeOrders, validTokens } from "./tokens.js";

export interface Opening extends RestoredData {
  /** The checkpoint in the fleet's own store that the opening builds on, if any. */
  readonly parent: Manifest | undefined;
  /** The writer id under which the restore added its own writes. */
  readonly origin: string;
  /** When the opening was built, by the store's clock. */
  readonly atMs: number;
}

/**
 * Builds the opening in a temporary directory, passes it to `use`, and returns the result. It changes nothing in the
 * cluster.
 */
export async function withOpening<T>(
  restore: RestoreCluster,
  objects: ObjectStore,
  { running, generation }: { readonly running: readonly RunningAgent[]; readonly generation: number },
  use: (opening: Opening) => Promise<T>,
): Promise<T> {
  const completeAndUse = async (data: RestoredData): Promise<T> =>
    use(await completeOpening(restore, objects, running, generation, data));
  // Step 1. `from` selects the checkpoint. Only a rebuild of the global index has none.
  if (restore.from === undefined) return withRebuiltIndex(restore, objects, running, completeAndUse);
  return withCheckpointData(restore, restore.from, objects, running, completeAndUse);
}

/** Steps 2 and 3: writes the current tokens, drains, events and members into the restored database. */
async function completeOpening(
  restore: RestoreCluster,
  objects: ObjectStore,
  running: readonly RunningAgent[],
  generation: number,
  data: RestoredData,
): Promise<Opening> {
  const isFromOtherFleet = restore.source !== undefined;
  // The tokens, drains and events of each running agent or latest checkpoint that could be read.
  const current = await currentRecords(restore, objects, running, data.database);
  // If none could be read, the restored tokens and drains stay, unless they are another fleet's.
  const keepsRestoredRecords = current.length === 0 && !isFromOtherFleet;
  const tokens = keepsRestoredRecords ? undefined : validTokens(current);
  const orders = keepsRestoredRecords ? undefined : mergeOrders(current, await presentMs(objects));
  // Running agents stay members: they are back within seconds, and their machines must not count as down meanwhile.
  const members = await runningNodes(running);
  const atMs = Math.floor(await objects.now());
  const origin = prepareNextGeneration(data.database, {
    members,
    tokens,
    orders,
    isCopy: isFromOtherFleet,
    events: [...mergeEvents(current), ...eventRows(restore, data, generation, atMs)],
    node: newNodeId(),
    wallMs: atMs,
  });
  // Each branch is a chain of checkpoints: a full backup, followed by its increments.
  const restoredCheckpoint = data.branches[0]?.at(-1);
  return { ...data, parent: isFromOtherFleet ? undefined : restoredCheckpoint, origin, atMs };
}

/**
 * The restore's own entry in the event log. It is part of the opening, so an agent has it if and only if it has
 * switched to the restored data.
 */
function eventRows(
  { asked: requester, from, source }: RestoreCluster,
  data: RestoredData,
  generation: number,
  atMs: number,
): RowWrite[] {
  if (requester === undefined) return [];
  const key = keyOfGeneration(generation);
  const [chain] = data.branches;
  let subject = "from the regions";
  let detail = `generation ${generation}`;
  if (chain !== undefined) {
    subject = source === undefined ? `to ${from}` : `to ${from} of ${source.url}`;
    detail += `, from ${tipOf(chain).id}`;
  }
  return [eventStartRow({ ...requester, key, atMs, subject }), eventEndRow(key, { outcome: "done", atMs, detail })];
}
