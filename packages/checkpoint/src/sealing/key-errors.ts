/**
 * The errors that tell an operator why a key file does not open an object store. A signed or encrypted store keeps its
 * own key in records, each of which is wrapped (encrypted) with one of the keys in the key file (the ring).
 */
import { AppError } from "@patina/base";
import type { ObjectStore } from "../object-store.ts";
import type { KeyRing } from "./key-ring.ts";
import { type ReadRecord, SEALING } from "./stored-key-records.ts";

const RECORD_LOST =
  "An agent that has run since before the loss writes the record again: do not restart it. Otherwise bring back an earlier version of the object. The key file alone does not open the store.";

/**
 * Returns the error that explains why none of the `failed` records could be decrypted. A record names its wrapping key
 * (`by`). Either the key file lacks that key (`unknown-key`), or the key does not work (`undecryptable`), or the record
 * cannot even be parsed.
 */
export function noUsableRecordError(store: ObjectStore, failed: readonly ReadRecord[], ring: KeyRing): AppError {
  const idsOf = (kind: "unknown-key" | "undecryptable"): string[] => [
    ...new Set(failed.flatMap(({ reading }) => (reading.kind === kind ? reading.by : []))),
  ];
  const missingKeyIds = idsOf("unknown-key");
  const failedKeyIds = idsOf("undecryptable");
  const ringKeyIds = ring.keys.map(({ id }) => id);
  const details = { store: store.url, needed: [...missingKeyIds, ...failedKeyIds], held: ringKeyIds };
  if (missingKeyIds.length > 0) {
    const message = `${store.url} opens with key ${missingKeyIds.join(" or ")}; the key file has ${ringKeyIds.join(", ")}`;
    const hint = "Use the key file of this store; after a rotation, the newer one.";
    return new AppError("sealing-key-wrong", message, { hint, details });
  }
  const object = (failed.find(({ reading }) => reading.kind === "undecryptable") ?? failed[0])?.object ?? SEALING;
  if (failedKeyIds.length > 0) {
    const message = `${object} in ${store.url} does not fit key ${failedKeyIds.join(" or ")}: the record or the key file is damaged`;
    return new AppError("sealing-key-wrong", message, {
      hint: `Try a backup of the key file. ${RECORD_LOST}`,
      details,
    });
  }
  const message = `${object} in ${store.url} is not a record of a wrapped key, and the store has no intact one`;
  return new AppError("checkpoint-forged", message, { hint: RECORD_LOST, details: { object, store: store.url } });
}

export function recordLostError(store: ObjectStore): AppError {
  const message = `${store.url} is signed or encrypted, but has no record of its key under ${SEALING}`;
  return new AppError("sealing-record-lost", message, { hint: RECORD_LOST, details: { store: store.url } });
}

export function unsealedStoreError(store: ObjectStore): AppError {
  return sealingMismatchError(
    store,
    "holds checkpoints that are neither signed nor encrypted",
    "Use a new prefix for signed or encrypted checkpoints.",
  );
}

export function sealingMismatchError(store: ObjectStore, what: string, hint: string): AppError {
  return new AppError("sealing-mismatch", `${store.url} ${what}`, { hint, details: { store: store.url } });
}
