/**
 * Reads and writes the generation records in the object store. A generation is the numbered period between two restores
 * of a cluster. A restore commits by creating the next generation's record, after which all members reject data from
 * the old generation.
 *
 * A record is never overwritten. If two operators restore at once, one of them opens the generation, and the other gets
 * an error that describes the winning restore.
 */
import { AppError } from "@patina/base";
import { z } from "zod";
import { damaged, damageError, type Finding, missing } from "./damage.js";
import { generationKey, generationOfKey, generationPrefix } from "./keys.js";
import { checksumOf, jsonOf, readSpare, type Spare, textsOf, withChecksum } from "./spare.js";
import type { ObjectStore } from "../object-store.js";
import { isDamage, isUnreadable } from "../store-failure.js";

const generationSchema = z.object({
  fmt: z.literal(1),
  cluster: z.string(),
  generation: z.number().int().positive(),
  /** The number of the previous generation. */
  parent: z.number().int().nonnegative(),
  reason: z.string(),
  /** The id of the generation's initial checkpoint, or null if the generation starts empty. */
  manifestId: z.string().nullable(),
  /** A timestamp in decimal. All writes in this generation have greater timestamps. */
  floor: z.string().regex(/^\d{1,20}$/),
  atMs: z.number().int().nonnegative(),
  by: z.string(),
  /** The JSON state that the restore command needs to resume after an interruption. Agents do not read it. */
  resume: z.string().optional(),
  /**
   * The ids of checkpoints that were rejected because their host was revoked or its CA replaced. Agents save their rows
   * in a file.
   */
  refused: z.array(z.string()).optional(),
});

export type GenerationRecord = z.infer<typeof generationSchema>;

/** The fields of a new record, as described in `generationSchema`. */
export interface OpenGeneration {
  readonly generation: number;
  readonly parent: number;
  readonly reason: string;
  /** Undefined if the generation starts empty. */
  readonly manifestId?: string | undefined;
  readonly floor: string;
  readonly atMs: number;
  readonly by: string;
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

/** The newest recorded generation, or undefined if the cluster was never restored. */
export async function latestGeneration(objects: ObjectStore, cluster: string): Promise<GenerationRecord | undefined> {
  const newest = await recordedOrSpareGeneration(objects, cluster);
  return newest === 0 ? undefined : readGeneration(objects, cluster, newest);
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
  const generations = new Set(records.map(({ key }) => generationOfKey(key) ?? 0).filter((it) => it > after));
  let current: GenerationRecord | AppError | undefined;
  for (const generation of [...generations].sort((a, b) => b - a)) {
    const record = await readGeneration(objects, cluster, generation).catch((thrown: unknown) => {
      if (isDamage(thrown)) return thrown;
      throw thrown;
    });
    if (record instanceof AppError) current ??= record;
    // If this generation began too late, so did the later ones, and damage to their records is irrelevant.
    else if (record.atMs > atMs) current = undefined;
    else {
      current ??= record;
      break;
    }
  }
  if (current instanceof AppError) throw current;
  return current;
}

/** Returns the number of the newest generation that has a record, readable or not, or 0 if there is no record. */
export async function recordedGeneration(objects: ObjectStore, cluster: string): Promise<number> {
  const records = await objects.list(generationPrefix(cluster));
  return Math.max(0, ...records.map(({ key }) => generationOfKey(key) ?? 0));
}

/**
 * Like `recordedGeneration`, but also counts a record that survives only as a copy (see `spare.ts`). That costs two
 * more requests.
 */
export async function recordedOrSpareGeneration(objects: ObjectStore, cluster: string): Promise<number> {
  return Math.max(await recordedGeneration(objects, cluster), generationInSpare(await readSpare(objects, cluster)));
}

/** Returns the newest generation whose record has a copy in the spare, or 0 if there is none. */
export function generationInSpare({ copies }: Spare): number {
  return Math.max(0, ...copies.map(({ key }) => generationOfKey(key) ?? 0));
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

/** Reads and validates a generation's record. Throws a damage error if it is missing or invalid, and has no copy. */
async function readGeneration(objects: ObjectStore, cluster: string, generation: number): Promise<GenerationRecord> {
  const key = generationKey(cluster, generation);
  const expected = `the record of generation ${generation} of ${cluster}`;
  const text = await textOfRecord(objects, cluster, key);
  if (text === undefined) throw unreadableRecordError(missing(key, expected));
  // A record without a checksum is accepted, because release 0.2.0 wrote none.
  const parsed = generationSchema.safeParse(checksumOf(text) === "wrong" ? undefined : jsonOf(text));
  if (!parsed.success)
    throw unreadableRecordError(damaged(key, expected, `${Buffer.byteLength(text)} bytes that are not a valid record`));
  const { data: record } = parsed;
  if (record.cluster === cluster && record.generation === generation) return record;
  throw unreadableRecordError(damaged(key, expected, `that of generation ${record.generation} of ${record.cluster}`));
}

/**
 * Reads a record, and falls back on its copy if it is missing or damaged. Throws `checkpoint-forged` if the record
 * fails authentication in a signed or encrypted store, and has no copy.
 */
async function textOfRecord(objects: ObjectStore, cluster: string, key: string): Promise<string | undefined> {
  const bytesOrError = await objects.get(key).catch((thrown: unknown) => {
    if (isUnreadable(thrown)) return thrown;
    throw thrown;
  });
  const stored = bytesOrError instanceof Uint8Array ? Buffer.from(bytesOrError).toString("utf8") : undefined;
  if (stored !== undefined && checksumOf(stored) === "right") return stored;
  // `textsOf` returns the valid versions of the record, newest last. If there is none, the damaged text is returned, so
  // that the caller can report the damage.
  const text = textsOf(key, stored, (await readSpare(objects, cluster)).copies).at(-1) ?? stored;
  if (text === undefined && bytesOrError instanceof AppError) throw bytesOrError;
  return text;
}

/** Parses UTF-8 JSON. Returns undefined if the bytes are not valid JSON. */
export function jsonIn(bytes: Uint8Array): unknown {
  return jsonOf(Buffer.from(bytes).toString("utf8"));
}

/**
 * The usual hint, to choose another checkpoint, does not help with a damaged record. Opening the next generation writes
 * a new one.
 */
function unreadableRecordError(finding: Finding): AppError {
  const { code, message, details } = damageError(finding);
  return new AppError(code, message, {
    hint: "Put the object's earlier version back, or open the next generation: `patina region rollback --region REGION --to CHECKPOINT`, or `restore`, with a checkpoint's id.",
    details,
  });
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
