/**
 * Implements `patina checkpoint keygen` and `rotate-key`, which manage the key file of a signed or encrypted checkpoint
 * store. The file holds a key ring: the current key first, followed by older keys. These keys unlock the store's own
 * key, which is kept in key records in the store.
 *
 * A rotation takes two runs. The first adds a new key, which the operator distributes to all agents. The second, with
 * `--retire`, deletes the old keys.
 */
import { existsSync, realpathSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { AppError, asAppError, must } from "@patina/base";
import {
  findStoreKey,
  hasCheckpoints,
  isRotated,
  KEY_COPIES,
  keyCopiesIn,
  type KeyRing,
  newKeyRing,
  openKeyRecords,
  readKeyRing,
  retireOldKeys,
  rewrapStoreKey,
  textOfKeyRing,
  withNewKey,
} from "@patina/checkpoint";
import { type Fleet, GLOBAL_CLUSTER, useCaller } from "@patina/operator";
import { type KeyOwner, keyUsers, locateFleetStore, refuseUnusedStore, storesOf, surveyFleet } from "@patina/restore";
import { newBytes, writeSecret } from "@patina/system";
import type { Command } from "commander";
import { fleetInFiles } from "../contexts/fleet-files.js";
import { confirmPlan, destructive, type DestructiveFlags } from "../operations/destructive.js";
import { ReportedEvent } from "../operations/operation.js";
import { note } from "../output.js";
import { type CommonOptions, fleetOf, namedFleet, withCommon } from "./options.js";

interface RotateFlags extends CommonOptions, Omit<DestructiveFlags, "output"> {
  readonly keyFile?: string;
  readonly retire?: boolean;
  readonly force?: boolean;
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

/**
 * Adds a key, or retires the old keys. The key file is written before the store, so that the file can always open the
 * store. If the command is killed between the two writes, the next run completes the rotation instead of creating
 * another key.
 */
async function rotate(given: string | undefined, options: RotateFlags): Promise<void> {
  const { url, keyFile } = await rotationTarget(given, options);
  const objects = openKeyRecords(url);
  const ring = await readKeyRing(keyFile);
  // An earlier rotation is unfinished if the file's current key does not open the store yet.
  const isLastRotationFinished = await isRotated(objects, ring);
  if (options.retire === true && !isLastRotationFinished) throw rotationUnfinishedError(url, keyFile);
  // This throws if none of the file's keys opens the store. Only an empty store has no key.
  const hasStoreKey = (await findStoreKey(objects, ring)) !== undefined;
  const owner = await ownerOf(keyFile, options);
  // Rotating the wrong store would later retire the keys that the fleet's real store needs.
  if (owner !== undefined) await refuseUnusedStore(objects, ring, owner);
  if (!(await hasCheckpoints(objects)))
    note(
      `${url} has no checkpoints. If ${keyFile} is the key of another store, stop: --retire would lock you out of that store.`,
    );
  if (options.retire === true) {
    if (!hasStoreKey) throw rotationUnfinishedError(url, keyFile);
    const fleet = await fleetToCheck(options);
    if (options.force !== true) await assertOldKeysUnused(objects.url, ring, fleet);
    const oldKeyIds = ring.keys.slice(1).map(({ id }) => id);
    if (
      !(await confirmPlan(options, [
        `delete the keys ${oldKeyIds.join(", ") || "(none)"} from ${keyFile} and from ${url}`,
      ]))
    )
      return;
    const event = new ReportedEvent(fleet ?? { regions: {}, global: [] }, GLOBAL_CLUSTER, "rotate-key", objects.url);
    await event.begin("The current key still opens the store. Run the command again to delete the remaining old keys.");
    await event.around(async () => {
      await rewrapStoreKey(objects, ring, newBytes); // A store written by an earlier release has only one key record.
      writeKeyFile(keyFile, { ...ring, keys: [must(ring.keys[0], "a current key")] });
      await retireOldKeys(objects, ring);
    });
    note(`${url} now opens only with key ${ring.keys[0]?.id}.`);
    return;
  }
  const next = isLastRotationFinished ? withNewKey(ring, newBytes) : ring;
  writeKeyFile(keyFile, next);
  await rewrapStoreKey(objects, next, newBytes);
  note(
    `${url} now also opens with key ${next.keys[0]?.id}. Copy ${keyFile} to every agent, for example with \`patina fleet renew\`, and then run rotate-key --retire.`,
  );
}

/** Returns the store and the key file to rotate. Whichever the command line omits is taken from the fleet. */
async function rotationTarget(
  url: string | undefined,
  options: RotateFlags,
): Promise<{ url: string; keyFile: string }> {
  if (url !== undefined && options.keyFile !== undefined) return { url, keyFile: options.keyFile };
  const fleet =
    (await directoryWith(options.keyFile)) ??
    (await fleetOf(options).catch((thrown: unknown) => {
      // A user who gave a URL may have no fleet at all, so ask for the key file instead.
      throw url !== undefined && asAppError(thrown).code === "fleet-unknown" ? noKeyFile() : thrown;
    }));
  const located = await Promise.all(
    [GLOBAL_CLUSTER, ...Object.keys(fleet.regions)].map(async (it) => locateFleetStore(fleet, it)),
  );
  const stores = new Set(located.map(({ store }) => store));
  const globalStore = must(located[0], "the global tier's store");
  if (url === undefined && stores.size > 1)
    throw new AppError("bad-request", `the fleet has several stores: ${[...stores].join(", ")}`, {
      hint: "Run the command once for each store, with its URL.",
    });
  const keyFile = options.keyFile ?? globalStore.keyFile;
  if (keyFile === undefined) throw noKeyFile();
  return { url: url ?? globalStore.store, keyFile };
}

function noKeyFile(): AppError {
  return new AppError("bad-request", "--key-file is missing, and no fleet directory with a key was found", {
    hint: "Pass the store's key file, or the fleet directory with --fleet. If the store has no key yet, `patina fleet move-store URL` can move the fleet to a store with one.",
  });
}

/** Returns the fleet whose directory holds this file as its current checkpoint key, if there is one. */
async function directoryWith(keyFile: string | undefined): Promise<Fleet | undefined> {
  if (keyFile === undefined || !existsSync(keyFile)) return undefined;
  // The file may be a symbolic link, with the fleet directory at either end.
  for (const path of [keyFile, realpathSync(keyFile)]) {
    if (basename(path) !== "checkpoint-key.json" || !existsSync(join(dirname(path), "fleet.json"))) continue;
    const fleet = await fleetInFiles(dirname(path));
    if (fleet.checkpoint_key_file === undefined || realpathSync(fleet.checkpoint_key_file) !== realpathSync(path))
      continue;
    // Later requests to this fleet's agents need its credentials.
    useCaller(fleet, process.env);
    return fleet;
  }
  return undefined;
}

/**
 * Finds the fleet that uses the key file. A failure to find it is ignored, because adding a key works without a fleet.
 * `--retire` reports that failure later.
 */
async function ownerOf(keyFile: string, options: RotateFlags): Promise<KeyOwner | undefined> {
  const directory = await directoryWith(keyFile);
  const fleet = directory ?? (await namedFleet(options).catch(() => undefined));
  return fleet && { fleet, isCertain: directory !== undefined };
}

/**
 * Returns the fleet whose agents must have the new key before the old ones are retired. Returns undefined if the user
 * specified none, or if it cannot be loaded and `--force` is set.
 */
async function fleetToCheck(options: CommonOptions & { force?: boolean }): Promise<Fleet | undefined> {
  return namedFleet(options).catch((thrown: unknown) => {
    const isUnnamed = asAppError(thrown).code === "fleet-unknown" && options.fleet === undefined;
    if (!isUnnamed && options.force !== true) throw thrown;
    return undefined;
  });
}

async function assertOldKeysUnused(url: string, { keys }: KeyRing, fleet: Fleet | undefined): Promise<void> {
  if (fleet === undefined)
    return note("No fleet was specified, so the command did not check whether agents still need an old key.");
  const isFleetStore = storesOf(fleet).includes(url);
  const hostsLackingKey = keyUsers(
    await surveyFleet(fleet),
    keys.map(({ id }) => id),
    isFleetStore,
  );
  if (hostsLackingKey.length === 0) return;
  throw new AppError(
    "not-ready",
    `these hosts may still need an old key, so none was retired:\n  ${hostsLackingKey.join("\n  ")}`,
    {
      hint: "Give them the new key file first; `patina fleet renew` writes join bundles that contain it. --force retires the old keys anyway.",
    },
  );
}

/**
 * Tells the operator if a store has fewer intact key records than it should. This does not fail a verification, because
 * every checkpoint is still readable, and stores written by earlier releases have only one record.
 */
export async function noteKeyCopies(fleet: Fleet, clusters: readonly string[]): Promise<void> {
  const located = await Promise.all(clusters.map(async (it) => locateFleetStore(fleet, it)));
  for (const [url, keyFile] of new Map(located.map((it) => [it.store, it.keyFile]))) {
    if (keyFile === undefined) continue;
    const { intactAtMs, damaged, newest } = await keyCopiesIn(openKeyRecords(url), await readKeyRing(keyFile));
    // `newest` is the highest record number, so 0 means that the store has no key records yet.
    if (newest === 0 || intactAtMs.length === KEY_COPIES) continue;
    const which = damaged.length === 0 ? "" : ` (damaged: ${damaged.join(", ")})`;
    note(
      `${url} has ${intactAtMs.length} of ${KEY_COPIES} intact records of its key${which}. A running agent adds the rest.`,
    );
  }
}

function rotationUnfinishedError(url: string, keyFile: string): AppError {
  return new AppError("sealing-mismatch", `${url} does not open with the current key of ${keyFile} yet`, {
    hint: "Run rotate-key without --retire first.",
  });
}

function writeKeyFile(file: string, ring: KeyRing): void {
  writeSecret(file, textOfKeyRing(ring));
}
