/**
 * Chooses the key that signs or encrypts a fleet's checkpoints, for `patina fleet init` and `patina fleet move-store`.
 * A `KeyRing` is the content of a key file.
 *
 * A chosen key is first saved as _prepared_ for its store, so that an interrupted command finds it when it is run
 * again. It becomes the fleet's current key only once the fleet's settings name that store.
 */
import { AppError } from "@patina/base";
import { type KeyRing, newKeyRing, openObjectStore, readKeyRing } from "@patina/checkpoint";
import { isSameStore } from "@patina/operator";
import type { FleetDir, FleetPlan } from "@patina/provisioning";
import { newBytes } from "@patina/system";
import { type Command, Option } from "commander";
import { note } from "../output.js";

export interface KeyFlags {
  readonly encrypt?: boolean;
  readonly sign?: boolean;
  readonly checkpointKey?: string;
}

interface KeyForStore {
  readonly store: string;
  readonly ring: KeyRing;
}

export function withKeyOptions(command: Command): Command {
  return command
    .addOption(
      new Option("--encrypt", "generate a key, and encrypt checkpoints with it").conflicts(["sign", "checkpointKey"]),
    )
    .addOption(
      new Option("--sign", "generate a key, and sign checkpoints without encrypting them").conflicts("checkpointKey"),
    )
    .option("--checkpoint-key <file>", "use an existing key file from `patina checkpoint keygen`");
}

/**
 * Returns the key that the flags select, if any. `existing` is a key from an earlier run, which is reused if it has the
 * requested mode.
 */
async function keyFromFlags(
  { encrypt, sign, checkpointKey }: KeyFlags,
  existing: KeyRing | undefined,
): Promise<KeyRing | undefined> {
  if (checkpointKey !== undefined) return readKeyRing(checkpointKey);
  if (encrypt !== true && sign !== true) return undefined;
  const mode = encrypt === true ? "encrypted" : "signed";
  return existing?.mode === mode ? existing : newKeyRing(mode, newBytes);
}

/** Whether two rings are versions of one key file, or both absent. A rotation does not change the `names` field. */
function isSameKey(a: KeyRing | undefined, b: KeyRing | undefined): boolean {
  return a?.names === b?.names;
}

/**
 * Chooses the key for `fleet init`, if any. `before` has the settings and hosts of an existing fleet. Throws
 * `sealing-mismatch` if the key would lock those hosts out of their store.
 */
export async function keyForInit(
  { keys }: FleetDir,
  before: FleetPlan | undefined,
  flags: KeyFlags & { readonly checkpoints?: string },
): Promise<KeyForStore | undefined> {
  const currentKey = keys.present();
  const url = flags.checkpoints ?? before?.checkpoints;
  // Reuse a key that an interrupted run created, because the operator may already have backed it up.
  const existingKey = currentKey ?? (url === undefined ? undefined : keys.prepared(openObjectStore(url).url));
  const ring = await keyFromFlags(flags, existingKey);
  if (ring === undefined) return undefined;
  if (url === undefined) throw new AppError("bad-request", "a key needs a store", { hint: "Add --checkpoints URL." });

  const isStoreInUse = before !== undefined && before.machines.length > 0 && isSameStore(before.checkpoints, url);
  // If the directory has no key, `--checkpoint-key` is accepted, because hosts may have it in their local settings.
  const mayBeHostsLocalKey = currentKey === undefined && flags.checkpointKey !== undefined;
  const hostsMayHaveKey = mayBeHostsLocalKey || isSameKey(currentKey, ring);
  if (isStoreInUse && !hostsMayHaveKey) throw hostsLockedOut(url, currentKey);
  return { store: openObjectStore(url).url, ring };
}

function hostsLockedOut(url: string, currentKey: KeyRing | undefined): AppError {
  const which = currentKey === undefined ? "no" : "another";
  return new AppError("sealing-mismatch", `the fleet's hosts use ${url} with ${which} key`, {
    hint: "`patina fleet move-store NEW-URL --encrypt` gives a running fleet a new key.",
  });
}

/** Completes `fleet init`. Call it once the key from `keyForInit` is prepared, and the settings are written. */
export function makeKeyCurrent(fleet: FleetDir, { store, ring }: KeyForStore, flags: KeyFlags): void {
  const isReused = flags.checkpointKey === undefined && isSameKey(fleet.keys.present(), ring);
  if (isReused) note(`The fleet already has a key for ${ring.mode} checkpoints, so no new key was generated.`);
  fleet.adoptKey(store);
  noteKeyBackup(fleet);
}

/**
 * Chooses and prepares the key for the store that the fleet is moving to. `isAlreadyCopied` means that an earlier run
 * has filled that store.
 */
export async function prepareKeyForMove(
  { keys }: FleetDir,
  store: string,
  flags: KeyFlags,
  { currentKey, isAlreadyCopied }: { readonly currentKey: KeyRing | undefined; readonly isAlreadyCopied: boolean },
): Promise<KeyRing | undefined> {
  const preparedKey = keys.prepared(store);
  const isFirstRun = preparedKey === undefined && !isAlreadyCopied;
  const chosenKey = isFirstRun
    ? ((await keyFromFlags(flags, undefined)) ?? currentKey)
    : await keyForRepeatedMove(store, flags, preparedKey ?? currentKey);

  // If the fleet keeps its key, use the current file, which may have been rotated since an earlier run copied it.
  const keepsCurrentKey = flags.checkpointKey === undefined && isSameKey(chosenKey, currentKey);
  const ring = keepsCurrentKey ? currentKey : chosenKey;
  if (ring !== undefined && !isAlreadyCopied) keys.prepare(store, ring);
  return ring;
}

/** The first run's choice is final, even if it was to use no key. Throws if the flags now select a different key. */
async function keyForRepeatedMove(
  store: string,
  flags: KeyFlags,
  firstRunKey: KeyRing | undefined,
): Promise<KeyRing | undefined> {
  const ring = (await keyFromFlags(flags, firstRunKey)) ?? firstRunKey;
  if (isSameKey(ring, firstRunKey)) return ring;
  const which = firstRunKey === undefined ? "no" : "another";
  throw new AppError("sealing-mismatch", `${store} has ${which} key already`, {
    hint: "Objects are never overwritten, so a different key needs an empty bucket or prefix. To continue with this store, omit the key option.",
  });
}

export function noteKeyBackup({ keys }: FleetDir): void {
  note(`${keys.path} is the only key to the checkpoints: keep a copy away from this workstation and from the store.`);
}
