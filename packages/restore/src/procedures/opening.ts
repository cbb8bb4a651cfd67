/**
 * An opening is the state that the next generation starts from: the restored data, with today's tokens, drains and events, and without members that are gone.
 * It is built once, on the operator's host, and stored like any checkpoint. So all agents get the same, whatever their release.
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
  OPENING,
  takeCheckpoint,
} from "@patina/checkpoint";
import { mapLimited } from "@patina/operator";
import { becomeImage, eventEndRow, eventStartRow, prepareSuccession, restampImage, takeDelta } from "@patina/database";
import { newNodeId } from "@patina/system";
import { factsOfCheckpoint, keyOfGeneration, tipOf, withRestoredState } from "@patina/backup";
import { type AskedAgent, runningNodes } from "./agents.js";
import { readOnly, testRestorePrefix } from "./checkpoint-store.js";
import { freshIndex } from "./fresh-index.js";
import { createWithOwnTables } from "./own-tables.js";
import { bringToPresent, presentMs } from "./present-stamps.js";
import type { OwnTables, RestoreCluster } from "./request.js";
import {
  presentEvents,
  presentOrders,
  revokedHostsOf,
  tipsBeyond,
  type TokenWitness,
  validTokens,
  witnessAt,
  witnessIn,
} from "./tokens.js";

interface Data {
  /** A temporary file. */
  readonly database: string;
  /** None for a rebuilt index. */
  readonly branches: readonly Chain[];
  readonly damaged: readonly Damaged[];
  readonly refused: readonly string[];
  /** Stamps from the future were lowered. */
  readonly isRestamped: boolean;
  /** Only for a rebuilt index. */
  readonly ownTables?: OwnTables;
}

export interface Opening extends Data {
  /** The checkpoint in the fleet's own store that it builds on. */
  readonly parent: Manifest | undefined;
  /** The origin of the writes that were added. */
  readonly origin: string;
  /** By the store's clock. */
  readonly atMs: number;
}

/** Returns what `use` makes of the opening. Changes nothing in the cluster. */
export async function withOpening<T>(
  restore: RestoreCluster,
  objects: ObjectStore,
  { running, generation }: { readonly running: readonly AskedAgent[]; readonly generation: number },
  use: (opening: Opening) => Promise<T>,
): Promise<T> {
  const isCopy = restore.source !== undefined;
  return withData(restore, objects, running, async (data) => {
    const witnesses = await tokenWitnesses(restore, objects, running, data);
    const isKnown = witnesses.length > 0 || isCopy;
    const [tokens, orders] = isKnown
      ? [validTokens(witnesses), presentOrders(witnesses, await presentMs(objects))]
      : [];
    // Running agents are back in seconds, and their machines must not count as down meanwhile.
    const members = await runningNodes(running);
    const atMs = Math.floor(await objects.now());
    const origin = prepareSuccession(data.database, {
      members,
      tokens,
      orders,
      isCopy,
      events: [...presentEvents(witnesses), ...eventRows(restore, data, generation, atMs)],
      node: newNodeId(),
      wallMs: atMs,
    });
    return use({ ...data, parent: isCopy ? undefined : data.branches[0]?.at(-1), origin, atMs });
  });
}

/** The event is part of the opening, so an agent has it exactly if it has followed. */
function eventRows({ asked, from, source }: RestoreCluster, data: Data, generation: number, atMs: number): RowWrite[] {
  if (asked === undefined) return [];
  const [key, [chain]] = [keyOfGeneration(generation), data.branches];
  const subject = chain === undefined ? "from the regions" : `to ${from}${source ? ` of ${source.url}` : ""}`;
  const detail = `generation ${generation}${chain === undefined ? "" : `, from ${tipOf(chain).id}`}`;
  return [eventStartRow({ ...asked, key, atMs, subject }), eventEndRow(key, { outcome: "done", atMs, detail })];
}

async function withData<T>(
  restore: RestoreCluster,
  own: ObjectStore,
  running: readonly AskedAgent[],
  use: (data: Data) => Promise<T>,
): Promise<T> {
  const { cluster, from: which, source, mode, say, onProgress } = restore;
  const prefix = testRestorePrefix();
  if (which !== undefined) {
    const objects = source === undefined ? own : readOnly(source, cluster);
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
      use({ ...state, isRestamped: await bringToPresent(wanted, state, await presentMs(own)) }),
    );
  }
  const dir = await mkdtemp(prefix);
  try {
    const database = join(dir, DATABASE_FILE);
    const ownTables = await createWithOwnTables(database, restore, own, running);
    const index = restore.isDryRun === true ? [] : await freshIndex(restore, Math.floor(await own.now()));
    restampImage(database, index, { node: newNodeId(), wallMs: await presentMs(own) });
    return await use({ database, branches: [], damaged: [], refused: [], isRestamped: false, ownTables });
  } finally {
    await rm(dir, { recursive: true, force: true });
  }
}

/** The running agents of the newest generation, and its latest checkpoints if they have anything that these agents lack. */
async function tokenWitnesses(
  { cluster, from, source, say }: RestoreCluster,
  objects: ObjectStore,
  running: readonly AskedAgent[],
  { database: restored }: Data,
): Promise<TokenWitness[]> {
  const stored = await newestGeneration(objects, cluster);
  const newest = Math.max(stored, ...running.map(({ generation }) => generation));
  const distinct = new Map(
    running.filter(({ generation }) => generation === newest).map((it) => [it.lastingDigest, it.api]),
  );
  const witnesses = (await mapLimited([...distinct.values()], witnessAt)).flat();
  if (stored < newest || stored === 0) return witnesses;
  if (from === "latest" && source === undefined) return [...witnesses, ...witnessIn(restored)];
  try {
    if ((await tipsBeyond(objects, cluster, witnesses)).length === 0) return witnesses;
    const latest = { objects, cluster, which: "latest", prefix: testRestorePrefix() };
    witnesses.push(...(await withRestoredState(latest, ({ database }) => witnessIn(database))));
  } catch (thrown) {
    if (!isUnreadable(thrown)) throw thrown;
    say(
      `the latest checkpoint does not tell its tokens, so check \`patina token list --region ${cluster}\` afterwards: ${thrown.message}`,
    );
  }
  return witnesses;
}

/** Uploads only the difference to its parent, unless branches were merged or stamps lowered: that can change rows without a new version. */
export async function storeOpening(
  objects: ObjectStore,
  { database, branches, parent, origin, atMs, isRestamped }: Opening,
): Promise<Manifest> {
  const deltaPath = `${database}.delta`;
  const delta =
    parent && branches.length === 1 && !isRestamped
      ? takeDelta(database, manifestHoldings(parent), deltaPath)
      : undefined;
  const { path, image, ...occasion } =
    parent !== undefined && delta?.kind === "delta"
      ? { path: deltaPath, image: delta.facts, level: "d0" as const, parent }
      : { path: database, image: becomeImage(database), level: "base" as const };
  const taker = { node: originNode(origin), origin, version: "restore" };
  const facts = factsOfCheckpoint({ ...image, generation: OPENING }, taker, { ...occasion, atMs });
  return takeCheckpoint({ objects, cluster: image.cluster, path, facts });
}
