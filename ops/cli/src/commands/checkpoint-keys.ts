/**
 * Implements `patina checkpoint keygen` and `rotate-key`, which manage the key file of a signed or encrypted checkpoint
 * store. The file holds a key ring: the current key, followed by old keys.
 *
 * A separate "store key" protects the checkpoints. The store holds that key, wrapped (encrypted) with the ring's keys.
 * A key of the ring "opens" the store if it can unwrap the store key. A rotation rewraps the store key, in three steps:
 *
 * 1. `rotate-key` adds a new key. The store now opens with both the old and the new key.
 * 2. The operator copies the key file to all agents.
 * 3. `rotate-key --retire` deletes the old keys from the file and from the store.
 *
 * The key file still opens the store if step 1 or step 3 is killed halfway.
 */
import { existsSync } from "node:fs";
import { AppError, must } from "@patina/base";
import {
  loadStoreKey,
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
import { assertRightStoreToRotate } from "@patina/restore";
import { newBytes, writeSecret } from "@patina/system";
import type { Command } from "commander";
import { confirmOrReportDryRun, withDestructiveOptions, type DestructiveFlags } from "../operations/destructive.js";
import { CommandAuditEvent } from "../operations/operation.js";
import { setTargetFleet } from "../operations/target-fleet.js";
import { note } from "../output.js";
import { fleetToCheck, assertOldKeysUnused, ownerOfStore } from "./checkpoint-key-checks.js";
import { rotationTarget, findFleetUsingKeyFile } from "./checkpoint-key-target.js";
import { type CommonOptions, withCommon } from "./options.js";
import { globalOption } from "./region-option.js";

interface RotateFlags extends CommonOptions, Omit<DestructiveFlags, "output"> {
  readonly region?: string;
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
  withDestructiveOptions(withCommon(checkpoint.command("rotate-key")), { onlyWith: "retire" })
    .description("add a new key to a checkpoint store and its key file, or retire the old keys")
    .argument("[url]", "the URL of the checkpoint store (default: the fleet's store)")
    .option("--region <region>", "rotate the key of this region's store")
    .addOption(globalOption())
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

/** Checks that the key file belongs to the store, and then adds a new key or retires the old keys. */
async function rotate(givenUrl: string | undefined, options: RotateFlags): Promise<void> {
  const { store: url, keyFile, credentials } = await rotationTarget(givenUrl, options);
  const objects = openKeyRecords(url, credentials);
  const ring = await readKeyRing(keyFile);
  // An earlier rotation is unfinished if the file's current key does not open the store yet.
  const isLastRotationFinished = await isRotated(objects, ring);
  if (options.retire === true && !isLastRotationFinished) throw rotationUnfinishedError(url, keyFile);
  // `loadStoreKey` returns undefined for an empty store. It throws if the store opens with none of the file's keys.
  const hasStoreKey = (await loadStoreKey(objects, ring)) !== undefined;
  // If a fleet uses this key file, reject a store that the fleet does not use. Rotating such a store would end with
  // deleting the old keys from the file, while the fleet's real store still opens only with those keys.
  const fleetUsingKeyFile = await findFleetUsingKeyFile(keyFile, options);
  if (fleetUsingKeyFile !== undefined) await assertRightStoreToRotate(objects, ring, fleetUsingKeyFile);
  if (!(await hasCheckpoints(objects)))
    note(
      `${url} has no checkpoints. If ${keyFile} is the key of another store, stop: --retire would lock you out of that store.`,
    );

  if (options.retire === true) {
    // `isRotated` is true for an empty store, so the check above has let it through. Such a store needs step 1 too.
    if (!hasStoreKey) throw rotationUnfinishedError(url, keyFile);
    return retireKeys({ url, objects, keyFile, ring }, options);
  }
  // If an earlier run was killed after it wrote the file, complete its rotation instead of creating another key.
  const nextRing = isLastRotationFinished ? withNewKey(ring, newBytes) : ring;
  await installRing({ url, objects, keyFile, ring: nextRing });
}

/** Step 1: saves the ring, and then rewraps the store key. This way, the store never depends on an unsaved key. */
async function installRing({ url, objects, keyFile, ring }: Rotation): Promise<void> {
  writeKeyFile(keyFile, ring);
  await rewrapStoreKey(objects, ring, newBytes);
  note(
    `${url} now also opens with key ${ring.keys[0]?.id}. Copy ${keyFile} to every agent, for example with \`patina fleet renew\`, and then run rotate-key --retire.`,
  );
}

/** Step 3: deletes the old keys from the file and from the store. */
async function retireKeys({ url, objects, keyFile, ring }: Rotation, options: RotateFlags): Promise<void> {
  const fleet = await fleetToCheck(options);
  if (options.force !== true) await assertOldKeysUnused(objects.url, ring, fleet);
  const [currentKey, ...oldKeys] = ring.keys;
  const oldKeyIds = oldKeys.map(({ id }) => id).join(", ") || "(none)";
  setTargetFleet(`the owner of ${url}`); // The store need not belong to the selected fleet.
  if (!(await confirmOrReportDryRun(options, [`delete the keys ${oldKeyIds} from ${keyFile} and from ${url}`]))) return;

  const noAgents = { regions: {}, global: [] };
  const cluster = ownerOfStore(fleet ?? noAgents, url) ?? GLOBAL_CLUSTER;
  const audit = new CommandAuditEvent(fleet ?? noAgents, cluster, "rotate-key", objects.url);
  await audit.begin("The current key still opens the store. Run the command again to delete the remaining old keys.");
  await audit.runAndRecordOutcome(async () => {
    // The store should hold several copies of the wrapped store key, but an earlier release wrote only one copy.
    // Rewrapping adds any missing copies.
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
