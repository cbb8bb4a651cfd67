/**
 * Reads a cluster's owner records, `owners/000001.json` and so on, for ownership checks and restores. Each record lists
 * the certificate authorities (CAs) of the fleet that may write the cluster's checkpoints. A missing or damaged record
 * is taken from the spare, an object into which agents regularly copy the cluster's small records.
 */
import type { ObjectStore } from "../object-store.ts";
import { type OwnerRecord, ownerRecordSchema, replacementTimes } from "./authority-history.ts";
import { ownerPrefix } from "./keys.ts";
import { tryParseJsonText, readRecordText } from "./record-text.ts";
import { copiedKeysUnder, type Copy, readSpare, type Spare, validTextsOf } from "./spare.ts";

/** The valid owner records, oldest first, and all the CAs that they name. */
export interface Owners {
  readonly records: readonly OwnerRecord[];
  readonly authorities: ReadonlySet<string>;
  /** The number of the next record. */
  readonly next: number;
}

/**
 * Returns all CAs that the cluster has had, and when the old ones were replaced. Pass `spare` if it has already been
 * read.
 */
export async function authoritiesOf(
  objects: ObjectStore,
  cluster: string,
  spare?: Spare,
): Promise<{ known: ReadonlySet<string>; ended: ReadonlyMap<string, number> }> {
  const { copies } = spare ?? (await readSpare(objects, cluster));
  const { authorities, records } = parseOwners(cluster, await readOwnerTexts(objects, cluster), copies);
  return { known: authorities, ended: replacementTimes(records) };
}

/** The text of each record, by its key. */
export async function readOwnerTexts(objects: ObjectStore, cluster: string): Promise<Map<string, string | undefined>> {
  const stored = new Map<string, string | undefined>();
  for (const { key } of await objects.list(ownerPrefix(cluster))) stored.set(key, await readRecordText(objects, key));
  return stored;
}

/**
 * Parses the owner records from their stored texts and their copies. A damaged record without a copy is ignored.
 * Members can then still prove ownership by their writes in the checkpoints.
 */
export function parseOwners(
  cluster: string,
  stored: ReadonlyMap<string, string | undefined>,
  copies: readonly Copy[],
): Owners {
  const copied = copiedKeysUnder(ownerPrefix(cluster), copies);
  const keys = [...new Set([...stored.keys(), ...copied])].sort();
  const records = keys
    .flatMap((key) => validTextsOf(key, stored.get(key), copies))
    .flatMap((text) => ownerRecordSchema.safeParse(tryParseJsonText(text)).data ?? []);
  const lastNumber = Math.max(0, ...keys.map((key) => Number(/(\d+)\.json$/.exec(key)?.[1] ?? 0)));
  return { records, authorities: new Set(records.flatMap((it) => it.authorities)), next: lastNumber + 1 };
}
