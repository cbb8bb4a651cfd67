/**
 * Reads what the operator's local files say about a fleet, without contacting any agent. The files have two uses:
 *
 * - With `--fleet`, they describe the whole fleet (`fleetInFiles`).
 * - For a fleet that was discovered over the network, they supply only the URL and key of the checkpoint store, which
 *   holds the backups (`findStoreBesideCerts` and `withStoreKeyAndFallback`).
 */
import { existsSync, statSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { type Fleet, isSameStore, readFleet } from "@patina/operator";
import type { StoreLocation } from "@patina/backup";
import { readJsonFile } from "@patina/system";
import { storeInDirectory } from "./directory-store.js";
import { withFallbackStore } from "./fallback-stores.js";

/**
 * Reads a file that lists the agents, or the fleet directory that `patina fleet init` created. Without `path`, reads
 * the local fleet of `npm start`. Throws the same errors as `readFleet`.
 */
export async function fleetInFiles(path: string | undefined): Promise<Fleet> {
  if (path === undefined) return readFleet();
  const file = statSync(path, { throwIfNoEntry: false })?.isDirectory() === true ? join(path, "fleet.json") : path;
  if (!isInFleetDirectory(file)) return readFleet(file);
  // This large package is loaded on demand, because most commands do not need it.
  const { FleetDir } = await import("@patina/provisioning");
  return new FleetDir(dirname(file)).agents();
}

/**
 * Whether `file` is the `fleet.json` of a fleet directory. A plain list of agents can have the same file name, but
 * lacks the key `machines`.
 */
function isInFleetDirectory(file: string): boolean {
  if (basename(file) !== "fleet.json" || !existsSync(file)) return false;
  return "machines" in Object(readJsonFile(file, { code: "config-invalid" }));
}

/**
 * Returns the checkpoint store and key file that are found next to the user's certificates, if any. For example, if the
 * certificates are in `prod/admin/`, then `prod/` may be this fleet's directory, with the store's URL in `fleet.json`
 * and the key in `checkpoint-key.json`.
 */
export async function findStoreBesideCerts(
  certificateDir: string | undefined,
  fleet: Fleet,
): Promise<StoreLocation | undefined> {
  if (certificateDir === undefined) return undefined;
  return storeInDirectory(join(certificateDir, ".."), fleet);
}

/**
 * Adds the checkpoint store's key file to a discovered fleet, because agents do not reveal their key. `onDisk` is the
 * result of `findStoreBesideCerts`.
 */
export function withStoreKeyAndFallback(
  onDisk: StoreLocation | undefined,
  fleet: Fleet,
  keyOverride: string | undefined,
): Fleet {
  const keyFileFor = (store: string | undefined): string | undefined => {
    if (keyOverride !== undefined) return keyOverride;
    return isSameStore(store, onDisk?.store) ? onDisk?.keyFile : undefined;
  };
  const fleetWithKey = { ...fleet, checkpoint_key_file: keyFileFor(fleet.checkpoints) };
  // A cluster that is down cannot report its store, so add the store from `onDisk` as a fallback.
  return withFallbackStore(fleetWithKey, onDisk?.store, keyFileFor);
}
