/**
 * Restores an agent's data directory at startup if that is needed, before the database is opened. A node needs it if it
 * has no data, or if an operator's restore has started a newer generation than its data belongs to. The node then
 * starts from all checkpoints of the current generation, however old, or from that generation's initial checkpoint. A
 * lost node, a lost region and a rolled-back region therefore all recover by simply starting their agents.
 *
 * A node never accepts data loss on its own. If the store shows more writes than can be restored, the node copies from
 * a running member, or does not start. An old data directory is kept under another name, together with a file of all
 * rows that the checkpoint lacks.
 */
import { copyFile } from "node:fs/promises";
import { existsSync } from "node:fs";
import { dirname, join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { asAppError, messageOf } from "@patina/base";
import {
  authoritiesOf,
  chainBytes,
  ChainSearch,
  completeRestore,
  damagedCheckpoint,
  DATABASE_FILE,
  tryReadManifest,
  recordedOrSpareGeneration,
  latestGeneration,
  manifestKey,
  type GenerationRecord,
  generationAfter,
  isDamage,
  type Branches,
  type Chain,
  type Claimant,
  foreignStore,
  checkOwnership,
  listCheckpoints,
  isWorthWaitingFor,
  newestAt,
  noteLostWrites,
  type Manifest,
  type ObjectStore,
  type OnProgress,
  type CurrentGeneration,
  readChain,
  readManifest,
  restoreDataDir,
  quarantineDataDir,
} from "@patina/checkpoint";
import { DataDir, type Wait } from "@patina/data-dir";
import { generationIn, revokeIn } from "@patina/database";
import { newNodeId, whyUnreachable } from "@patina/system";
import { adoptChain } from "./adopt-chain.js";
import { takeGenerationOverMarker } from "./generation-over-marker.js";
import { GuardedSearch, tipOf } from "./guarded-search.js";
import { keepOwnRows, revocationsIn, salvageInto, type Say } from "./old-database.js";
import { refuseLoss } from "./refused-loss.js";
import { salvageRefused } from "./refused-rows.js";
import { mergeBranches, mergeRelayed } from "./restore-aside.js";
import type { Restored } from "./restore-event.js";
import { answerWithin, hintWhileWaiting } from "./store-wait.js";

export interface StartOptions {
  readonly objects: ObjectStore | undefined;
  readonly cluster: string;
  readonly nodeDir: string;
  /**
   * The path of a copy of the database. It is needed if the node's disk is not writable, because SQLite cannot open the
   * original then.
   */
  readonly databasePath?: string | undefined;
  /** Whether a node without data starts from a checkpoint. */
  readonly bootstrap: boolean;
  /** This agent's fleet identity. Omit it only if the store is already known to belong to this fleet. */
  readonly claimant?: Claimant;
  /**
   * The addresses of other members. If the newest checkpoint is damaged, a node without data copies from one that is
   * running.
   */
  readonly seeds?: readonly string[];
  /**
   * Asks the running seeds for their generation, and gives undefined if none responds. An empty node needs this if the
   * store cannot tell it.
   */
  readonly generationAtSeeds?: () => Promise<number | undefined>;
  /**
   * If set, a node that has data starts with it after this timeout, or after any error of the store or its key. The
   * caller must then keep checking the store.
   */
  readonly lookWithinMs?: number;
  /** The agent's clock. Timestamps are checked against it if the store's clock is behind. */
  readonly wallMs?: () => number;
  /** Called if the node starts without having read the store. */
  readonly onUnread?: (reason: string) => void;
  readonly onRestored?: (restored: Restored) => void;
  /** Called if the newest state cannot be restored, so that the node copies from a member. */
  readonly onDamaged?: (reason: string) => void;
  /** Called if the node cannot start yet, and will retry. */
  readonly onWaiting?: (wait: Wait) => void;
  /** Receives each step with its reason, for the log. */
  readonly say: Say;
  readonly onProgress?: OnProgress;
}

/** The pause between attempts to reach the store doubles from the minimum to the maximum. */
const RETRY_MIN_MS = 250;
const RETRY_MAX_MS = 10_000;
/**
 * On its first attempt, an empty node turns to its seeds after this time, because a hanging store takes minutes to
 * fail. Later attempts have no such timeout, so that a slow store can still restore a lost region.
 */
const ASK_SEEDS_AFTER_MS = 15_000;

/**
 * The node's own files, which survive a restore. `followed.db` caches other regions' machines, which a restore here
 * does not affect.
 */
const OWN_FILES = ["node.json", "peers.json", "routers.json", "followed.db", "followed.db-wal"];

const FIRST_GENERATION = 1;

/**
 * Prepares the data directory, and returns the generation in which to create the database if there is none. Throws
 * `data-dir-in-use`, `disk-full`, `checkpoint-damaged`, `store-foreign`, and other errors that need an operator.
 *
 * If the store is unreachable, a node with usable data starts with that data. Any other node waits indefinitely, unless
 * a seed tells it the generation, because it cannot tell a lost region from a new one.
 */
export async function prepareDataDir(start: StartOptions): Promise<number> {
  const { objects, nodeDir, bootstrap, say } = start;
  await completeRestore(nodeDir); // Finishes a restore that was killed between its two renames.
  if (objects === undefined) {
    const isEmpty = !existsSync(join(nodeDir, DATABASE_FILE));
    return (isEmpty ? await start.generationAtSeeds?.() : undefined) ?? FIRST_GENERATION;
  }
  DataDir.assertUnused(nodeDir);
  // `localGeneration` is undefined if the node has no data.
  const localGeneration = generationIn(start.databasePath ?? join(nodeDir, DATABASE_FILE));
  // Whether the node has to restore from the store, and so must wait while the store fails.
  let needsStore = localGeneration === undefined && bootstrap;
  let generationInStore = FIRST_GENERATION;
  const lookWithinMs = localGeneration === undefined ? undefined : start.lookWithinMs;
  // The previous process leaves this marker if it exits because the cluster was restored.
  const isGenerationOver = takeGenerationOverMarker(nodeDir);
  for (let pauseMs = RETRY_MIN_MS; ; pauseMs = Math.min(2 * pauseMs, RETRY_MAX_MS)) {
    try {
      // Only a node that will ask the store again may time out. Any other node would miss a restore just because the
      // store is slow.
      const isFirstAttempt = pauseMs === RETRY_MIN_MS;
      const mayTurnToSeeds = needsStore && isFirstAttempt && start.generationAtSeeds !== undefined;
      const usualTimeoutMs = isGenerationOver || needsStore ? undefined : lookWithinMs;
      const timeoutMs = mayTurnToSeeds ? ASK_SEEDS_AFTER_MS : usualTimeoutMs;
      const current = await answerWithin(generationToBegin(start, objects, localGeneration), timeoutMs, objects);
      if (current === undefined) return localGeneration ?? FIRST_GENERATION;
      const laterSeedGeneration =
        current.generation === FIRST_GENERATION ? await seedGenerationIfStoreEmpty(start, objects) : undefined;
      if (laterSeedGeneration !== undefined) return laterSeedGeneration;
      needsStore = true;
      generationInStore = current.generation;
      await (localGeneration === undefined
        ? beginFromCheckpoint(start, objects, current)
        : replaceOldGeneration(start, objects, current, localGeneration));
      return current.generation;
    } catch (thrown) {
      const { code, message: reason } = asAppError(thrown);
      // A node that has usable data, and will keep checking the store, starts whatever the error is.
      const canServe = lookWithinMs !== undefined && !needsStore;
      if (!canServe && !isWorthWaitingFor(thrown)) throw thrown;
      const details = { code, reason };
      // A seed may have missed a rollback. The store corrects that once it responds, but a store that has moved never
      // will.
      const mayAskSeeds = localGeneration === undefined && (code !== "object-store-moved" || !needsStore);
      const seedGeneration = mayAskSeeds ? await start.generationAtSeeds?.() : undefined;
      // Never follow the seeds into an older generation than the store has already reported.
      if (seedGeneration !== undefined && seedGeneration >= generationInStore)
        return beginWithoutStore(start, seedGeneration, "empty", details);
      if (!needsStore)
        return beginWithoutStore(
          start,
          localGeneration ?? FIRST_GENERATION,
          localGeneration === undefined ? "empty" : "as it is",
          details,
        );
      const hint = hintWhileWaiting(asAppError(thrown));
      say("cannot read checkpoints: this node has no usable data, and waits for the store", { ...details, hint });
      start.onWaiting?.({ ...details, hint });
      await delay(pauseMs);
    }
  }
}

/**
 * Returns the generation to restore, or undefined if the node keeps its data. It only reads, so it can be abandoned
 * after a timeout.
 */
async function generationToBegin(
  { cluster, claimant }: StartOptions,
  objects: ObjectStore,
  localGeneration: number | undefined,
): Promise<CurrentGeneration | undefined> {
  const newerGeneration = await generationOf(objects, cluster, localGeneration ?? FIRST_GENERATION);
  if (localGeneration !== undefined && newerGeneration === undefined) return undefined;
  if (claimant && (await checkOwnership(objects, cluster, claimant)) === "foreign") {
    if (localGeneration === undefined) throw foreignStore(objects, cluster);
    return undefined; // Another fleet's restore does not concern this node.
  }
  return newerGeneration ?? { generation: FIRST_GENERATION, opened: undefined };
}

/**
 * Handles a store that was emptied, and so looks like a new region's until the members refill it. Returns the seeds'
 * generation if the store has no checkpoint and the seeds are past the first generation.
 */
async function seedGenerationIfStoreEmpty(start: StartOptions, objects: ObjectStore): Promise<number | undefined> {
  const { cluster, generationAtSeeds, say } = start;
  if (generationAtSeeds === undefined || (await listCheckpoints(objects, cluster, undefined, 1)).length > 0)
    return undefined;
  const generation = (await generationAtSeeds()) ?? FIRST_GENERATION;
  if (generation === FIRST_GENERATION) return undefined;
  say("the store has no checkpoint: this node starts empty, in the generation of its seeds", { generation });
  return generation;
}

/** Like `generationAfter`, but also finds a generation whose record survives only as a backup copy. */
async function generationOf(
  objects: ObjectStore,
  cluster: string,
  known: number,
): Promise<CurrentGeneration | undefined> {
  const [found, recordedNumber] = await Promise.all([
    generationAfter(objects, cluster, known),
    recordedOrSpareGeneration(objects, cluster),
  ]);
  // The newest record or copy adds nothing if it is outdated, or if `found` already has that record (`opened`).
  const isOutdated = recordedNumber <= known || recordedNumber < (found?.generation ?? 0);
  if (isOutdated || recordedNumber === found?.opened?.generation) return found;
  const opened = await latestGeneration(objects, cluster).catch(unlessDamage);
  return opened === undefined ? found : { generation: opened.generation, opened };
}

function unlessDamage(thrown: unknown): undefined {
  if (!isDamage(thrown)) throw thrown;
  return undefined;
}

function beginWithoutStore(
  { say, onUnread }: StartOptions,
  generation: number,
  how: "empty" | "as it is",
  why: { code: string; reason: string },
): number {
  const begins =
    how === "empty" ? `starts empty in generation ${generation}` : `starts with generation ${generation}, as it is`;
  say(`cannot read checkpoints: this node ${begins}`, why);
  onUnread?.(why.reason);
  return generation;
}

/**
 * Whether any seed has its port open. A waiting agent opens no port, so the empty agents of a lost region do not
 * mistake each other for members with data.
 */
export async function isAnyRunning(seeds: readonly string[]): Promise<boolean> {
  // `whyUnreachable` returns undefined for a seed that accepts the connection.
  return (await Promise.all(seeds.map(whyUnreachable))).includes(undefined);
}

/** Prepares a node that has no data. An operator may have only just opened the current generation. */
async function beginFromCheckpoint(
  start: StartOptions,
  objects: ObjectStore,
  current: CurrentGeneration,
): Promise<void> {
  if (await beginFromIntact(start, objects, current, undefined)) return;
  start.say("this node starts empty: it copies everything from the other members", {});
}

/**
 * Restores all branches of the generation, or else its initial checkpoint. Returns false if the node should copy
 * everything from its peers instead. Throws `checkpoint-damaged` if the newest state cannot be restored, and no running
 * member can supply it.
 */
async function beginFromIntact(
  start: StartOptions,
  objects: ObjectStore,
  current: CurrentGeneration,
  fence: Manifest | undefined,
): Promise<boolean> {
  const { cluster, bootstrap, onDamaged, seeds = [] } = start;
  const nowMs = await objects.now();
  const checkpoints = await listCheckpoints(objects, cluster, { generation: current.generation });
  // Ids sort by time, so stopping at `newestId` leaves out the checkpoints that are dated in the future.
  const newestId = newestAt(checkpoints, nowMs)?.id ?? "";
  const search = new ChainSearch(objects, cluster, checkpoints.filter(({ id }) => id <= newestId).reverse());
  await search.findVanished(current.generation); // This adds bases that have disappeared to `search.damaged`.
  // Trust a running seed only once this generation has a checkpoint. Until then, the seed may still be in the previous
  // one.
  const mayCopyFromSeeds = checkpoints.length > 0 || search.damaged.length > 0;
  if (!bootstrap && mayCopyFromSeeds) return false;
  const copyOrThrow = async (thrown: unknown): Promise<false> => {
    if (!isDamage(thrown) || !mayCopyFromSeeds || !(await isAnyRunning(seeds))) throw thrown;
    onDamaged?.(thrown.message);
    return false;
  };
  return beginFromSearch(start, objects, { current, nowMs, fence, search, copyOrThrow }).catch(copyOrThrow);
}

interface Searching {
  readonly current: CurrentGeneration;
  readonly nowMs: number;
  /** If set, rows of the old database that were written after this checkpoint are saved to a file. */
  readonly fence: Manifest | undefined;
  readonly search: ChainSearch;
  /** Returns false if the error is about damage and a running member can supply the data. Otherwise it rethrows. */
  readonly copyOrThrow: (thrown: unknown) => Promise<false>;
}

/**
 * Throws `checkpoint-damaged` if restoring these chains would lose writes, and records those writes in the store for
 * the members.
 */
async function assertNoLoss(
  { cluster, say }: StartOptions,
  objects: ObjectStore,
  search: ChainSearch,
  restored: readonly Chain[],
): Promise<void> {
  const losses = await search.lossesOf(restored);
  for (const tip of search.lostTips) {
    await noteLostWrites(objects, tip, "damaged").catch((thrown: unknown) =>
      say("cannot note in the store which writes cannot be restored", { reason: messageOf(thrown) }),
    );
  }
  refuseLoss(cluster, losses);
}

/**
 * Tries the search's candidates until one is restored, and otherwise falls back on the generation's initial checkpoint.
 * Returns false if there is nothing to restore.
 */
async function beginFromSearch(start: StartOptions, objects: ObjectStore, from: Searching): Promise<boolean> {
  const { cluster } = start;
  const { current, nowMs, fence, search, copyOrThrow } = from;
  const { opened } = current;
  const guard = new GuardedSearch(search, {
    cluster,
    clock: { nowMs, behindMs: Math.max(0, (start.wallMs?.() ?? 0) - nowMs) },
    ended: (await authoritiesOf(objects, cluster)).ended,
    revoked: [],
    findMembers: async () => isAnyRunning(start.seeds ?? []),
    hasOpening: typeof opened?.manifestId === "string",
    say: (message) => start.say(message, {}),
  });
  for (let branches = await guard.next(); branches !== undefined; branches = await guard.next()) {
    // The running member may be behind the store, so the intact checkpoints are restored in any case.
    await assertNoLoss(start, objects, search, branches).catch(copyOrThrow);
    try {
      await beginFrom({ ...start, objects, ...inOrder(branches, opened), fence, guard });
      return true;
    } catch (thrown) {
      guard.reject(branches, thrown);
    }
  }
  await assertNoLoss(start, objects, search, []);
  if (opened === undefined || opened.manifestId === null) return false;
  await beginFromInitialCheckpoint({ ...start, objects, opened, fence, refused: refusedBy(guard) }, opened.manifestId);
  return true;
}

function refusedBy(guard: GuardedSearch | undefined): string[] {
  return guard?.refused.map((chain) => tipOf(chain).id) ?? [];
}

/**
 * Puts the generation's initial checkpoint first if it is one of the branches. Only starting from it sets up the rule
 * that rejects the previous generation's later writes.
 */
function inOrder(branches: Branches, opened: GenerationRecord | undefined): Pick<BeginFrom, "branches" | "opened"> {
  const initial = branches.find((chain) => tipOf(chain).id === opened?.manifestId);
  if (opened === undefined || initial === undefined) return { branches };
  return { branches: [initial, ...branches.filter((chain) => chain !== initial)], opened };
}

/**
 * Restores the generation's initial checkpoint. All members must start from the same state, so there is no fallback if
 * it is damaged.
 */
async function beginFromInitialCheckpoint(
  begin: Omit<BeginFrom, "branches"> & Pick<StartOptions, "cluster">,
  id: string,
): Promise<void> {
  const { objects, cluster } = begin;
  if ((await objects.head(manifestKey(cluster, id))) === undefined)
    refuseLoss(cluster, [{ checkpoint: id, reason: "its manifest is missing" }]);
  try {
    await beginFrom({ ...begin, branches: [await readChain(objects, cluster, id)] });
  } catch (thrown) {
    if (!isDamage(thrown)) throw thrown;
    refuseLoss(cluster, [{ checkpoint: damagedCheckpoint(thrown) ?? id, reason: thrown.message }]);
  }
}

/**
 * Replaces the data of a node whose generation has ended. The rows that the new generation lacks are saved to a file.
 */
async function replaceOldGeneration(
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
  // A null `manifestId` means that the generation started empty, so there is no checkpoint to compare the rows with.
  const fence = opened?.manifestId === null ? undefined : await fenceOf(objects, cluster, opened?.manifestId);
  if (await beginFromIntact(start, objects, current, fence)) return;
  if (fence !== undefined) salvageInto(nodeDir, fence, say);
  const quarantine = await quarantineDataDir(nodeDir, quarantineNameIn(nodeDir, generation), OWN_FILES);
  say("this node starts empty; its old data directory was moved", { quarantine });
}

/**
 * Returns the checkpoint that separates kept writes from reverted ones, which is the generation's initial checkpoint.
 * If that or its record is lost, a later checkpoint will do, because it has the same versions of the earlier writers.
 */
async function fenceOf(objects: ObjectStore, cluster: string, initial?: string): Promise<Manifest | undefined> {
  const found = initial === undefined ? undefined : await tryReadManifest(objects, cluster, initial);
  return found ?? readManifest(objects, cluster, "latest").catch(unlessDamage);
}

export interface BeginFrom extends Pick<StartOptions, "nodeDir" | "say" | "onRestored"> {
  readonly objects: ObjectStore;
  readonly branches: Branches;
  /** The record of the generation to start. Without it, the node joins the checkpoint's own generation. */
  readonly opened?: GenerationRecord;
  /** If set, rows of the old database that were written after this checkpoint are saved to a file. */
  readonly fence?: Manifest | undefined;
  /** The search that chose the branches. */
  readonly guard?: GuardedSearch;
  /**
   * The ids of rejected checkpoints, whose additional rows are saved to files. The default is those that `guard`
   * rejected.
   */
  readonly refused?: readonly string[];
  readonly onProgress?: OnProgress;
}

/**
 * Replaces the data directory with a checkpoint, except the node's own files. Returns the new path of the old directory, if
 * there was one; its `salvage.ndjson` has the rows that the checkpoint lacks.
 */
export async function beginFrom(begin: BeginFrom): Promise<string | undefined> {
  const { objects, nodeDir, branches, opened, fence, say, onProgress, guard, refused = refusedBy(guard) } = begin;
  const [chain] = branches;
  const newest = tipOf(chain);
  const generation = opened?.generation ?? newest.generation;
  const bytes = chainBytes(branches.flat());
  say("this node starts from a checkpoint", { checkpoint: newest.id, generation, bytes, branches: branches.length });
  const { quarantine } = await restoreDataDir({
    objects,
    chain,
    dataDir: nodeDir,
    replace: true,
    quarantineName: quarantineNameIn(nodeDir, generation),
    isDone: (image) => generationIn(image) === generation,
    prepare: async (image, deltas) => {
      adoptChain(image, chain, deltas, opened);
      const aside = { objects, prefix: `${image}.branch-` };
      await mergeBranches(image, branches, aside, guard);
      if (guard !== undefined) await mergeRelayed(image, guard, aside);
      await salvageRefused(objects, image, [...refused, ...(opened?.refused ?? [])], say);
      // Carry over what a restore must not undo: token revocations, this worker's dropped rows, and the node's files.
      revokeIn(image, revocationsIn(nodeDir, say), { node: newNodeId(), wallMs: Math.floor(await objects.now()) });
      keepOwnRows(nodeDir, image, say);
      await keepOwnFiles(nodeDir, dirname(image));
      if (fence !== undefined) salvageInto(nodeDir, fence, say, image);
    },
    ...(onProgress === undefined ? {} : { onProgress }),
  });
  if (quarantine !== undefined) say("the old data directory was moved", { quarantine });
  begin.onRestored?.({ newest, opened });
  return quarantine;
}

export function quarantineName(generation: number): string {
  return `replaced-by-generation-${generation}`;
}

/**
 * Returns an unused suffix for the old data directory. An earlier restore into the same generation may have taken the
 * usual one.
 */
function quarantineNameIn(nodeDir: string, generation: number): string {
  const name = quarantineName(generation);
  for (let n = 1; ; n++) {
    const candidate = n === 1 ? name : `${name}-${n}`;
    if (!existsSync(`${nodeDir}.${candidate}`)) return candidate;
  }
}

async function keepOwnFiles(from: string, to: string): Promise<void> {
  for (const name of OWN_FILES) if (existsSync(join(from, name))) await copyFile(join(from, name), join(to, name));
}
