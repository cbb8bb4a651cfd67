/**
 * A pin is a small object in the store that keeps pruning from deleting a checkpoint, or anything that it depends on,
 * while the checkpoint is being restored. Without a pin, an old checkpoint could expire in the middle of a long
 * restore.
 *
 * A restore continues if it cannot write its pin, because a region must also be restorable from a read-only store.
 */
import { AppError } from "@patina/base";
import { canonicalBytes } from "../manifest/canonical-json.ts";
import { checkpointOfKey, partsOfId, pinKey, pinPrefix } from "../manifest/keys.ts";
import type { ObjectStore } from "../object-store.ts";
import { GRACE_MS, PIN_FOR_MS } from "./gc-timing.ts";
import { readTrashLists } from "./trash-list.ts";

/** A pin expires after `PIN_FOR_MS`, so a running restore has to keep renewing it. */
const RENEWALS_PER_LIFETIME = 3;
/**
 * Each renewal writes a new numbered pin. This limit is enough for a thousand nodes that restore one checkpoint for
 * three hours.
 */
const PINS_MAX = 9999;

/** Pins the checkpoint while `work` runs. Throws `checkpoint-unknown` if its deletion may already have started. */
export async function whilePinned<T>(
  objects: ObjectStore,
  cluster: string,
  id: string,
  work: () => Promise<T>,
): Promise<T> {
  // These are promises, so that a renewal that is still being written when the work ends is deleted too.
  const pins = [putPin(objects, cluster, id)];
  await pins[0];
  const timer = setInterval(() => pins.push(putPin(objects, cluster, id)), PIN_FOR_MS / RENEWALS_PER_LIFETIME);
  try {
    await assertNotBeingDeleted(objects, cluster, id);
    return await work();
  } finally {
    clearInterval(timer);
    // A pin that cannot be deleted simply expires.
    for (const key of await Promise.all(pins))
      if (key !== undefined) await ignoringStoreErrors(() => objects.delete(key));
  }
}

/** The checkpoints that are being restored, by id, with the reason to keep them. */
export async function readPins(objects: ObjectStore, cluster: string, nowMs: number): Promise<Map<string, string>> {
  const pins = new Map<string, string>();
  for (const { key, modifiedAtMs } of await objects.list(pinPrefix(cluster))) {
    const id = checkpointOfKey(key);
    if (id !== undefined && nowMs - modifiedAtMs <= PIN_FOR_MS) pins.set(id, "it is being restored");
  }
  return pins;
}

/** Returns 7 for `pins/<id>/0007.json`. */
function pinNumberOf(key: string): number {
  return Number(/(\d+)\.json$/.exec(key)?.[1]);
}

/** Returns the pin's key, or undefined if no pin can be written. */
async function putPin(objects: ObjectStore, cluster: string, id: string): Promise<string | undefined> {
  return ignoringStoreErrors(async () => {
    // Objects cannot be overwritten, so continue after the highest pin number, and skip any that others take meanwhile.
    const lastPinKey = (await objects.list(`${pinPrefix(cluster)}${id}/`)).at(-1)?.key;
    const firstFreeNumber = lastPinKey === undefined ? 0 : pinNumberOf(lastPinKey) + 1;
    for (let n = firstFreeNumber; n < PINS_MAX; n++) {
      const key = pinKey(cluster, id, n);
      if ((await objects.putIfAbsent(key, canonicalBytes({ fmt: 1 }))) === "created") return key;
    }
    return undefined;
  });
}

/**
 * Pruning first marks a checkpoint by putting it on a trash list, and may delete (sweep) it `GRACE_MS` later. A pin
 * cannot stop a sweep that has started, so this throws if the checkpoint was marked about that long ago, or earlier.
 */
async function assertNotBeingDeleted(objects: ObjectStore, cluster: string, id: string): Promise<void> {
  const nowMs = await objects.now();
  // One pin lifetime is subtracted as a safety margin.
  const isNearlyPastGrace = (atMs: number): boolean => nowMs - atMs >= GRACE_MS - PIN_FOR_MS;
  // A checkpoint cannot have been marked before it was taken, so for a recent one, skip reading the large trash lists.
  const earliestPossibleMarkMs = partsOfId(id)?.takenAtMs ?? 0;
  if (!isNearlyPastGrace(earliestPossibleMarkMs)) return;
  const isDueForSweep = (await readTrashLists(objects, cluster)).some(
    (it) => it.manifests.has(id) && isNearlyPastGrace(it.markedAtMs),
  );
  if (!isDueForSweep) return;
  throw new AppError("checkpoint-unknown", `${id} of ${cluster} is being deleted from ${objects.url}`, {
    hint: "Restore another: `patina checkpoint list`.",
  });
}

async function ignoringStoreErrors<T>(write: () => Promise<T>): Promise<T | undefined> {
  try {
    return await write();
  } catch (thrown) {
    if (thrown instanceof AppError) return undefined;
    throw thrown;
  }
}
