/**
 * Builds the initial checkpoint, or "opening", from which a cluster's agents start after an operator's restore. It
 * consists of the restored data, but with the current tokens, drains and events, and without the members that are not
 * running. It is built once on the operator's workstation, and uploaded like any other checkpoint, so all agents get
 * the same state whatever their release.
 */
import { mkdtemp, rm } from "node:fs/promises";
import { join } from "node:path";
import { AppError, originNode, type RowWrite } from "@patina/base";
import {
  type Chain,
  type Damaged,
  DATABASE_FILE,
  isUnreadable,
  type Manifest,
  manifestHoldings,
  newestGeneration,
  type ObjectStore,
  INITIAL_CHECKPOINT_GENERATION,
  takeCheckpoint,
} from "@patina/checkpoint";
import { mapLimited } from "@patina/operator";
import {
  convertToImage,
  eventEndRow,
  eventStartRow,
  prepareNextGeneration,
  restampImage,
  takeDelta,
} from "@patina/database";
import { newNodeId } from "@patina/system";
import { factsOfCheckpoint, keyOfGeneration, tipOf, withRestoredState } from "@patina/backup";
import { type RunningAgent, runningNodes } from "./agents.js";
import { readOnly, testRestorePrefix } from "./checkpoint-store.js";
import { freshIndex } from "./fresh-index.js";
import { createWithOwnTables } from "./own-tables.js";
import { bringToPresent, presentMs } from "./future-timestamps.js";
import type { OwnTables, RestoreCluster } from "./request.js";
import {
  presentEvents,
  presentOrders,
  revokedHostsOf,
  tipsBeyond,
  type ReplicaRecords,
  validTokens,
  recordsAtAgent,
  recordsInDatabase,
} from "./tokens.js";

