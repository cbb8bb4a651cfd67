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
import { existsSync, realpathSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import type { StoreLocation } from "@patina/backup";
import { AppError, asAppError, must } from "@patina/base";
import {
  hasCheckpoints,
  isRotated,
  type KeyRing,
  loadStoreKey,
  newKeyRing,
  openKeyRecords,
  readKeyRing,
  retireOldKeys,
  rewrapStoreKey,
  textOfKeyRing,
  withNewKey,
} from "@patina/checkpoint";
import { type Fleet, GLOBAL_CLUSTER, placeOfStore, useCaller, withOnlyClusters } from "@patina/operator";
import {
  assertRightStoreToRotate,
  describeHostsOnOldKeys,
  type KeyOwner,
  locateFleetStore,
  namedStore,
  storesOf,
  surveyFleet,
} from "@patina/restore";
import { newBytes, writeSecret } from "@patina/system";
import type { Command } from "commander";
import { withSavedSecrets } from "../../contexts/directory-store.ts";
import { fleetInFiles } from "../../contexts/fleet-files.ts";
import { confirmOrReportDryRun, withDestructiveOptions, type DestructiveFlags } from "../../operations/destructive.ts";
import { CommandAuditEvent } from "../../operations/operation.ts";
import { setTargetFleet } from "../../operations/target-fleet.ts";
import { type CommonOptions, loadFleet, loadSpecifiedFleet, withCommon } from "../../options/options.ts";
import { globalOption } from "../../options/region-option.ts";
import { note } from "../../output.ts";
import { type ClusterFlags, clustersOf } from "./clusters.ts";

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
    .argument(
      "[url]",
      "the URL of the checkpoint store; check it carefully, because --retire removes the old key from the file even if your real store still needs it (default: the fleet's store)",
    )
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

type TargetFlags = ClusterFlags & { readonly keyFile?: string };

/**
 * The operator may omit the store's URL, the key file or both, which are then taken from the fleet. The key file's
 * location can identify the fleet: `patina-fleet/checkpoint-key.json` belongs to the fleet that
 * `patina-fleet/fleet.json` describes.
 */
async function rotationTarget(
  url: string | undefined,
  options: TargetFlags,
): Promise<StoreLocation & { keyFile: string }> {
  if (url !== undefined && options.region !== undefined)
    throw new AppError("bad-request", "a URL cannot be combined with --region or --global", {
      hint: "Name either the store or the cluster.",
    });
  const given = url === undefined ? undefined : await withSavedSecrets(url, options);
  const location = given?.keyFile === undefined ? await locationInFleet(url, options) : given;
  const keyFile = options.keyFile ?? location.keyFile;
  if (keyFile === undefined) throw noKeyFile();
  return { ...location, keyFile };
}

async function locationInFleet(url: string | undefined, options: TargetFlags): Promise<StoreLocation> {
  const fleet = (await fleetBesideKeyFile(options.keyFile)) ?? (await fleetFromOptions(url, options));
  const clusters =
    options.region === undefined ? [GLOBAL_CLUSTER, ...Object.keys(fleet.regions)] : clustersOf(fleet, options);
  const withStore = clusters.filter((it) => namedStore(fleet, it) !== undefined);
  // If no cluster has a store, `locateFleetStore` reports that.
  const locations = await Promise.all(
    (withStore.length > 0 ? withStore : clusters).map(async (it) => locateFleetStore(fleet, it)),
  );
  const first = must(locations[0], "a cluster's store");
  if (url !== undefined) {
    const { keyFile } = locations.find(({ store }) => placeOfStore(store) === placeOfStore(url)) ?? first;
    return { store: url, keyFile };
  }
  const stores = new Set(locations.map(({ store }) => store));
  if (stores.size === 1) return first;
  throw new AppError("bad-request", `the fleet has several stores: ${[...stores].join(", ")}`, {
    hint: "Run the command once for each store, with --region, --global or its URL.",
  });
}

/**
 * The result is certain if the key file is in a fleet's directory. Otherwise the user's selected fleet is returned as a
 * guess. A failure to load that fleet is ignored, because adding a key works without a fleet.
 */
async function findFleetUsingKeyFile(keyFile: string, options: CommonOptions): Promise<KeyOwner | undefined> {
  const owner = await fleetBesideKeyFile(keyFile);
  if (owner !== undefined) return { fleet: owner, isCertain: true };
  const likelyOwner = await loadSpecifiedFleet(options).catch(() => undefined);
  return likelyOwner && { fleet: likelyOwner, isCertain: false };
}

/** Returns the fleet whose directory holds this file as a current key, at its top or in `stores/CLUSTER/`. */
async function fleetBesideKeyFile(keyFile: string | undefined): Promise<Fleet | undefined> {
  if (keyFile === undefined || !existsSync(keyFile)) return undefined;
  // The file may be a symbolic link, with the fleet directory at either end.
  for (const path of [keyFile, realpathSync(keyFile)]) {
    const dir = [dirname(path), join(path, "../../..")].find((it) => existsSync(join(it, "fleet.json")));
    if (basename(path) !== "checkpoint-key.json" || dir === undefined) continue;
    const fleet = await fleetInFiles(dir);
    const currentKeyFiles = [
      fleet.checkpoint_key_file,
      ...Object.values(fleet.ownStores ?? {}).map((it) => it.keyFile),
    ];
    if (!currentKeyFiles.some((it) => it !== undefined && existsSync(it) && realpathSync(it) === realpathSync(path)))
      continue;
    // Later requests to this fleet's agents need its credentials.
    useCaller(fleet, process.env);
    return fleet;
  }
  return undefined;
}

async function fleetFromOptions(url: string | undefined, options: CommonOptions): Promise<Fleet> {
  try {
    return await loadFleet(options);
  } catch (thrown) {
    // A user who gave a URL may have no fleet at all, so ask for the key file instead.
    if (url !== undefined && asAppError(thrown).code === "fleet-unknown") throw noKeyFile();
    throw thrown;
  }
}

function noKeyFile(): AppError {
  return new AppError("bad-request", "--key-file is missing, and no fleet directory with a key was found", {
    hint: "Pass the store's key file, or the fleet directory with --fleet. If the store has no key yet, `patina fleet move-store URL` can move the fleet to a store with one.",
  });
}

/**
 * Returns the fleet whose agents must have the new key before the old ones are retired. Returns undefined if the user
 * specified none, or if it cannot be loaded and `--force` is set.
 */
async function fleetToCheck(options: CommonOptions & { force?: boolean }): Promise<Fleet | undefined> {
  return loadSpecifiedFleet(options).catch((thrown: unknown) => {
    const isUnnamed = asAppError(thrown).code === "fleet-unknown" && options.fleet === undefined;
    if (!isUnnamed && options.force !== true) throw thrown;
    return undefined;
  });
}

/**
 * Throws if a host lacks the new key, which is the first of `keys`, or cannot be asked which keys it has. Without a
 * fleet, it only prints that nothing was checked.
 */
async function assertOldKeysUnused(url: string, { keys }: KeyRing, fleet: Fleet | undefined): Promise<void> {
  if (fleet === undefined)
    return note("No fleet was specified, so the command did not check whether agents still need an old key.");
  const isFleetStore = storesOf(fleet).includes(url);
  // A cluster's own store has its own key, so neither kind of rotation concerns the other kind's hosts.
  const owner = ownerOfStore(fleet, url);
  const concerned = withOnlyClusters(fleet, (it) =>
    owner === undefined ? fleet.ownStores?.[it] === undefined : it === owner,
  );
  const hostsLackingKey = describeHostsOnOldKeys(
    await surveyFleet(concerned),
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

/** Returns the cluster whose own store this is, if any. */
function ownerOfStore({ ownStores = {} }: Fleet, url: string): string | undefined {
  return Object.entries(ownStores).find(([, { store }]) => placeOfStore(store) === placeOfStore(url))?.[0];
}
