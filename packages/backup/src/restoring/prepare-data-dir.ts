/**
 * Runs before an agent opens its data directory. A node without data, and a node whose generation was rolled back, start from
 * everything that the store has, however old, or from the checkpoint that opened the current generation. So a lost node, a lost region and a rolled-
 * back region all recover by starting their agents.
 *
 * No node starts with less than the store shows: it copies from a member, or does not start.
 *
 * The old directory is kept under another name, with a file of all rows that the checkpoint lacks.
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
  ifReadable,
  keptGeneration,
  latestGeneration,
  manifestKey,
  type GenerationRecord,
  generationAfter,
  isDamage,
  type Branches,
  type Chain,
  type Claimant,
  foreignStore,
  standingOf,
  listCheckpoints,
  mayPass,
  newestAt,
  noteLostWrites,
  type Manifest,
  manifestHoldings,
  type ObjectStore,
  type OnProgress,
  type CurrentGeneration,
  readChain,
  readManifest,
  restoreDataDir,
  quarantineDataDir,
} from "@patina/checkpoint";
import { DataDir, type Wait } from "@patina/data-dir";
import { GLOBAL_CLUSTER } from "@patina/operator";
import { INDEX_TABLES } from "@patina/placement";
import { generationIn, keepDroppedRows, revokedIn, revokeIn, salvage } from "@patina/database";
import { newNodeId, whyUnreachable } from "@patina/system";
import { adoptChain } from "./adopt-chain.js";
import { takeEndedMark } from "./ended-mark.js";
import { GuardedSearch, tipOf } from "./guarded-search.js";
import { refuseLoss } from "./refused-loss.js";
import { salvageRefused } from "./refused-rows.js";
import { mergeBranches, mergeRelayed } from "./restore-aside.js";
import type { Restored } from "./restore-event.js";
import { answerWithin, hintWhileWaiting } from "./store-wait.js";

export interface Start {
  readonly objects: ObjectStore | undefined;
  readonly cluster: string;
  readonly nodeDir: string;
  /** A copy of the node's database, if its disk takes no writes, so that SQLite cannot read it there. */
  readonly databasePath?: string | undefined;
  /** Whether a node without data starts from a checkpoint. */
  readonly bootstrap: boolean;
  /** Left out by a caller that has made sure that the store is this fleet's. */
  readonly claimant?: Claimant;
  /** If the newest checkpoint is damaged, a node without data copies from one of these, if that runs. */
  readonly seeds?: readonly string[];
  /** The generation of the seeds that run; undefined if none tells it. A node without data needs it if the store names none. */
  readonly generationAtSeeds?: () => Promise<number | undefined>;
  /** For a caller that keeps asking the store: a node with data starts with it after this time, or after any error of the store or its key. */
  readonly lookWithinMs?: number;
  /** The time that the agent believes. It counts if the store's clock is behind it. */
  readonly wallMs?: () => number;
  /** The node starts without the store's answer. */
  readonly onUnread?: (reason: string) => void;
  readonly onRestored?: (restored: Restored) => void;
  /** The newest state cannot be restored, so the node copies from a member. */
  readonly onDamaged?: (reason: string) => void;
  /** The node cannot start yet, and will try again. */
  readonly onWaiting?: (wait: Wait) => void;
  /** Receives each step with its reason, for the log. */
  readonly say: (message: string, details: Readonly<Record<string, string | number>>) => void;
  readonly onProgress?: OnProgress;
}

/** The pause between two tries to reach the store doubles from the first value to the second. */
const RETRY_MIN_MS = 250;
const RETRY_MAX_MS = 10_000;
/** A store that hangs fails only after minutes. Later tries wait that long, so that a slow store can still restore a lost region. */
const ASK_SEEDS_AFTER_MS = 15_000;

/** Files of the node itself, which survive a restore. The followed apps are other regions' machines, which no restore concerns. */
const OWN_FILES = ["node.json", "peers.json", "routers.json", "followed.db", "followed.db-wal"];

const FIRST_GENERATION = 1;

