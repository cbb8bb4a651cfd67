/**
 * Implements `patina checkpoint keygen` and `rotate-key`, which manage the key file of a signed or encrypted checkpoint
 * store. The file holds a key ring: the current key first, followed by older keys. The checkpoints themselves are
 * protected by a separate store key, which is kept in the store, wrapped (encrypted) with the ring's keys. A rotation
 * therefore rewraps only the store key. It takes three steps:
 *
 * 1. `rotate-key` adds a new key. The store now opens with both the old and the new key.
 * 2. The operator copies the key file to all agents.
 * 3. `rotate-key --retire` deletes the old keys from the file and from the store.
 *
 * Both runs write the key file so that it can always open the store, even if the command is killed halfway.
 */
import { existsSync } from "node:fs";
import { AppError, must } from "@patina/base";
import {
  findStoreKey,
  hasCheckpoints,
  isRotated,
  type KeyRing,
  newKeyRing,
  openKeyRecords,
  readKeyRing,
  retireOldKeys,
  rewrapStoreKey,
  textOfKeyRing,
  withNewKey,
} from "@patina/checkpoint";
import { GLOBAL_CLUSTER } from "@patina/operator";
import { refuseUnusedStore } from "@patina/restore";
import { newBytes, writeSecret } from "@patina/system";
import type { Command } from "commander";
import { confirmPlan, destructive, type DestructiveFlags } from "../operations/destructive.js";
import { ReportedEvent } from "../operations/operation.js";
import { note } from "../output.js";
import { fleetToCheck, assertOldKeysUnused } from "./checkpoint-key-checks.js";
import { rotationTarget, findKeyOwner } from "./checkpoint-key-target.js";
import { type CommonOptions, withCommon } from "./options.js";

interface RotateFlags extends CommonOptions, Omit<DestructiveFlags, "output"> {
  readonly keyFile?: string;
  readonly retire?: boolean;
  readonly force?: boolean;
}

interface Rotation {
  readonly url: string;
  readonly objects: ReturnType<typeof openKeyRecords>;
  readonly keyFile: string;
  readonly ring: KeyRing;
}

export function addCheckpointKeys(checkpoint: Command): void {
  checkpoint
    .command("keygen")
    .description("create the key file for a new checkpoint store")
    .argument("<file>")
    .option("--encrypt", "create a key that encrypts checkpoints, instead of only signing them")
    .action(keygen);
  destructive(withCommon(checkpoint.command("rotate-key")), { onlyWith: "retire" })
    .description("add a new key to a checkpoint store and its key file, or retire the old keys")
    .argument("[url]", "the URL of the checkpoint store (default: the fleet's store)")
    .option("--key-file <file>", "the store's key file, which receives the new key (default: the fleet's)")
    .option("--retire", "delete the old keys from the key file and the store, instead of adding a new key")
    .option("--force", "with --retire: continue even if agents lack the new key or are unreachable")
    .action(rotate);
}

function keygen(file: string, { encrypt }: { encrypt?: boolean }): void {
  if (existsSync(file)) {
    throw new AppError("bad-request", `${file} exists, and replacing it would lose the checkpoints it decrypts`, {
      hint: "Choose another file name, or run `patina checkpoint rotate-key` to replace the key in this file.",
    });
  }
  writeKeyFile(file, newKeyRing(encrypt === true ? "encrypted" : "signed", newBytes));
  note(`${file} is the only key to these checkpoints: keep a copy outside the store.`);
}

/** Checks that the key file belongs to the store, and then runs step 1 or step 3. */
async function rotate(givenUrl: string | undefined, options: RotateFlags): Promise<void> {
  const { url, keyFile } = await rotationTarget(givenUrl, options);
  const objects = openKeyRecords(url);
  const ring = await readKeyRing(keyFile);
  // An earlier rotation is unfinished if the file's current key does not open the store yet.
  const isLastRotationFinished = await isRotated(objects, ring);
  if (options.retire === true && !isLastRotationFinished) throw rotationUnfinishedError(url, keyFile);
  // This throws if none of the file's keys opens the store. Only an empty store has no key.
  const hasStoreKey = (await findStoreKey(objects, ring)) !== undefined;
  // Rotating the wrong store would later retire the keys that the fleet's real store needs.
  const fleetUsingKeyFile = await findKeyOwner(keyFile, options);
  if (fleetUsingKeyFile !== undefined) await refuseUnusedStore(objects, ring, fleetUsingKeyFile);
  if (!(await hasCheckpoints(objects)))
    note(
      `${url} has no checkpoints. If ${keyFile} is the key of another store, stop: --retire would lock you out of that store.`,
    );

  if (options.retire === true) {
    // An empty store passes `isRotated` above, because it has nothing to rotate. It still needs step 1 first.
    if (!hasStoreKey) throw rotationUnfinishedError(url, keyFile);
    return retireKeys({ url, objects, keyFile, ring }, options);
  }
  // If an earlier run was killed after it wrote the file, complete its rotation instead of creating another key.
  const nextRing = isLastRotationFinished ? withNewKey(ring, newBytes) : ring;
  await installRing({ url, objects, keyFile, ring: nextRing });
}

/** Writes the file before the store, so that the store never depends on a key that was not saved. */
async function installRing({ url, objects, keyFile, ring }: Rotation): Promise<void> {
  writeKeyFile(keyFile, ring);
  await rewrapStoreKey(objects, ring, newBytes);
  note(
    `${url} now also opens with key ${ring.keys[0]?.id}. Copy ${keyFile} to every agent, for example with \`patina fleet renew\`, and then run rotate-key --retire.`,
  );
}

async function retireKeys({ url, objects, keyFile, ring }: Rotation, options: RotateFlags): Promise<void> {
  const fleet = await fleetToCheck(options);
  if (options.force !== true) await assertOldKeysUnused(objects.url, ring, fleet);
  const [currentKey, ...oldKeys] = ring.keys;
  const oldKeyIds = oldKeys.map(({ id }) => id).join(", ") || "(none)";
  if (!(await confirmPlan(options, [`delete the keys ${oldKeyIds} from ${keyFile} and from ${url}`]))) return;

  const noAgents = { regions: {}, global: [] };
  const audit = new ReportedEvent(fleet ?? noAgents, GLOBAL_CLUSTER, "rotate-key", objects.url);
  await audit.begin("The current key still opens the store. Run the command again to delete the remaining old keys.");
  await audit.around(async () => {
    // The wrapped store key is kept in several copies, but an earlier release wrote only one. Add any missing copies.
    await rewrapStoreKey(objects, ring, newBytes);
    writeKeyFile(keyFile, { ...ring, keys: [must(currentKey, "a current key")] });
    await retireOldKeys(objects, ring);
  });
  note(`${url} now opens only with key ${currentKey?.id}.`);
}

function rotationUnfinishedError(url: string, keyFile: string): AppError {
  return new AppError("sealing-mismatch", `${url} does not open with the current key of ${keyFile} yet`, {
    hint: "Run rotate-key without --retire first.",
  });
}

function writeKeyFile(file: string, ring: KeyRing): void {
  writeSecret(file, textOfKeyRing(ring));
}
