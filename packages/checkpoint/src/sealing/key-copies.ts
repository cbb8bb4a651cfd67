/**
 * Keeps a signed or encrypted object store from losing its key, without which no checkpoint could be read. The store
 * holds that key in numbered records, each encrypted with a key from the operator's key file (the ring).
 *
 * Agents regularly check that two intact, recent records exist for the ring's current key, and otherwise append a new
 * pair. For example, if records 1 and 2 are four days old, or one of them is damaged, an agent writes 3 and 4.
 */
import type { ObjectStore } from "../object-store.ts";
import { type UnwrapResult, wrapKey } from "./key-record.ts";
import type { Entropy, KeyRing } from "./key-ring.ts";
import { addRecords, KEY_COPIES, listRecords, readRecords, recordNumber } from "./stored-key-records.ts";

/** At this age records are renewed, well before a bucket's expiry rule of one week could delete them. */
const RENEWED_AFTER_MS = 4 * 86_400_000;

/** What `ensureRecentKeyCopies` wrote and found. */
export interface KeptKey {
  readonly written: readonly string[];
  readonly damaged: readonly string[];
  /** True if new records were needed because of damage or loss, rather than as a routine renewal. */
  readonly isRepair: boolean;
}

/** The state of the newest records for a ring's current key. */
export interface KeyCopies {
  /** When each intact record was written. The list has at most `KEY_COPIES` entries. */
  readonly intactAtMs: readonly number[];
  /** The names of damaged records that were found before enough intact ones. */
  readonly damaged: readonly string[];
  /** The highest record number, or 0 if there are no records. */
  readonly newest: number;
}

/**
 * Makes sure that enough recent records hold `storeKey`, encrypted with the ring's current key. Call it only if the
 * ring can still decrypt a record. Otherwise an agent with an old key file would make a retired key valid again.
 */
export async function ensureRecentKeyCopies(
  store: ObjectStore,
  ring: KeyRing,
  entropy: Entropy,
  storeKey: Buffer,
): Promise<KeptKey> {
  const { intactAtMs, damaged, newest } = await keyCopiesIn(store, ring);
  const nowMs = await store.now();
  const recentCount = intactAtMs.filter((atMs) => nowMs - atMs < RENEWED_AFTER_MS).length;
  if (recentCount >= KEY_COPIES) return { written: [], damaged, isRepair: false };
  const written = await addRecords(store, newest, KEY_COPIES, () => wrapKey(storeKey, ring, entropy));
  // Records are written in pairs, so a single recent record means that its twin is lost.
  const isCopyMissing = intactAtMs.length < KEY_COPIES || recentCount > 0;
  const neededRepair = damaged.length > 0 || isCopyMissing;
  return { written, damaged, isRepair: neededRepair && written.length > 0 };
}

/** Inspects the key records without changing anything. */
export async function keyCopiesIn(store: ObjectStore, ring: KeyRing): Promise<KeyCopies> {
  const listed = await listRecords(store);
  const intactAtMs: number[] = [];
  const damaged: string[] = [];
  for await (const { object, modifiedAtMs, reading } of readRecords(store, listed, ring)) {
    if (reading.kind === "junk" || reading.kind === "undecryptable") damaged.push(object);
    if (!opensWithCurrentKey(reading, ring)) continue;
    intactAtMs.push(modifiedAtMs);
    if (intactAtMs.length === KEY_COPIES) break;
  }
  return { intactAtMs, damaged, newest: recordNumber(listed[0]?.key) };
}

/** `reading` is the result of trying to decrypt a record. The current key is the first in the ring. */
export function opensWithCurrentKey(reading: UnwrapResult, ring: KeyRing): boolean {
  return reading.kind === "opened" && reading.by === ring.keys[0]?.id;
}
