/**
 * Beside its checkpoints, a cluster keeps a few small records in the object store: of its last restore, of its CAs, and
 * of its revoked hosts. Those records are written only once, so a bucket's expiry rule would eventually delete them,
 * and a damaged record cannot be overwritten. Agents therefore regularly copy them all into one new object, called a
 * spare, on which readers fall back.
 */
import { z } from "zod";
import type { ObjectStore, StoredObject } from "../object-store.ts";
import { SPARE_NUMBER_MAX, spareKey, sparePrefix } from "./keys.ts";
import { checksumStatusOf, tryParseJsonText, readRecordText, withChecksum } from "./record-text.ts";

/** A copy of a record. */
export type Copy = { readonly key: string; readonly text: string };

export interface Spare {
  readonly copies: readonly Copy[];
  /** Undefined if there is no spare, or if the copies come from an older spare because the newest is damaged. */
  readonly writtenAtMs: number | undefined;
  /** The number for the next spare. Numbers count down, so that a listing returns the newest spare first. */
  readonly next: number;
}

/** How many of the newest spares a reader tries in order to find an intact one. */
const SPARES_TRIED_MAX = 5;

const spareSchema = z.object({ copies: z.array(z.object({ key: z.string(), text: z.string() })) });

/** Reads the newest intact spare. If there is none, the result has no copies. */
export async function readSpare(objects: ObjectStore, cluster: string): Promise<Spare> {
  const listed = await objects.list(sparePrefix(cluster), { most: SPARES_TRIED_MAX });
  const next = nextSpareNumber(listed);
  for (const [index, { key, modifiedAtMs }] of listed.entries()) {
    const text = await readRecordText(objects, key);
    if (text === undefined || checksumStatusOf(text) !== "right") continue;
    const copies = spareSchema.safeParse(tryParseJsonText(text)).data?.copies;
    const isNewest = index === 0;
    if (copies !== undefined) return { copies, writtenAtMs: isNewest ? modifiedAtMs : undefined, next };
  }
  return { copies: [], writtenAtMs: undefined, next };
}

/** Counts down from the lowest number in use: `spare/9999999998.json` is followed by 9999999997. */
function nextSpareNumber(listed: readonly StoredObject[]): number {
  const numbers = listed.flatMap(({ key }) => /\/(\d{10})\.json$/.exec(key)?.[1] ?? []).map(Number);
  // The number 0 is ignored, because no number could follow it.
  const positiveNumbers = numbers.filter((number) => number > 0);
  return positiveNumbers.length === 0 ? SPARE_NUMBER_MAX : Math.min(...positiveNumbers) - 1;
}

/** Returns the keys of the copied records that start with `prefix`. */
export function copiedKeysUnder(prefix: string, copies: readonly Copy[]): string[] {
  return copies.map(({ key }) => key).filter((key) => key.startsWith(prefix));
}

/** The keys of the spares that no reader looks at any more. */
export async function obsoleteSpares(objects: ObjectStore, cluster: string): Promise<string[]> {
  return (await objects.list(sparePrefix(cluster))).slice(SPARES_TRIED_MAX).map(({ key }) => key);
}

/** If another member has just taken the number, its spare wins, and the next check adds any copies that it lacks. */
export async function writeSpare(objects: ObjectStore, cluster: string, { copies, next }: Spare): Promise<void> {
  await objects.putIfAbsent(spareKey(cluster, next), withChecksum({ fmt: 1, copies: [...copies] }));
}

/**
 * Returns the valid versions of a record, oldest first, from its stored text and its copies. There are two if the
 * record was lost, and another was then written under the same key. Records from 0.2.0 have no checksum, so if such a
 * record differs from its copy, the copy wins.
 */
export function validTextsOf(key: string, stored: string | undefined, copies: readonly Copy[]): string[] {
  const copied = copies.flatMap((copy) => (copy.key === key ? copy.text : []));
  if (stored === undefined || copied.includes(stored)) return copied;
  const checksum = checksumStatusOf(stored);
  if (checksum === "right") return [...copied, stored];
  if (checksum === "none" && copied.length === 0) return [stored];
  return copied;
}
