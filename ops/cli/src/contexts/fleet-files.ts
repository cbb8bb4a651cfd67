/**
 * Reads what the operator's local files say about a fleet, without contacting any agent. There are two cases:
 *
 * - With `--fleet`, the whole description comes from disk: from a file that lists the agents, or from the fleet
 *   directory that `patina fleet init` created.
 * - A fleet that was discovered over the network lacks the key of its checkpoint store. `storeOfIdentity` looks for the
 *   key beside the user's certificates, and `withStoreOf` adds it to the fleet.
 *
 * The checkpoint store holds the backups, and running agents report its URL. If `iad` is down, the CLI only remembers
 * the URL from last time, say `s3://old`, although the fleet may have moved to `s3://new`. `fleet.successors` therefore
 * has an entry for each cluster that is down, and only for those, which lists further stores to try.
 */
import { existsSync, statSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { type Fleet, isSameStore, readFleet } from "@patina/operator";
import type { StoreLocation } from "@patina/backup";
import { readJsonFile } from "@patina/system";
import { directoryOf } from "./fleet-dir.js";

/** Without `path`, reads the local fleet of `npm start`. Throws the same errors as `readFleet`. */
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
 * If the user's `certificateDir` is inside this fleet's directory, returns the checkpoint store and key
 * file found there.
 */
export async function storeOfIdentity(
  certificateDir: string | undefined,
  fleet: Fleet,
): Promise<StoreLocation | undefined> {
  if (certificateDir === undefined) return undefined;
  const key = join(certificateDir, "../checkpoint-key.json");
  const fleetFile = join(certificateDir, "../fleet.json");
  const keyFile = existsSync(key) ? key : undefined;
  const isAnyClusterDown = Object.keys(fleet.successors ?? {}).length > 0;
  // The directory is needed only for its key, or to find the store of a cluster that is down.
  const isDirectoryNeeded = keyFile !== undefined || isAnyClusterDown;
  if (!existsSync(fleetFile) || !isDirectoryNeeded) return undefined;
  const store = readStoreUrl(fleetFile);
  if (store === undefined) return undefined;

  // The user may manage several fleets. The directory belongs to this one if it names the same store.
  if (isSameStore(store, fleet.checkpoints)) return { store, keyFile };
  if (!isAnyClusterDown) return undefined;
  // While a cluster is down, the remembered store may be outdated, so recognise the directory by its agents instead.
  const listsSameAgents = (await directoryOf(fleet, dirname(fleetFile))) !== undefined;
  return listsSameAgents ? { store, keyFile } : undefined;
}

function readStoreUrl(fleetFile: string): string | undefined {
  const { checkpoints } = Object(readJsonFile(fleetFile, { code: "config-invalid" })) as { checkpoints?: unknown };
  return typeof checkpoints === "string" ? checkpoints : undefined;
}

/**
 * Adds the checkpoint key to a discovered fleet, since agents do not reveal it. `onDisk` is the store and key that
 * `storeOfIdentity` found, and `givenKey` overrides that key. The store is also added to each list of `successors`.
 */
export function withStoreOf(onDisk: StoreLocation | undefined, fleet: Fleet, givenKey: string | undefined): Fleet {
  const keyFileFor = (store: string | undefined): string | undefined =>
    givenKey ?? (isSameStore(store, onDisk?.store) ? onDisk?.keyFile : undefined);
  const successors = Object.entries(fleet.successors ?? {}).map(([cluster, locations]) => {
    const stores = new Set(locations.map(({ store }) => store));
    if (onDisk !== undefined) stores.add(onDisk.store);
    return [cluster, [...stores].map((store) => ({ store, keyFile: keyFileFor(store) }))] as const;
  });
  return { ...fleet, checkpoint_key_file: keyFileFor(fleet.checkpoints), successors: Object.fromEntries(successors) };
}