interface RestoredData {
  /** The path of the temporary SQLite file. */
  readonly database: string;
  /**
   * The chains of checkpoints that were merged into the database. Empty if the global index was rebuilt from the
   * regions.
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
  const isCopy = restore.source !== undefined;
  return withRestoredData(restore, objects, running, async (data) => {
    const replicas = await currentRecords(restore, objects, running, data);
    // If no current replica is available, the checkpoint's own tokens and drains stay. A copy from another fleet never
    // keeps them.
    const replacesRecords = replicas.length > 0 || isCopy;
    const tokens = replacesRecords ? validTokens(replicas) : undefined;
    const orders = replacesRecords ? presentOrders(replicas, await presentMs(objects)) : undefined;
    // Running agents stay members: they are back within seconds, and their machines must not count as down meanwhile.
    const members = await runningNodes(running);
    const atMs = Math.floor(await objects.now());
    const origin = prepareNextGeneration(data.database, {
      members,
      tokens,
      orders,
      isCopy,
      events: [...presentEvents(replicas), ...eventRows(restore, data, generation, atMs)],
      node: newNodeId(),
      wallMs: atMs,
    });
    return use({ ...data, parent: isCopy ? undefined : data.branches[0]?.at(-1), origin, atMs });
  });
}

/**
 * The restore's own entry in the event log. It is part of the opening, so an agent has it if and only if it has
 * switched.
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
  const subject = chain === undefined ? "from the regions" : `to ${from}${source ? ` of ${source.url}` : ""}`;
  const detail = `generation ${generation}${chain === undefined ? "" : `, from ${tipOf(chain).id}`}`;
  return [eventStartRow({ ...requester, key, atMs, subject }), eventEndRow(key, { outcome: "done", atMs, detail })];
}

/** Creates the temporary database, either from a checkpoint or by rebuilding the global index from the regions. */
async function withRestoredData<T>(
  restore: RestoreCluster,
  fleetStore: ObjectStore,
  running: readonly RunningAgent[],
  use: (data: RestoredData) => Promise<T>,
): Promise<T> {
  const { cluster, from: which, source, mode, say, onProgress } = restore;
  const prefix = testRestorePrefix();
  if (which !== undefined) {
    const objects = source === undefined ? fleetStore : readOnly(source, cluster);
    const onDamaged = ({ checkpoint, reason }: Damaged): void => {
      const message = `${checkpoint} cannot be restored: ${reason}`;
      if (mode !== "rollback") return say(message);
      throw new AppError("checkpoint-damaged", message, {
        hint: "Nothing was changed. Name an earlier checkpoint by its id.",
      });
    };
    const revoked = await revokedHostsOf(running, cluster);
    const wanted = { objects, cluster, which, prefix, revoked, say };
    return withRestoredState({ ...wanted, onDamaged, onProgress: (at) => onProgress(cluster, at) }, async (state) =>
      use({ ...state, isRestamped: await bringToPresent(wanted, state, await presentMs(fleetStore)) }),
    );
  }
  // No checkpoint was named, so the index is rebuilt from the regions.
  const dir = await mkdtemp(prefix);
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

/**
 * Reads the current tokens, drains and events from the newest generation's running agents. It also reads the latest
 * checkpoints, if they have writes that those agents lack.
 */
async function currentRecords(
  { cluster, from, source, say }: RestoreCluster,
  objects: ObjectStore,
  running: readonly RunningAgent[],
  { database: restored }: RestoredData,
): Promise<ReplicaRecords[]> {
  const storeGeneration = await newestGeneration(objects, cluster);
  const newest = Math.max(storeGeneration, ...running.map(({ generation }) => generation));
  // Agents with the same digest have the same records, so only one of them is read.
  const agentUrlByDigest = new Map(
    running.filter(({ generation }) => generation === newest).map((it) => [it.lastingDigest, it.api]),
  );
  const replicas = (await mapLimited([...agentUrlByDigest.values()], recordsAtAgent)).flat();
  // The store has nothing to add if it is in an older generation than the agents, or is empty (generation 0).
  if (storeGeneration < newest || storeGeneration === 0) return replicas;
  // If the latest checkpoint is the one being restored, its records are already in the restored database.
  if (from === "latest" && source === undefined) return [...replicas, ...recordsInDatabase(restored)];
  try {
    if ((await tipsBeyond(objects, cluster, replicas)).length === 0) return replicas;
    const latest = { objects, cluster, which: "latest", prefix: testRestorePrefix() };
    replicas.push(...(await withRestoredState(latest, ({ database }) => recordsInDatabase(database))));
  } catch (thrown) {
    if (!isUnreadable(thrown)) throw thrown;
    say(
      `cannot read the tokens in the latest checkpoint, so check \`patina token list --region ${cluster}\` afterwards: ${thrown.message}`,
    );
  }
  return replicas;
}

/**
 * Uploads the opening, as a delta on its parent if possible. Merging branches or lowering timestamps can change rows
 * without a new version, which a delta would miss, so those cases need a full checkpoint.
 */
export async function storeOpening(
  objects: ObjectStore,
  { database, branches, parent, origin, atMs, isRestamped }: Opening,
): Promise<Manifest> {
  const deltaPath = `${database}.delta`;
  const delta =
    parent && branches.length === 1 && !isRestamped
      ? takeDelta(database, manifestHoldings(parent), deltaPath)
      : undefined;
  const { path, image, ...levelAndParent } =
    parent !== undefined && delta?.kind === "delta"
      ? { path: deltaPath, image: delta.facts, level: "d0" as const, parent }
      : { path: database, image: convertToImage(database), level: "base" as const };
  const taker = { node: originNode(origin), origin, version: "restore" };
  // This special generation number means that the checkpoint has no effect until a generation's record names it.
  const facts = factsOfCheckpoint({ ...image, generation: INITIAL_CHECKPOINT_GENERATION }, taker, {
    ...levelAndParent,
    atMs,
  });
  return takeCheckpoint({ objects, cluster: image.cluster, path, facts });
}
