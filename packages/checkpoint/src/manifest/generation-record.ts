/**
 * Defines the record that starts a generation (the numbered period between two restores of a cluster), and reads one
 * such record from the object store for `generation.ts`.
 *
 * If the record is missing or damaged, the reader falls back on its copy in the spare. The spare is an object into
 * which agents regularly copy the cluster's small records.
 */
import { AppError } from "@patina/base";
import { z } from "zod";
import type { ObjectStore } from "../object-store.ts";
import { isUnreadable } from "../store-failure.ts";
import { damaged, damageError, type Finding, missing } from "./damage.ts";
import { generationKey } from "./keys.ts";
import { checksumStatusOf, timeSchema, tryParseJsonText } from "./record-text.ts";
import { readSpare, validTextsOf } from "./spare.ts";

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
  /** Whether each agent carries over its leases and their rows. */
  keepLeased: z.boolean().optional(),
  /**
   * By node id, the oldest generation from which an agent carries over its leases, where that is not `parent`. Such an
   * agent had yet to apply the previous restore.
   */
  keepLeasedFrom: z.record(z.string(), z.number()).optional(),
  /**
   * How far the restore has copied the tokens, orders and events of `generation`. Agents carry over the rest. `versions`
   * has the ranges that were read, by `shortOrigin`, and `latest` is their latest timestamp. Stored by 0.7.0 and earlier
   * without this field.
   */
  copied: z
    .object({
      generation: z.number().int(),
      versions: z.record(z.string(), z.string().regex(/^[\d,-]*$/)),
      latest: z.string().regex(/^\d{1,20}$/),
    })
    .optional(),
  atMs: timeSchema,
  by: z.string(),
  /** The node ids of the agents that were running. Stored by 0.5.0 and earlier without this field and the next. */
  running: z.array(z.string()).optional(),
  /** Whether those agents restart one after another. */
  inTurns: z.boolean().optional(),
  /** The JSON state that the restore command needs to resume after an interruption. Agents do not read it. */
  resume: z.string().optional(),
  /**
   * The ids of checkpoints that were rejected because their host was revoked or its CA replaced. Agents save their rows
   * in a file.
   */
  refused: z.array(z.string()).optional(),
});

export type GenerationRecord = z.infer<typeof generationSchema>;

/** Shortens an origin to the start of its node id and the end of its database id, because a record must stay small. */
export function shortOrigin(origin: string): string {
  return origin.slice(0, 8) + origin.slice(-8);
}

/** Reads and validates a generation's record. Throws a damage error if it is missing or invalid, and has no copy. */
export async function readGeneration(
  objects: ObjectStore,
  cluster: string,
  generation: number,
): Promise<GenerationRecord> {
  const key = generationKey(cluster, generation);
  const expected = `the record of generation ${generation} of ${cluster}`;
  const text = await textOfRecord(objects, cluster, key);
  if (text === undefined) throw unreadableRecordError(missing(key, expected));
  // Stored by 0.2.0: a record without a checksum.
  const parsed = generationSchema.safeParse(checksumStatusOf(text) === "wrong" ? undefined : tryParseJsonText(text));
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
  if (stored !== undefined && checksumStatusOf(stored) === "right") return stored;
  const { copies } = await readSpare(objects, cluster);
  const newestValidText = validTextsOf(key, stored, copies).at(-1);
  if (newestValidText !== undefined) return newestValidText;
  if (bytesOrError instanceof AppError) throw bytesOrError;
  return stored; // The caller validates this, and reports a missing or damaged record.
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
