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
import { mkdtemp, rm } from "node:fs/promises";
import { join } from "node:path";
import { keyOfGeneration, tipOf, withRestoredState } from "@patina/backup";
import { AppError, type RowWrite } from "@patina/base";
import { type Chain, type Damaged, DATABASE_FILE, type Manifest, type ObjectStore } from "@patina/checkpoint";
import { eventEndRow, eventStartRow, prepareNextGeneration, restampImage } from "@patina/database";
import { newNodeId } from "@patina/system";
import { readOnly, testRestorePrefix } from "./checkpoint-store.js";
import { currentRecords } from "./current-records.js";
import { freshIndex } from "./fresh-index.js";
import { bringToPresent, presentMs } from "./future-timestamps.js";
import { createWithOwnTables } from "./own-tables.js";
import { revokedHostsOf } from "./replica-records.js";
import type { OwnTables, RestoreCluster } from "./request.js";
import { type RunningAgent, runningNodes } from "./running-agents.js";
import { mergeEvents, mergeOrders, validTokens } from "./tokens.js";

interface RestoredData {
  /** The path of the temporary SQLite file. */
  readonly database: string;
  /**
   * The checkpoints that were restored. A chain is a full backup and its increments, and its tip is the last of them. A
   * network partition can leave several chains, which are merged. Empty if the global index was rebuilt.
   */
  readonly branches: readonly Chain[];
  readonly damaged: readonly Damaged[];
  /** The ids of checkpoints that were skipped, for example because their host was revoked. */
  readonly refused: readonly string[];
  /** True if timestamps from the future were lowered to the present. */
  readonly isRestamped: boolean;
  /** What happened to the user's global tables. It is set only for a rebuilt index. */
  readonly ownTables?: OwnTables;
}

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
  // `from` selects the checkpoint. Only a rebuild of the global index has none.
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

/** Restores the checkpoint `which` (an id, a time or `latest`) into a temporary database. */
async function withCheckpointData<T>(
  { cluster, source, mode, say, onProgress }: RestoreCluster,
  which: string,
  fleetStore: ObjectStore,
  running: readonly RunningAgent[],
  use: (data: RestoredData) => Promise<T>,
): Promise<T> {
  const prefix = testRestorePrefix();
  const objects = source === undefined ? fleetStore : readOnly(source, cluster);
  // A restore goes on with an older checkpoint, but a rollback never substitutes one.
  const onDamaged = ({ checkpoint, reason }: Damaged): void => {
    const message = `${checkpoint} cannot be restored: ${reason}`;
    if (mode !== "rollback") return say(message);
    throw new AppError("checkpoint-damaged", message, {
      hint: "Nothing was changed. Name an earlier checkpoint by its id.",
    });
  };
  const revoked = await revokedHostsOf(running, cluster);
  const wanted = { objects, cluster, which, prefix, revoked, say };
  return withRestoredState({ ...wanted, onDamaged, onProgress: (at) => onProgress(cluster, at) }, async (state) => {
    const isRestamped = await bringToPresent(wanted, state, await presentMs(fleetStore));
    return use({ ...state, isRestamped });
  });
}

/** Creates a temporary database with the user's global tables, and an index of the apps that the regions now run. */
async function withRebuiltIndex<T>(
  restore: RestoreCluster,
  fleetStore: ObjectStore,
  running: readonly RunningAgent[],
  use: (data: RestoredData) => Promise<T>,
): Promise<T> {
  const dir = await mkdtemp(testRestorePrefix());
  try {
    const database = join(dir, DATABASE_FILE);
    const ownTables = await createWithOwnTables(database, restore, fleetStore, running);
    const index = restore.isDryRun === true ? [] : await freshIndex(restore, Math.floor(await fleetStore.now()));
    // This lowers any future timestamps, and then writes the index rows to the database.
    restampImage(database, index, { node: newNodeId(), wallMs: await presentMs(fleetStore) });
    return await use({ database, branches: [], damaged: [], refused: [], isRestamped: false, ownTables });
  } finally {
    await rm(dir, { recursive: true, force: true });
  }
}