/**
 * Returns the generation for a node without data. Throws `data-dir-in-use`, `disk-full`, `checkpoint-damaged`, `store-foreign`, and
 * other errors that need a person. While the store is out of reach, a node with usable data starts with it. Any other node waits for as
 * long as it takes, unless a seed tells it the generation: it cannot tell a lost region from a new one.
 */
export async function prepareDataDir(start: Start): Promise<number> {
  const { objects, nodeDir, bootstrap, say } = start;
  await completeRestore(nodeDir); // Finishes a restore that was killed between its two renames.
  if (objects === undefined) {
    const isEmpty = !existsSync(join(nodeDir, DATABASE_FILE));
    return (isEmpty ? await start.generationAtSeeds?.() : undefined) ?? FIRST_GENERATION;
  }
  DataDir.assertUnused(nodeDir);
  const present = generationIn(start.databasePath ?? join(nodeDir, DATABASE_FILE));
  let needsStore = present === undefined && bootstrap;
  let named = FIRST_GENERATION;
  const lookWithinMs = present === undefined ? undefined : start.lookWithinMs;
  const isEnded = takeEndedMark(nodeDir);
  for (let pauseMs = RETRY_MIN_MS; ; pauseMs = Math.min(2 * pauseMs, RETRY_MAX_MS)) {
    try {
      // Only a node that will ask the store again may give up early. Any other would take a slow store for one without a generation.
      const mayTurnToSeeds = needsStore && pauseMs === RETRY_MIN_MS && start.generationAtSeeds !== undefined;
      const usualMs = isEnded || needsStore ? undefined : lookWithinMs;
      const withinMs = mayTurnToSeeds ? ASK_SEEDS_AFTER_MS : usualMs;
      const current = await answerWithin(generationToBegin(start, objects, present), withinMs, objects);
      if (current === undefined) return present ?? FIRST_GENERATION;
      const beyond = current.generation === FIRST_GENERATION ? await generationBeyond(start, objects) : undefined;
      if (beyond !== undefined) return beyond;
      [needsStore, named] = [true, current.generation];
      await (present === undefined
        ? beginFromCheckpoint(start, objects, current)
        : beginAnew(start, objects, current, present));
      return current.generation;
    } catch (thrown) {
      const { code, message: reason } = asAppError(thrown);
      const canServe = lookWithinMs !== undefined && !needsStore;
      if (!canServe && !mayPass(thrown)) throw thrown;
      const details = { code, reason };
      // A seed may have missed a rollback. The store corrects that once it answers, but one that has moved never will.
      const mayAsk = present === undefined && (code !== "object-store-moved" || !needsStore);
      const atSeeds = mayAsk ? await start.generationAtSeeds?.() : undefined;
      // A generation that the store has named during this start is not given up for an earlier one.
      if (atSeeds !== undefined && atSeeds >= named) return beginUnread(start, atSeeds, "empty", details);
      if (!needsStore)
        return beginUnread(start, present ?? FIRST_GENERATION, present === undefined ? "empty" : "as it is", details);
      const hint = hintWhileWaiting(asAppError(thrown));
      say("cannot read checkpoints: this node has no usable data, and waits for the store", { ...details, hint });
      start.onWaiting?.({ ...details, hint });
      await delay(pauseMs);
    }
  }
}

/** Undefined if the node's data stays. Only reads, so a start may leave it running. */
async function generationToBegin(
  { cluster, claimant }: Start,
  objects: ObjectStore,
  present: number | undefined,
): Promise<CurrentGeneration | undefined> {
  const now = await generationOf(objects, cluster, present ?? FIRST_GENERATION);
  if (present !== undefined && now === undefined) return undefined;
  if (claimant && (await standingOf(objects, cluster, claimant)) === "foreign") {
    if (present === undefined) throw foreignStore(objects, cluster);
    return undefined; // Another fleet's restore does not concern this node.
  }
  return now ?? { generation: FIRST_GENERATION, opened: undefined };
}

