/**
 * Works out which checkpoint store, key file and fleet `patina checkpoint rotate-key` applies to. The operator may omit
 * the store's URL, the key file or both, which are then taken from the fleet. The key file's location can identify the
 * fleet: `patina-fleet/checkpoint-key.json` belongs to the fleet that `patina-fleet/fleet.json` describes.
 */
import { existsSync, realpathSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { AppError, asAppError, must } from "@patina/base";
import { type Fleet, GLOBAL_CLUSTER, useCaller } from "@patina/operator";
import { type KeyOwner, locateFleetStore } from "@patina/restore";
import { fleetInFiles } from "../contexts/fleet-files.js";
import { type CommonOptions, loadFleet, loadSpecifiedFleet } from "./options.js";

export async function rotationTarget(
  url: string | undefined,
  options: CommonOptions & { readonly keyFile?: string },
): Promise<{ url: string; keyFile: string }> {
  if (url !== undefined && options.keyFile !== undefined) return { url, keyFile: options.keyFile };
  const fleet = (await fleetBesideKeyFile(options.keyFile)) ?? (await fleetFromOptions(url, options));
  const clusters = [GLOBAL_CLUSTER, ...Object.keys(fleet.regions)];
  const locations = await Promise.all(clusters.map(async (it) => locateFleetStore(fleet, it)));
  const stores = new Set(locations.map(({ store }) => store));
  const globalStore = must(locations[0], "the global tier's store");
  if (url === undefined && stores.size > 1)
    throw new AppError("bad-request", `the fleet has several stores: ${[...stores].join(", ")}`, {
      hint: "Run the command once for each store, with its URL.",
    });
  const keyFile = options.keyFile ?? globalStore.keyFile;
  if (keyFile === undefined) throw noKeyFile();
  return { url: url ?? globalStore.store, keyFile };
}

/**
 * The result is certain if the key file is in a fleet's directory. Otherwise the user's selected fleet is returned as a
 * guess. A failure to load that fleet is ignored, because adding a key works without a fleet.
 */
export async function findFleetUsingKeyFile(keyFile: string, options: CommonOptions): Promise<KeyOwner | undefined> {
  const owner = await fleetBesideKeyFile(keyFile);
  if (owner !== undefined) return { fleet: owner, isCertain: true };
  const likelyOwner = await loadSpecifiedFleet(options).catch(() => undefined);
  return likelyOwner && { fleet: likelyOwner, isCertain: false };
}

/** Returns the fleet whose directory holds this file as its current checkpoint key, if there is one. */
async function fleetBesideKeyFile(keyFile: string | undefined): Promise<Fleet | undefined> {
  if (keyFile === undefined || !existsSync(keyFile)) return undefined;
  // The file may be a symbolic link, with the fleet directory at either end.
  for (const path of [keyFile, realpathSync(keyFile)]) {
    const isInFleetDir = basename(path) === "checkpoint-key.json" && existsSync(join(dirname(path), "fleet.json"));
    if (!isInFleetDir) continue;
    const fleet = await fleetInFiles(dirname(path));
    const currentKeyFile = fleet.checkpoint_key_file;
    if (currentKeyFile === undefined || realpathSync(currentKeyFile) !== realpathSync(path)) continue;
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
