/**
 * A spare is one object with copies of a cluster's small records: those of its newest generation, its owners, and its revocation notices.
 * Records are written once, so an expiry rule would take them, and a damaged one cannot be overwritten. A new spare has a new name.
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
  /** Undefined if there is none, or if the copies come from an older one because the newest is damaged. */
  readonly writtenAtMs: number | undefined;
  /** Numbers fall, so that the shortest list finds the newest spare. */
  readonly next: number;
}

/** The newest spares among which an intact one is looked for. */
const SPARES_TRIED_MAX = 5;

const spareSchema = z.object({ copies: z.array(z.object({ key: z.string(), text: z.string() })) });
const objectSchema = z.record(z.string(), z.json());

/** Without an intact spare, there are no copies. */
export async function readSpare(objects: ObjectStore, cluster: string): Promise<Spare> {
  const listed = await objects.list(sparePrefix(cluster), { most: SPARES_TRIED_MAX });
  const numbers = listed.flatMap(({ key }) => /\/(\d{10})\.json$/.exec(key)?.[1] ?? []).map(Number);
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

/** If another member was faster, its spare counts, and the next comparison adds what it lacks. */
export async function writeSpare(objects: ObjectStore, cluster: string, { copies, next }: Spare): Promise<void> {
  await objects.putIfAbsent(spareKey(cluster, next), withChecksum({ fmt: 1, copies: [...copies] }));
}

/**
 * The texts that count for a key, oldest first. There are two if a record was lost, and somebody wrote another under its name. Records
 * of 0.2.0 have no checksum, so a copy is trusted before them.
 */
export function textsOf(key: string, stored: string | undefined, copies: readonly Copy[]): string[] {
  const copied = copies.flatMap((copy) => (copy.key === key ? copy.text : []));
  if (stored === undefined || copied.includes(stored)) return copied;
  const checksum = checksumOf(stored);
  return checksum === "right" || (checksum === "none" && copied.length === 0) ? [...copied, stored] : copied;
}

/** A flipped bit can turn one valid record into another. Earlier releases ignore the further field. */
export function withChecksum(record: Readonly<Record<string, Json | undefined>>): Uint8Array {
  return canonicalBytes({ ...record, sha256: sha256Hex(canonicalJson(record)) });
}

export function checksumOf(text: string): "right" | "wrong" | "none" {
  const record = objectSchema.safeParse(jsonOf(text)).data;
  if (record === undefined) return "wrong";
  const { sha256, ...rest } = record;
  if (sha256 === undefined) return "none";
  try {
    return sha256 === sha256Hex(canonicalJson(rest)) ? "right" : "wrong";
  } catch {
    return "wrong"; // Damage has made a number that no record has.
  }
}

/** Undefined for a missing record, and empty for one that is archived, or that the store's key does not open. */
export async function textAt(objects: ObjectStore, key: string): Promise<string | undefined> {
  try {
    const bytes = await objects.get(key);
    return bytes && Buffer.from(bytes).toString("utf8");
  } catch (thrown) {
    if (isUnreadable(thrown) && thrown.details["object"] === key) return "";
    throw thrown;
  }
}

export function jsonOf(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}