/** A store that was emptied names no generation until the members have filled it again. Undefined unless they are in a later one. */
async function generationBeyond(start: Start, objects: ObjectStore): Promise<number | undefined> {
  const { cluster, generationAtSeeds, say } = start;
  if (generationAtSeeds === undefined || (await listCheckpoints(objects, cluster, undefined, 1)).length > 0)
    return undefined;
  const generation = (await generationAtSeeds()) ?? FIRST_GENERATION;
  if (generation === FIRST_GENERATION) return undefined;
  say("the store has no checkpoint: this node starts empty, in the generation of its seeds", { generation });
  return generation;
}

/** Like `generationAfter`, but also finds a record of which only the copy is left. */
async function generationOf(
  objects: ObjectStore,
  cluster: string,
  known: number,
): Promise<CurrentGeneration | undefined> {
  const [found, kept] = await Promise.all([generationAfter(objects, cluster, known), keptGeneration(objects, cluster)]);
  if (kept <= known || kept < (found?.generation ?? 0) || kept === found?.opened?.generation) return found;
  const opened = await latestGeneration(objects, cluster).catch(unlessDamage);
  return opened === undefined ? found : { generation: opened.generation, opened };
}

function unlessDamage(thrown: unknown): undefined {
  if (!isDamage(thrown)) throw thrown;
  return undefined;
}

