/**
 * Chooses the key that signs or encrypts a fleet's checkpoints, for `patina fleet init` and `patina fleet move-store`.
 * A `KeyRing` is the content of a key file.
 *
 * A chosen key is first saved as _prepared_ for its store, so that an interrupted command finds it when it is run
 * again. It becomes the fleet's current key only once the fleet's settings name that store.
 */
import { AppError } from "@patina/base";
import { type KeyRing, openObjectStore } from "@patina/checkpoint";
import type { FleetDir, FleetPlan } from "@patina/provisioning";
import { type Command, Option } from "commander";
import { note } from "../output.js";
import { assertHostsKeepAccess } from "./fleet-key-lockout.js";
import { isSameKey, type KeyRequest, obtainKey } from "./fleet-key-request.js";
import { chooseKeyForMove, type MoveProgress } from "./fleet-move-key.js";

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

function requestOf({ encrypt, sign, checkpointKey }: KeyFlags): KeyRequest {
  if (checkpointKey !== undefined) return { kind: "file", path: checkpointKey };
  if (encrypt === true) return { kind: "generate", mode: "encrypted" };
  if (sign === true) return { kind: "generate", mode: "signed" };
  return { kind: "none" };
}

/** Chooses the key for `fleet init`, if any. Throws `sealing-mismatch` if it would lock hosts out of their store. */
export async function keyForInit(
  { keys }: FleetDir,
  existingFleet: FleetPlan | undefined,
  flags: KeyFlags & { readonly checkpoints?: string },
): Promise<KeyForStore | undefined> {
  const request = requestOf(flags);
  const url = flags.checkpoints ?? existingFleet?.checkpoints;
  const currentKey = keys.present();
  // Reuse a key that an earlier run created, because the operator may already have backed it up.
  const newKey = await obtainKey(request, currentKey ?? keyOfInterruptedRun(keys, url));
  if (newKey === undefined) return undefined;
  if (url === undefined) throw new AppError("bad-request", "a key needs a store", { hint: "Add --checkpoints URL." });
  if (existingFleet !== undefined) assertHostsKeepAccess(existingFleet, { url, currentKey, newKey, request });
  return { store: openObjectStore(url).url, ring: newKey };
}

function keyOfInterruptedRun(keys: FleetDir["keys"], url: string | undefined): KeyRing | undefined {
  return url === undefined ? undefined : keys.prepared(openObjectStore(url).url);
}

/** Completes `fleet init`. Call it once the key from `keyForInit` is prepared, and the settings are written. */
export function makeKeyCurrent(fleet: FleetDir, { store, ring }: KeyForStore, flags: KeyFlags): void {
  const isReused = flags.checkpointKey === undefined && isSameKey(fleet.keys.present(), ring);
  if (isReused) note(`The fleet already has a key for ${ring.mode} checkpoints, so no new key was generated.`);
  fleet.adoptKey(store);
  noteKeyBackup(fleet);
}

/** Chooses the key for `fleet move-store`, and prepares it unless an earlier run has already filled the new store. */
export async function prepareKeyForMove(
  { keys }: FleetDir,
  newStore: string,
  flags: KeyFlags,
  progress: MoveProgress,
): Promise<KeyRing | undefined> {
  const key = await chooseKeyForMove(requestOf(flags), { ...progress, newStore, savedKey: keys.prepared(newStore) });
  if (key !== undefined && !progress.isAlreadyCopied) keys.prepare(newStore, key);
  return key;
}

export function noteKeyBackup({ keys }: FleetDir): void {
  note(`${keys.path} is the only key to the checkpoints: keep a copy away from this workstation and from the store.`);
}
