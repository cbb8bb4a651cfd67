/**
 * Reads what the operator's local files say about a fleet, without contacting any agent. The files have two uses:
 *
 * - With `--fleet`, they describe the whole fleet (`fleetInFiles`).
 * - For a fleet that was discovered over the network, they supply only the URL and key of the checkpoint store
 *   (`findStoreBesideCerts` and `withStoreKeyAndFallback`).
 */
import { existsSync, statSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { type Fleet, isSameStore, readFleet } from "@patina/operator";
import { readJsonFile } from "@patina/system";
import { type DirectoryStores, fleetInDirectory, hasOwnStores, storesInDirectory } from "./directory-store.ts";
import { withFallbackStore } from "./fallback-stores.ts";

/**
 * Reads a file that lists the agents, or the fleet directory that `patina fleet init` created. Without `path`, reads
 * the local fleet of `npm start`. Throws the same errors as `readFleet`.
 */
export async function fleetInFiles(path: string | undefined): Promise<Fleet> {
  if (path === undefined) return readFleet();
  const file = statSync(path, { throwIfNoEntry: false })?.isDirectory() === true ? join(path, "fleet.json") : path;
  return isInFleetDirectory(file) ? fleetInDirectory(dirname(file)) : readFleet(file);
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
 * and the key in `checkpoint-key.json`. Clusters' own stores are also looked for in the default fleet directory.
 */
export async function findStoreBesideCerts(
  certificateDir: string | undefined,
  fleet: Fleet,
): Promise<DirectoryStores | undefined> {
  const found = certificateDir === undefined ? undefined : await storesInDirectory(join(certificateDir, ".."), fleet);
  const defaultDir = process.env["PATINA_FLEET_DIR"] ?? "patina-fleet";
  return found ?? (hasOwnStores(defaultDir) ? storesInDirectory(defaultDir, fleet) : undefined);
}

/**
 * Adds the checkpoint store's key file to a discovered fleet, because agents do not reveal their key. `onDisk` is the
 * result of `findStoreBesideCerts`.
 */
export function withStoreKeyAndFallback(
  onDisk: DirectoryStores | undefined,
  fleet: Fleet,
  keyOverride: string | undefined,
): Fleet {
  const { shared, ownStores } = onDisk ?? {};
  const keyFileFor = (store: string | undefined): string | undefined => {
    if (keyOverride !== undefined) return keyOverride;
    return isSameStore(store, shared?.store) ? shared?.keyFile : undefined;
  };
  // Discovery takes the first agent's store for the fleet's, but that agent's cluster may have a store of its own.
  const isOwn = Object.values(ownStores ?? {}).some(({ store }) => isSameStore(store, fleet.checkpoints));
  const checkpoints = isOwn ? shared?.store : fleet.checkpoints;
  const fleetWithKey = { ...fleet, checkpoints, ownStores, checkpoint_key_file: keyFileFor(checkpoints) };
  // A cluster that is down cannot report its store, so add the store from `onDisk` as a fallback.
  return withFallbackStore(fleetWithKey, shared?.store, keyFileFor);
}
