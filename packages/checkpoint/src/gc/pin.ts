/**
 * A pin protects a checkpoint, and everything that it depends on, from being deleted while it is restored: a restore may take
 * longer than the checkpoint has left.
 *
 * Pins are optional, because a region must also be restorable from a store that cannot be written.
 */
import { AppError } from "@patina/base";
import { canonicalBytes } from "../manifest/canonical-json.js";
import { checkpointOfKey, partsOfId, pinKey, pinPrefix } from "../manifest/keys.js";
import type { ObjectStore } from "../object-store.js";
import { GRACE_MS, PIN_FOR_MS } from "./gc-timing.js";
import { readTrashLists } from "./trash-list.js";

const RENEWALS = 3;
/** Every renewal needs a number: enough for a thousand nodes that restore one checkpoint for three hours. */
const PINS_MAX = 9999;

/** Pins the checkpoint while `work` runs. Throws `checkpoint-unknown` if the checkpoint may already be in deletion. */
export async function whilePinned<T>(
  objects: ObjectStore,
  cluster: string,
  id: string,
  work: () => Promise<T>,
): Promise<T> {
  const pins: string[] = [];
  const renew = async (): Promise<void> => {
    const key = await putPin(objects, cluster, id);
    if (key !== undefined) pins.push(key);
  };
  await renew();
  await refuseSwept(objects, cluster, id);
  const timer = setInterval(() => void renew(), PIN_FOR_MS / RENEWALS);
  try {
    return await work();
  } finally {
    clearInterval(timer);
    for (const key of pins) await unlessRefused(() => objects.delete(key)); // A pin that cannot be deleted expires.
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

/** Returns the pin's key, or undefined if no pin can be written. */
async function putPin(objects: ObjectStore, cluster: string, id: string): Promise<string | undefined> {
  return unlessRefused(async () => {
    const last = (await objects.list(`${pinPrefix(cluster)}${id}/`)).at(-1)?.key;
    const first = last === undefined ? 0 : Number(/(\d+)\.json$/.exec(last)?.[1]) + 1;
    for (let n = first; n < PINS_MAX; n++) {
      const key = pinKey(cluster, id, n);
      if ((await objects.putIfAbsent(key, canonicalBytes({ fmt: 1 }))) === "created") return key;
    }
    return undefined;
  });
}

/** A pin set after a sweep began cannot stop that sweep. */
async function refuseSwept(objects: ObjectStore, cluster: string, id: string): Promise<void> {
  const nowMs = await objects.now();
  const isOld = (atMs: number): boolean => nowMs - atMs >= GRACE_MS - PIN_FOR_MS;
  if (!isOld(partsOfId(id)?.takenAtMs ?? 0)) return; // No list that names it is old enough, and lists are large.
  const isSwept = (await readTrashLists(objects, cluster)).some((it) => it.manifests.has(id) && isOld(it.markedAtMs));
  if (!isSwept) return;
  throw new AppError("checkpoint-unknown", `${id} of ${cluster} is being deleted from ${objects.url}`, {
    hint: "Restore another: `patina checkpoint list`.",
  });
}

async function unlessRefused<T>(write: () => Promise<T>): Promise<T | undefined> {
  try {
    return await write();
  } catch (thrown) {
    if (thrown instanceof AppError) return undefined;
    throw thrown;
  }
}
