/**
 * Chooses the key with which `patina fleet move-store` signs or encrypts the checkpoints in the new store. The first
 * run may choose any key. If the command is interrupted and run again, it must keep that choice.
 *
 * A key here is a whole key file (`KeyRing`). Rotation gives the file a new version, which `isSameKey` still regards
 * as the same key.
 */
import { AppError } from "@patina/base";
import type { KeyRing } from "@patina/checkpoint";
import { isSameKey, type KeyRequest, obtainKey } from "./fleet-key-request.js";

export interface MoveProgress {
  /** The key of the old store, which the fleet keeps unless another is requested. */
  readonly currentKey: KeyRing | undefined;
  /** Whether an earlier run has filled the new store. */
  readonly isAlreadyCopied: boolean;
}

interface Move extends MoveProgress {
  readonly newStore: string;
  /** The key that an earlier run saved for the new store. */
  readonly savedKey: KeyRing | undefined;
}

/** Returns undefined if the new store is to have no key. */
export async function chooseKeyForMove(request: KeyRequest, move: Move): Promise<KeyRing | undefined> {
  const { newStore, currentKey, savedKey, isAlreadyCopied } = move;
  const defaultKey = savedKey ?? currentKey;
  const isRepeatedRun = savedKey !== undefined || isAlreadyCopied;

  // `--encrypt` and `--sign` generate a key on the first run, and reuse it on a repeated run.
  const requestedKey = await obtainKey(request, isRepeatedRun ? defaultKey : undefined);
  const key = requestedKey ?? defaultKey;
  if (isRepeatedRun && !isSameKey(key, defaultKey)) throw choiceIsFinal(newStore, defaultKey);

  if (request.kind === "file") return key; // The operator has named a key file, so use exactly that version.
  // If the fleet keeps its key, use the current version, which may have been rotated since an earlier run saved it.
  return isSameKey(key, currentKey) ? currentKey : key;
}

function choiceIsFinal(store: string, firstRunKey: KeyRing | undefined): AppError {
  const which = firstRunKey === undefined ? "no" : "another";
  return new AppError("sealing-mismatch", `${store} has ${which} key already`, {
    hint: "Objects are never overwritten, so a different key needs an empty bucket or prefix. To continue with this store, omit the key option.",
  });
}
