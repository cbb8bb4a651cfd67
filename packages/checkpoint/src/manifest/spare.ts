/**
 * A spare is one object with copies of a cluster's small records: the newest generation's record, the owner records and
 * the revocation notices. Those records are written only once, so a bucket's expiry rule would eventually delete them,
 * and a damaged record cannot be overwritten. Agents therefore regularly write a new spare under a new name, and
 * readers fall back on it. This file also has the checksums by which readers recognise a damaged record.
 */
import { z } from "zod";
import type { ObjectStore } from "../object-store.js";
import { isUnreadable } from "../store-failure.js";
import { canonicalBytes, canonicalJson, type Json, sha256Hex } from "./canonical-json.js";
import { SPARE_NUMBER_MAX, spareKey, sparePrefix } from "./keys.js";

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
const objectSchema = z.record(z.string(), z.json());

/** Reads the newest intact spare. If there is none, the result has no copies. */
export async function readSpare(objects: ObjectStore, cluster: string): Promise<Spare> {
  const listed = await objects.list(sparePrefix(cluster), { most: SPARES_TRIED_MAX });
  const numbers = listed.flatMap(({ key }) => /\/(\d{10})\.json$/.exec(key)?.[1] ?? []).map(Number);
  // Count down from the lowest number in use. The number 0 is ignored, because no number could follow it.
  const next = Math.min(SPARE_NUMBER_MAX + 1, ...numbers.filter((number) => number > 0)) - 1;
  for (const [index, { key, modifiedAtMs }] of listed.entries()) {
    const text = (await textAt(objects, key)) ?? "";
    const copies = checksumOf(text) === "right" ? spareSchema.safeParse(jsonOf(text)).data?.copies : undefined;
    if (copies !== undefined) return { copies, writtenAtMs: index === 0 ? modifiedAtMs : undefined, next };
  }
  return { copies: [], writtenAtMs: undefined, next };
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
export function textsOf(key: string, stored: string | undefined, copies: readonly Copy[]): string[] {
  const copied = copies.flatMap((copy) => (copy.key === key ? copy.text : []));
  if (stored === undefined || copied.includes(stored)) return copied;
  const checksum = checksumOf(stored);
  return checksum === "right" || (checksum === "none" && copied.length === 0) ? [...copied, stored] : copied;
}

/**
 * Serialises a record with a checksum, because a flipped bit can turn one valid record into another. Earlier releases
 * ignore the extra field.
 */
export function withChecksum(record: Readonly<Record<string, Json | undefined>>): Uint8Array {
  return canonicalBytes({ ...record, sha256: sha256Hex(canonicalJson(record)) });
}

/** Verifies a record's checksum. `none` means that the record has no checksum. Invalid JSON counts as `wrong`. */
export function checksumOf(text: string): "right" | "wrong" | "none" {
  const record = objectSchema.safeParse(jsonOf(text)).data;
  if (record === undefined) return "wrong";
  const { sha256, ...rest } = record;
  if (sha256 === undefined) return "none";
  try {
    return sha256 === sha256Hex(canonicalJson(rest)) ? "right" : "wrong";
  } catch {
    return "wrong"; // The damage has produced a number that is not a safe integer.
  }
}

/** Reads a record as text. Returns undefined if it is missing, and "" if it is archived or fails authentication. */
export async function textAt(objects: ObjectStore, key: string): Promise<string | undefined> {
  try {
    const bytes = await objects.get(key);
    return bytes && Buffer.from(bytes).toString("utf8");
  } catch (thrown) {
    if (isUnreadable(thrown) && thrown.details["object"] === key) return "";
    throw thrown;
  }
}

/** Parses JSON. Returns undefined if the text is not valid JSON. */
export function jsonOf(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}
