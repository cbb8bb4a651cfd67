/**
 * Reads what the operator's local files say about a fleet, without contacting any agent. There are two cases:
 *
 * - With `--fleet`, the whole description comes from disk: from a file that lists the agents, or from the fleet
 *   directory that `patina fleet init` created.
 * - A fleet that was discovered over the network lacks the key of its checkpoint store. `storeOfIdentity` looks for the
 *   key beside the user's certificates, and `withStoreOf` adds it to the fleet.
 *
 * A cluster that is down cannot name its store, so discovery uses the store that it saw last time. The fleet may have
 * changed stores since. `fleet.successors` therefore lists further stores to try, for each cluster that is down.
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
 * If the user's certificate directory `identity` is inside this fleet's directory, returns the checkpoint store and key
 * file found there.
 */
export async function storeOfIdentity(identity: string | undefined, fleet: Fleet): Promise<StoreLocation | undefined> {
  if (identity === undefined) return undefined;
  const key = join(identity, "../checkpoint-key.json");
  const fleetFile = join(identity, "../fleet.json");
  const keyFile = existsSync(key) ? key : undefined;
  const isAnyClusterDown = Object.keys(fleet.successors ?? {}).length > 0;
  // The directory is needed only for its key, or to find the store of a cluster that is down.
  const isDirectoryNeeded = keyFile !== undefined || isAnyClusterDown;
  if (!existsSync(fleetFile) || !isDirectoryNeeded) return undefined;
  const { checkpoints: store } = Object(readJsonFile(fleetFile, { code: "config-invalid" })) as {
    checkpoints?: unknown;
  };
  if (typeof store !== "string") return undefined;
  // The directory belongs to this fleet if it names the same store.
  if (isSameStore(store, fleet.checkpoints)) return { store, keyFile };
  if (!isAnyClusterDown) return undefined;
  // While a cluster is down, the discovered store may be outdated. The directory then only has to list the same agents.
  const listsSameAgents = (await directoryOf(fleet, dirname(fleetFile))) !== undefined;
  return listsSameAgents ? { store, keyFile } : undefined;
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
