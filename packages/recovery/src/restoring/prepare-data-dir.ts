/**
 * Runs before an agent opens its data directory. A node without data, and a node whose generation was rolled back, start from
 * the newest checkpoint or from the checkpoint that opened the current generation. So a lost node, a lost region and a rolled-
 * back region all recover by starting their agents.
 *
 * The old directory is kept under another name, with a file of all rows that the checkpoint lacks.
 */
import { copyFile } from "node:fs/promises";
import { existsSync } from "node:fs";
import { dirname, join } from "node:path";
import { AppError, messageOf, must } from "@patina/base";
import {
  chainBytes,
  ChainSearch,
  completeRestore,
  DATABASE_FILE,
  type GenerationRecord,
  generationAfter,
  isDamage,
  isFutureDated,
  listCheckpoints,
  newestCheckpoint,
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
import { DataDir } from "@patina/data-dir";
import { generationIn, salvage } from "@patina/store";
import { adoptChain } from "./adopt-chain.js";

export interface Start {
  readonly objects: ObjectStore | undefined;
  readonly cluster: string;
  readonly nodeDir: string;
  /** Whether a node without data starts from a checkpoint. */
  readonly bootstrap: boolean;
  /** A checkpoint cannot be restored. */
  readonly onDamaged?: (checkpoint: string, reason: string) => void;
  /** Receives each step with its reason, for the log. */
  readonly say: (message: string, details: Readonly<Record<string, string | number>>) => void;
}

/**
 * Members remember deletions for longer than this (`tombstoneTtlMs` of the agent), except when there are very many. So peers
 * can still tell a copy of this age about all deletions. If not, the agent detects it and starts empty.
 */
export const BEGINNING_AGE_MAX_MS = 3_600_000;

/** Files of the node itself, which survive a restore. */
const OWN_FILES = ["node.json", "peers.json", "routers.json"];

const FIRST_GENERATION = 1;

/**
 * Returns the generation for a node without data. Throws `data-dir-in-use`, `disk-full`, `checkpoint-damaged`, and other errors
 * that need a person. If the object store is unreachable, the node starts with its present data; members of another generation
 * would refuse it.
 */
export async function prepareDataDir(start: Start): Promise<number> {
  const { objects, cluster, nodeDir, say } = start;
  await completeRestore(nodeDir); // Finishes a restore that was killed between its two renames.
  if (objects === undefined) return FIRST_GENERATION;
  DataDir.assertUnused(nodeDir);
  const present = generationIn(join(nodeDir, DATABASE_FILE));
  try {
    const known = present ?? FIRST_GENERATION;
    const now = (await generationAfter(objects, cluster, known)) ?? { generation: known, opened: undefined };
    if (present === undefined) await beginFromCheckpoint(start, objects, now);
    else if (now.generation > present) await beginAnew(start, objects, now, present);
    return now.generation;
  } catch (thrown) {
    const isOutOfReach = thrown instanceof AppError && thrown.code.startsWith("object-store");
    if (!isOutOfReach) throw thrown;
    const begins = present === undefined ? "starts empty" : `starts with generation ${present}, as it is`;
    say(`cannot read checkpoints: this node ${begins}`, { code: thrown.code, reason: thrown.message });
    return FIRST_GENERATION;
  }
}

/** For a node without data. An operator may have opened a new generation for its region. */
async function beginFromCheckpoint(start: Start, objects: ObjectStore, now: CurrentGeneration): Promise<void> {
  if (await beginFromIntact(start, objects, now, undefined)) return;
  start.say("this node starts empty: it copies everything from the other members", {});
}

/**
 * Starts from the newest checkpoint of the generation that can be restored, or else from the one that opened the generation. False if
 * none can be used, so that the node copies everything from its peers. Throws `checkpoint-damaged` if the damaged checkpoint has the
 * only copy of the region.
 */
async function beginFromIntact(
  start: Start,
  objects: ObjectStore,
  now: CurrentGeneration,
  fence: Manifest | undefined,
): Promise<boolean> {
  const { cluster, bootstrap, onDamaged } = start;
  const nowMs = await objects.now();
  const own = (await listCheckpoints(objects, cluster)).filter(({ generation }) => generation >= now.generation);
  const young = own.filter(({ takenAtMs }) => isYoung(takenAtMs, nowMs) && !isFutureDated(takenAtMs, nowMs));
  const newest = bootstrap ? await newestCheckpoint(objects, cluster, own, nowMs) : undefined;
  const candidates = young.flatMap(({ id }) => (newest !== undefined && id <= newest.id ? [id] : [])).reverse();
  const search = new ChainSearch(objects, cluster, candidates, ({ checkpoint, reason }) => {
    onDamaged?.(checkpoint, reason);
  });
  for (let chain = await search.next(); chain !== undefined; chain = await search.next()) {
    try {
      await beginFrom({ ...start, objects, chain, fence });
      return true;
    } catch (thrown) {
      search.reject(must(chain.at(-1), "a checkpoint").id, thrown);
    }
  }
  const opened = openingOf(now, own.length > 0, nowMs);
  return opened !== undefined && beginFromOpening(start, objects, { opened, fence, hasOwn: own.length > 0 });
}

/**
 * The record of a generation that began with a checkpoint, if a node may still start from it: members must remember all deletions since
 * then, or deleted rows would come back. A generation without a checkpoint of its own has not started yet, so the age does not matter.
 */
function openingOf({ opened }: CurrentGeneration, hasOwn: boolean, nowMs: number): GenerationRecord | undefined {
  if (opened === undefined || opened.manifestId === null) return undefined;
  return hasOwn && !isYoung(opened.atMs, nowMs) ? undefined : opened;
}

/** Every member must start from the same state here, so no older checkpoint can replace a damaged one. */
async function beginFromOpening(
  start: Start,
  objects: ObjectStore,
  from: { readonly opened: GenerationRecord; readonly fence: Manifest | undefined; readonly hasOwn: boolean },
): Promise<boolean> {
  const { opened, fence, hasOwn } = from;
  try {
    const chain = await readChain(objects, start.cluster, opened.manifestId ?? "");
    await beginFrom({ ...start, objects, chain, opened, fence });
    return true;
  } catch (thrown) {
    if (!isDamage(thrown)) throw thrown;
    if (!hasOwn) throw onlyCopyDamaged(thrown);
    start.onDamaged?.(opened.manifestId ?? "", thrown.message);
    return false;
  }
}

/** No member has data of this generation yet, so starting empty would lose the region without a word. */
function onlyCopyDamaged({ code, message, details }: AppError): AppError {
  const hint = "Restore again with --from latest, which takes the newest checkpoint that can be restored.";
  return new AppError(code, message, { hint, details });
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
  // If the record is lost, the generation still has a checkpoint.
  const since = opened === undefined ? "latest" : opened.manifestId;
  const fence = since === null ? undefined : await readManifest(objects, cluster, since);
  if (await beginFromIntact(start, objects, now, fence)) return;
  if (fence !== undefined) salvageInto(nodeDir, fence, say);
  const quarantine = await quarantineDataDir(nodeDir, quarantineNameIn(nodeDir, generation), OWN_FILES);
  say("this node starts empty; its old data directory was moved", { quarantine });
}

function isYoung(atMs: number, nowMs: number): boolean {
  return Math.abs(nowMs - atMs) <= BEGINNING_AGE_MAX_MS;
}

export interface BeginFrom extends Pick<Start, "nodeDir" | "say"> {
  readonly objects: ObjectStore;
  readonly chain: readonly Manifest[];
  /** The generation to open; without it the node joins the checkpoint's own. */
  readonly opened?: GenerationRecord;
  /** The old directory's rows beyond this checkpoint are saved to a file. */
  readonly fence?: Manifest | undefined;
  readonly onProgress?: OnProgress;
}

/**
 * Replaces the data directory with a checkpoint, except the node's own files. Returns the new path of the old directory, if
 * there was one; its `salvage.ndjson` has the rows that the checkpoint lacks.
 */
export async function beginFrom(begin: BeginFrom): Promise<string | undefined> {
  const { objects, nodeDir, chain, opened, fence, say, onProgress } = begin;
  const newest = must(chain.at(-1), "a checkpoint");
  const generation = opened?.generation ?? newest.generation;
  const bytes = chainBytes(chain);
  say("this node starts from a checkpoint", { checkpoint: newest.id, generation, bytes });
  const { quarantine } = await restoreDataDir({
    objects,
    chain,
    dataDir: nodeDir,
    replace: true,
    quarantineName: quarantineNameIn(nodeDir, generation),
    isDone: (image) => generationIn(image) === generation,
    prepare: async (image, deltas) => {
      adoptChain(image, chain, deltas, opened);
      await keepOwnFiles(nodeDir, dirname(image));
      if (fence !== undefined) salvageInto(nodeDir, fence, say);
    },
    ...(onProgress === undefined ? {} : { onProgress }),
  });
  if (quarantine !== undefined) say("the old data directory was moved", { quarantine });
  return quarantine;
}

/** The first name may be taken by an earlier restore into the same generation. */
function quarantineNameIn(nodeDir: string, generation: number): string {
  const name = `replaced-by-generation-${generation}`;
  for (let n = 1; ; n++) {
    const candidate = n === 1 ? name : `${name}-${n}`;
    if (!existsSync(`${nodeDir}.${candidate}`)) return candidate;
  }
}

async function keepOwnFiles(from: string, to: string): Promise<void> {
  for (const name of OWN_FILES) if (existsSync(join(from, name))) await copyFile(join(from, name), join(to, name));
}

/** Always writes the file anew, since an earlier, interrupted restore may have left an incomplete one. */
function salvageInto(nodeDir: string, since: Manifest, say: Start["say"]): void {
  const database = join(nodeDir, DATABASE_FILE);
  const path = join(nodeDir, "salvage.ndjson");
  if (!existsSync(database)) return;
  try {
    const rows = salvage(database, manifestHoldings(since), path);
    say("saved the rows that the checkpoint lacks", { rows, file: "salvage.ndjson" });
  } catch (thrown) {
    // The database itself is kept, so an unreadable one must not block the recovery.
    say("cannot save the rows that the checkpoint lacks", { reason: messageOf(thrown) });
  }
}