function beginUnread(
  { say, onUnread }: Start,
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

/** An agent that waits for the store opens no port, so the agents of a lost region do not take each other for members. */
export async function isAnyRunning(seeds: readonly string[]): Promise<boolean> {
  return (await Promise.all(seeds.map(whyUnreachable))).includes(undefined);
}

/** For a node without data. An operator may have opened a new generation for its region. */
async function beginFromCheckpoint(start: Start, objects: ObjectStore, now: CurrentGeneration): Promise<void> {
  if (await beginFromIntact(start, objects, now, undefined)) return;
  start.say("this node starts empty: it copies everything from the other members", {});
}

/**
 * Starts from all branches of the generation, or else from the checkpoint that opened it. False if the node is to copy everything from its
 * peers. Throws `checkpoint-damaged` if the newest state cannot be restored, and no member runs that has it.
 */
async function beginFromIntact(
  start: Start,
  objects: ObjectStore,
  now: CurrentGeneration,
  fence: Manifest | undefined,
): Promise<boolean> {
  const { cluster, bootstrap, onDamaged, seeds = [] } = start;
  const nowMs = await objects.now();
  const own = await listCheckpoints(objects, cluster, { generation: now.generation });
  const newest = newestAt(own, nowMs)?.id ?? "";
  const search = new ChainSearch(objects, cluster, own.filter(({ id }) => id <= newest).reverse());
  await search.findVanished(now.generation);
  // Until a generation has a checkpoint, a running seed may be of the one before.
  const hasMembers = own.length > 0 || search.damaged.length > 0;
  if (!bootstrap && hasMembers) return false;
  const copyOrThrow = async (thrown: unknown): Promise<false> => {
    if (!isDamage(thrown) || !hasMembers || !(await isAnyRunning(seeds))) throw thrown;
    onDamaged?.(thrown.message);
    return false;
  };
  return beginFromSearch(start, objects, { now, nowMs, fence, search, copyOrThrow }).catch(copyOrThrow);
}

interface Searching {
  readonly now: CurrentGeneration;
  readonly nowMs: number;
  readonly fence: Manifest | undefined;
  readonly search: ChainSearch;
  /** Rethrows, unless the error is about damage and a member runs. */
  readonly copyOrThrow: (thrown: unknown) => Promise<false>;
}

/** Throws `checkpoint-damaged` if a restore of these chains lacks writes, and leaves a note of those for the members. */
async function assertNoLoss(
  { cluster, say }: Start,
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

async function beginFromSearch(start: Start, objects: ObjectStore, from: Searching): Promise<boolean> {
  const { cluster } = start;
  const { now, nowMs, fence, search, copyOrThrow } = from;
  const { opened } = now;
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
  await beginFromOpening({ ...start, objects, opened, fence, refused: refusedBy(guard) }, opened.manifestId);
  return true;
}

function refusedBy(guard: GuardedSearch | undefined): string[] {
  return guard?.refused.map((chain) => tipOf(chain).id) ?? [];
}

/** If the generation's opening is a branch, the node starts from that one, since only that sets up the generation's fence. */
function inOrder(branches: Branches, opened: GenerationRecord | undefined): Pick<BeginFrom, "branches" | "opened"> {
  const opening = branches.find((chain) => tipOf(chain).id === opened?.manifestId);
  if (opened === undefined || opening === undefined) return { branches };
  return { branches: [opening, ...branches.filter((chain) => chain !== opening)], opened };
}

/** Every member must start from the same state here, so no older checkpoint can replace a damaged one. */
async function beginFromOpening(
  begin: Omit<BeginFrom, "branches"> & Pick<Start, "cluster">,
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
 * For a node whose generation has ended: its data must not be used. The rows that the new generation's checkpoint lacks are
 * saved to a file.
 */
async function beginAnew(start: Start, objects: ObjectStore, now: CurrentGeneration, present: number): Promise<void> {
  const { cluster, nodeDir, say } = start;
  const { generation, opened } = now;
  say("this node's data belongs to a generation that has ended", {
    present,
    now: generation,
    reason: opened?.reason ?? "",
  });
  const fence = opened?.manifestId === null ? undefined : await fenceOf(objects, cluster, opened?.manifestId);
  if (await beginFromIntact(start, objects, now, fence)) return;
  if (fence !== undefined) salvageInto(nodeDir, fence, say);
  const quarantine = await quarantineDataDir(nodeDir, quarantineNameIn(nodeDir, generation), OWN_FILES);
  say("this node starts empty; its old data directory was moved", { quarantine });
}

/** If the opening or its record is lost, a later checkpoint serves: it holds the same versions of earlier writers. */
async function fenceOf(objects: ObjectStore, cluster: string, opening?: string): Promise<Manifest | undefined> {
  const found = opening === undefined ? undefined : await ifReadable(objects, cluster, opening);
  return found ?? readManifest(objects, cluster, "latest").catch(unlessDamage);
}

export interface BeginFrom extends Pick<Start, "nodeDir" | "say" | "onRestored"> {
  readonly objects: ObjectStore;
  readonly branches: Branches;
  /** The generation to open; without it the node joins the checkpoint's own. */
  readonly opened?: GenerationRecord;
  /** The old directory's rows beyond this checkpoint are saved to a file. */
  readonly fence?: Manifest | undefined;
  /** Has chosen the branches. */
  readonly guard?: GuardedSearch;
  /** Checkpoints whose further rows are put aside. Default: those that `guard` has refused. */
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

/** The first name may be taken by an earlier restore into the same generation. */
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

function keepOwnRows(nodeDir: string, image: string, say: Start["say"]): void {
  const database = join(nodeDir, DATABASE_FILE);
  try {
    if (existsSync(database)) keepDroppedRows(image, database);
  } catch (thrown) {
    say("cannot read this worker's rows in the old database", { reason: messageOf(thrown) });
  }
}

/** Always writes the file anew, since an earlier, interrupted restore may have left an incomplete one. */
function salvageInto(nodeDir: string, since: Manifest, say: Start["say"], restored?: string): void {
  const database = join(nodeDir, DATABASE_FILE);
  const path = join(nodeDir, "salvage.ndjson");
  if (!existsSync(database)) return;
  try {
    // The regions publish the index again, so only the users' own global rows can be lost.
    const except = since.cluster === GLOBAL_CLUSTER ? INDEX_TABLES : [];
    const rows = salvage(database, manifestHoldings(since), path, { restored, except });
    say("saved the rows that the checkpoint lacks", { rows, file: "salvage.ndjson" });
  } catch (thrown) {
    // The database itself is kept, so an unreadable one must not block the recovery.
    say("cannot save the rows that the checkpoint lacks", { reason: messageOf(thrown) });
  }
}

/** This node may know of revocations that the restore could not see, because the node was down, or they came a moment later. */
function revocationsIn(nodeDir: string, say: Start["say"]): ReadonlySet<string> {
  const database = join(nodeDir, DATABASE_FILE);
  try {
    if (generationIn(database) !== undefined) return revokedIn(database);
  } catch (thrown) {
    say("cannot read which tokens the old database has revoked", { reason: messageOf(thrown) });
  }
  return new Set();
}
