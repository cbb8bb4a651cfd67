/**
 * Reads and writes the generation records in the object store. A generation is the numbered period between two restores
 * of a cluster. A restore commits by creating the next generation's record, after which all members reject data from
 * the old generation.
 *
 * A record is never overwritten. If two operators restore at once, one of them opens the generation, and the other gets
 * an error that describes the winning restore. A lost record may survive in the spare, an object into which agents
 * regularly copy the cluster's small records.
 */
import { AppError } from "@patina/base";
import type { ObjectStore } from "../object-store.ts";
import { isDamage } from "../store-failure.ts";
import { type GenerationRecord, readGeneration } from "./generation-record.ts";
import { generationKey, generationOfKey, generationPrefix } from "./keys.ts";
import { withChecksum } from "./record-text.ts";
import { readSpare, type Spare } from "./spare.ts";

/** The generation number that stands for "no record". Real generations start at 1. */
export const NO_GENERATION = 0;

/** The fields of a new record. */
export interface OpenGeneration {
  readonly generation: number;
  /** The number of the previous generation. */
  readonly parent: number;
  readonly reason: string;
  /** The id of the checkpoint that the generation starts from. Undefined if it starts empty. */
  readonly manifestId?: string | undefined;
  /** A timestamp in decimal. All writes in this generation have greater timestamps. */
  readonly floor: string;
  readonly atMs: number;
  readonly by: string;
  readonly keepLeased?: boolean;
  readonly keepLeasedFrom?: Record<string, number>;
  readonly copied?: GenerationRecord["copied"];
  readonly running?: string[];
  readonly inTurns?: boolean;
  /** The JSON state that the restore command needs to resume after an interruption. */
  readonly resume?: string;
}

/**
 * Creates a generation's record. Throws `checkpoint-conflict` if a different record for that generation already exists.
 */
export async function openGeneration(
  objects: ObjectStore,
  cluster: string,
  { manifestId, ...opened }: OpenGeneration,
): Promise<GenerationRecord> {
  const { generation, parent } = opened;
  if (generation <= parent) {
    throw new AppError("bad-request", `generation ${generation} does not follow ${parent}`);
  }
  const record: GenerationRecord = { fmt: 1, cluster, ...opened, manifestId: manifestId ?? null };
  const key = generationKey(cluster, generation);
  const bytes = withChecksum(record);
  if ((await objects.putIfAbsent(key, bytes)) === "created") return record;
  const existing = await readGeneration(objects, cluster, generation);
  // An identical record is our own: an earlier attempt succeeded, but its response was lost.
  if (Buffer.from(withChecksum(existing)).equals(bytes)) return record;
  throw conflict(existing);
}

/** Also finds a record that survives only in the spare. Returns undefined if the cluster was never restored. */
export async function readLatestGenerationRecord(
  objects: ObjectStore,
  cluster: string,
): Promise<GenerationRecord | undefined> {
  const newest = await recordedOrSpareGeneration(objects, cluster);
  return newest === NO_GENERATION ? undefined : readGeneration(objects, cluster, newest);
}

/**
 * Returns the generation that was current at `atMs`, if it is later than the generation `after`. Throws a damage error
 * if the result depends on an unreadable record.
 */
export async function generationAt(
  objects: ObjectStore,
  cluster: string,
  { atMs, after }: { readonly atMs: number; readonly after: number },
): Promise<GenerationRecord | undefined> {
  const records = [...(await objects.list(generationPrefix(cluster))), ...(await readSpare(objects, cluster)).copies];
  const laterGenerations = new Set(generationNumbers(records).filter((generation) => generation > after));
  const newestFirst = [...laterGenerations].sort((a, b) => b - a);
  // The error of an unreadable record whose generation may have begun by `atMs`, and so may be the right answer.
  let relevantDamage: AppError | undefined;
  for (const generation of newestFirst) {
    let record: GenerationRecord;
    try {
      record = await readGeneration(objects, cluster, generation);
    } catch (thrown) {
      if (!isDamage(thrown)) throw thrown;
      relevantDamage ??= thrown;
      continue;
    }
    if (record.atMs > atMs) {
      // This generation began too late. So did the later ones, whose damage therefore does not matter.
      relevantDamage = undefined;
      continue;
    }
    if (relevantDamage !== undefined) throw relevantDamage;
    return record;
  }
  if (relevantDamage !== undefined) throw relevantDamage;
  return undefined;
}

function generationNumbers(records: readonly { readonly key: string }[]): number[] {
  return records.map(({ key }) => generationOfKey(key) ?? NO_GENERATION);
}

/** Returns the number of the newest generation that has a record, readable or not, or 0 if there is no record. */
export async function highestRecordedGeneration(objects: ObjectStore, cluster: string): Promise<number> {
  const records = await objects.list(generationPrefix(cluster));
  return Math.max(NO_GENERATION, ...generationNumbers(records));
}

/**
 * Like `highestRecordedGeneration`, but also counts a record that survives only in the spare. That costs two more
 * requests.
 */
export async function recordedOrSpareGeneration(objects: ObjectStore, cluster: string): Promise<number> {
  return Math.max(
    await highestRecordedGeneration(objects, cluster),
    generationInSpare(await readSpare(objects, cluster)),
  );
}

/** Returns the newest generation whose record has a copy in the spare, or 0 if there is none. */
export function generationInSpare({ copies }: Spare): number {
  return Math.max(NO_GENERATION, ...generationNumbers(copies));
}

/** The checkpoint that a generation began with. Undefined if there was none, or if the record cannot be read. */
export async function initialCheckpointOf(
  objects: ObjectStore,
  cluster: string,
  generation: number,
): Promise<string | undefined> {
  try {
    return (await readGeneration(objects, cluster, generation)).manifestId ?? undefined;
  } catch (thrown) {
    if (!isDamage(thrown)) throw thrown;
    return undefined;
  }
}

function conflict({ cluster, generation, by, atMs, reason, manifestId }: GenerationRecord): AppError {
  const at = new Date(atMs).toISOString();
  const from = manifestId ?? "nothing";
  return new AppError(
    "checkpoint-conflict",
    `generation ${generation} of ${cluster} was opened by ${by} at ${at} from ${from} (${reason})`,
    {
      hint: "That restore is continuing. To replace it, run this command again when `patina status` no longer reports it.",
      details: { generation, by, at, manifest: from, reason },
    },
  );
}
