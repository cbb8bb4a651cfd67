/**
 * Reads what the operator's local files say about a fleet, without contacting any agent. With `--fleet`, they supply
 * the whole description. For a fleet that was discovered over the network, they supply only the key and the location of
 * its checkpoint store, which holds the backups.
 */
import { existsSync, statSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { type Fleet, isSameStore, readFleet } from "@patina/operator";
import type { StoreLocation } from "@patina/backup";
import { readJsonFile } from "@patina/system";
import { directoryOf } from "./fleet-dir.js";

/**
 * Reads a file that lists the agents, or the fleet directory that `patina fleet init` created. Without `path`, reads
 * the local fleet of `npm start`. Throws the same errors as `readFleet`.
 */
export async function fleetInFiles(path: string | undefined): Promise<Fleet> {
  if (path === undefined) return readFleet();
  const file = statSync(path, { throwIfNoEntry: false })?.isDirectory() === true ? join(path, "fleet.json") : path;
  // Both formats can be named `fleet.json`, but only a fleet directory's file has the key `machines`.
  const isFleetDirectory =
    basename(file) === "fleet.json" &&
    existsSync(file) &&
    "machines" in Object(readJsonFile(file, { code: "config-invalid" }));
  if (!isFleetDirectory) return readFleet(file);
  // This large package is loaded on demand, because most commands do not need it.
  const { FleetDir } = await import("@patina/provisioning");
  return new FleetDir(dirname(file)).agents();
}

/**
 * Looks for the checkpoint store and its key next to the user's certificates. If those are in `prod/admin/`, then
 * `prod/` may be this fleet's directory, with the store's URL in `fleet.json` and its key in `checkpoint-key.json`.
 */
export async function storeOfIdentity(
  certificateDir: string | undefined,
  fleet: Fleet,
): Promise<StoreLocation | undefined> {
  if (certificateDir === undefined) return undefined;
  const key = join(certificateDir, "../checkpoint-key.json");
  const fleetFile = join(certificateDir, "../fleet.json");
  const keyFile = existsSync(key) ? key : undefined;
  const isAnyClusterDown = storesToTryByDownCluster(fleet).length > 0;
  // Running agents report their store themselves, so while all clusters are up, the directory can add only the key.
  const isDirectoryNeeded = keyFile !== undefined || isAnyClusterDown;
  if (!existsSync(fleetFile) || !isDirectoryNeeded) return undefined;
  const store = readStoreUrl(fleetFile);
  if (store === undefined) return undefined;

  // The user may manage several fleets. The directory belongs to this one if it names the same store.
  if (isSameStore(store, fleet.checkpoints)) return { store, keyFile };
  // While a cluster is down, the CLI may remember an outdated store, so listing the same agents is enough.
  if (!isAnyClusterDown) return undefined;
  const listsSameAgents = (await directoryOf(fleet, dirname(fleetFile))) !== undefined;
  return listsSameAgents ? { store, keyFile } : undefined;
}

/**
 * Running agents report their store. If `iad` is down, the CLI only remembers `s3://old` from last time, although the
 * fleet may have moved to `s3://new`. Discovery therefore lists further stores to try for each cluster that is down.
 */
function storesToTryByDownCluster({ successors }: Fleet): [cluster: string, stores: readonly { store: string }[]][] {
  return Object.entries(successors ?? {});
}

function readStoreUrl(fleetFile: string): string | undefined {
  const { checkpoints } = Object(readJsonFile(fleetFile, { code: "config-invalid" })) as { checkpoints?: unknown };
  return typeof checkpoints === "string" ? checkpoints : undefined;
}

/**
 * Adds the checkpoint key to a discovered fleet, since agents do not reveal it. `onDisk` is the store and key that
 * `storeOfIdentity` found, and `givenKey` overrides that key. Clusters that are down will also try that store.
 */
export function withStoreOf(onDisk: StoreLocation | undefined, fleet: Fleet, givenKey: string | undefined): Fleet {
  const keyFileFor = (store: string | undefined): string | undefined =>
    givenKey ?? (isSameStore(store, onDisk?.store) ? onDisk?.keyFile : undefined);
  const successors = storesToTryByDownCluster(fleet).map(([cluster, locations]) => {
    const stores = new Set(locations.map(({ store }) => store));
    if (onDisk !== undefined) stores.add(onDisk.store);
    return [cluster, [...stores].map((store) => ({ store, keyFile: keyFileFor(store) }))] as const;
  });
  return { ...fleet, checkpoint_key_file: keyFileFor(fleet.checkpoints), successors: Object.fromEntries(successors) };
}
