/**
 * Chooses and saves the key that signs or encrypts a fleet's checkpoints, for `patina fleet init` and `patina fleet
 * move-store`. A chosen key goes through two stages:
 *
 * 1. Prepared: the key is saved for a checkpoint store. If the command is interrupted, the next run finds the key.
 * 2. Current: the fleet uses the key. A key becomes current only once the fleet's settings name the key's store.
 */
import { AppError } from "@patina/base";
import { type KeyRing, newKeyRing, openObjectStore, readKeyRing } from "@patina/checkpoint";
import { isSameStore } from "@patina/operator";
import type { FleetDir, FleetPlan } from "@patina/provisioning";
import { newBytes } from "@patina/system";
import { type Command, Option } from "commander";
import { note } from "../../output.ts";

export interface KeyFlags {
  /** False for `--no-encrypt`, which only `fleet init` has. */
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

export function requestOf({ encrypt, sign, checkpointKey }: KeyFlags): KeyRequest {
  if (checkpointKey !== undefined) return { kind: "file", path: checkpointKey };
  if (encrypt === true) return { kind: "generate", mode: "encrypted" };
  if (sign === true) return { kind: "generate", mode: "signed" };
  return { kind: "none" };
}

/**
 * Returns the key that the flags of `fleet init` request for the shared store at `url`, if any, without saving the key.
 * Throws `sealing-mismatch` if existing hosts would lose access to their store.
 */
export async function keyForInit(
  { keys }: FleetDir,
  existingFleet: FleetPlan | undefined,
  url: string | undefined,
  flags: KeyFlags,
): Promise<KeyForStore | undefined> {
  const request = requestOf(flags);
  const currentKey = keys.readCurrent();
  if (flags.encrypt === false && currentKey !== undefined)
    throw new AppError("sealing-mismatch", `the fleet's checkpoints are ${currentKey.mode} with ${keys.path}`, {
      hint: "Leave out --no-encrypt, because a fleet cannot give up its key.",
    });
  // Prefer an earlier run's key to generating a new key, because the operator may have backed up the earlier key.
  const newKey = await obtainKey(request, currentKey ?? keyOfInterruptedRun(keys, url));
  if (newKey === undefined || url === undefined) return undefined;
  if (existingFleet !== undefined) assertHostsKeepAccess(existingFleet, url, request, currentKey, newKey);
  return { store: openObjectStore(url).url, ring: newKey };
}

function keyOfInterruptedRun(keys: FleetDir["keys"], url: string | undefined): KeyRing | undefined {
  return url === undefined ? undefined : keys.readPreparedFor(openObjectStore(url).url);
}

/** Makes the prepared key of `fleet init` current. The fleet's settings must already name `store`. */
export function makeKeyCurrent(fleet: FleetDir, { store, ring }: KeyForStore, flags: KeyFlags): void {
  const isReused = flags.checkpointKey === undefined && isSameKey(fleet.keys.readCurrent(), ring);
  if (isReused) note(`The fleet already has a key for ${ring.mode} checkpoints, so no new key was generated.`);
  fleet.adoptKey(store);
  remindToBackUpKey(fleet);
}

/**
 * Returns the key for the new store of `fleet move-store`, if any. Also saves the key as prepared, unless an earlier
 * run has already copied the checkpoints to the new store.
 */
export async function prepareKeyForMove(
  fleet: FleetDir,
  newStore: string,
  flags: KeyFlags,
  progress: MoveProgress,
): Promise<KeyRing | undefined> {
  const { keys } = fleet;
  const key = await chooseKeyForMove(requestOf(flags), {
    ...progress,
    newStore,
    savedKey: keys.readPreparedFor(newStore),
  });
  if (key !== undefined) assertUnsharedKey(fleet, key, undefined);
  if (key !== undefined && !progress.isAlreadyCopied) keys.prepare(newStore, key);
  return key;
}

/** Throws if another store of the fleet has this key. `cluster` is undefined if the key is for the shared store. */
export function assertUnsharedKey(fleet: FleetDir, key: KeyRing, cluster: string | undefined): void {
  for (const owner of [undefined, ...Object.keys(fleet.read().own_stores ?? {})]) {
    const { keys } = owner === undefined ? fleet : fleet.secretsOf(owner);
    if (owner === cluster || !isSameKey(key, keys.readCurrent())) continue;
    throw new AppError("sealing-mismatch", `this key already belongs to another store, as ${keys.path}`, {
      hint: "Each store needs its own key. Use --encrypt to generate one.",
    });
  }
}

export function remindToBackUpKey({ keys }: Pick<FleetDir, "keys">): void {
  note(`${keys.path} is the only key to the checkpoints: keep a copy away from this workstation and from the store.`);
}

/**
 * `patina fleet init` can be run again on an existing fleet. This check keeps it from changing the checkpoint key of a
 * store that hosts already use, which would lock them out of that store.
 */
function assertHostsKeepAccess(
  fleet: FleetPlan,
  url: string,
  request: KeyRequest,
  currentKey: KeyRing | undefined,
  newKey: KeyRing,
): void {
  const isStoreInUse = fleet.machines.length > 0 && isSameStore(fleet.checkpoints, url);
  if (!isStoreInUse) return;
  if (isSameKey(currentKey, newKey)) return;
  // If the directory has no key, an existing key file is accepted, because hosts may have it in their local settings.
  if (currentKey === undefined && request.kind === "file") return;

  const which = currentKey === undefined ? "no" : "another";
  throw new AppError("sealing-mismatch", `the fleet's hosts use ${url} with ${which} key`, {
    hint: "`patina fleet move-store NEW-URL --encrypt` gives a running fleet a new key.",
  });
}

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

/**
 * The first run of a move may choose any key. A run after an interruption must keep that choice.
 *
 * Returns undefined if the new store is to have no key.
 */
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

/** The key that the operator asked for on the command line. */
export type KeyRequest =
  | { readonly kind: "none" }
  | { readonly kind: "file"; readonly path: string }
  | { readonly kind: "generate"; readonly mode: "encrypted" | "signed" };

/** Returns the requested key. Instead of generating another, it reuses `existing` if that has the requested mode. */
export async function obtainKey(request: KeyRequest, existing?: KeyRing): Promise<KeyRing | undefined> {
  if (request.kind === "none") return undefined;
  if (request.kind === "file") return readKeyRing(request.path);
  return existing?.mode === request.mode ? existing : newKeyRing(request.mode, newBytes);
}

/**
 * Whether two rings are versions of one key file, or both absent. `names` is a random secret that is generated with the
 * file and survives key rotations, so it identifies the file.
 */
export function isSameKey(a: KeyRing | undefined, b: KeyRing | undefined): boolean {
  return a?.names === b?.names;
}
