/** Reads a fleet from files: a list of its agents, or the directory of `patina fleet init`. Neither needs a running agent. */
import { existsSync, statSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { type Fleet, isSameStore, readFleet } from "@patina/operator";
import type { StoreLocation } from "@patina/backup";
import { readJsonFile } from "@patina/system";
import { directoryOf } from "./fleet-dir.js";

/** Without `path`: the fleet of `npm start`. Throws like `readFleet`. */
export async function fleetInFiles(path: string | undefined): Promise<Fleet> {
  if (path === undefined) return readFleet();
  const file = statSync(path, { throwIfNoEntry: false })?.isDirectory() === true ? join(path, "fleet.json") : path;
  const isPlan =
    basename(file) === "fleet.json" &&
    existsSync(file) &&
    "machines" in Object(readJsonFile(file, { code: "config-invalid" }));
  if (!isPlan) return readFleet(file);
  const { FleetDir } = await import("@patina/provisioning"); // Large, and most commands do without it.
  return new FleetDir(dirname(file)).agents();
}

/** The store and its key in the fleet's directory that has these certificates, if that is the directory of this running fleet. */
export async function storeBeside(identity: string | undefined, fleet: Fleet): Promise<StoreLocation | undefined> {
  if (identity === undefined) return undefined;
  const [key, plan] = [join(identity, "../checkpoint-key.json"), join(identity, "../fleet.json")];
  const [keyFile, isAnyDown] = [existsSync(key) ? key : undefined, Object.keys(fleet.successors ?? {}).length > 0];
  if (!existsSync(plan) || (keyFile === undefined && !isAnyDown)) return undefined;
  const { checkpoints: store } = Object(readJsonFile(plan, { code: "config-invalid" })) as { checkpoints?: unknown };
  if (typeof store !== "string") return undefined;
  const isOwn =
    isSameStore(store, fleet.checkpoints) || (isAnyDown && (await directoryOf(fleet, dirname(plan))) !== undefined);
  return isOwn ? { store, keyFile } : undefined;
}

/** Adds to a discovered fleet what its agents do not tell: the key, and the store of its directory. `givenKey` comes first. */
export function withStoreOf(directory: StoreLocation | undefined, fleet: Fleet, givenKey: string | undefined): Fleet {
  const keyOf = (store: string | undefined): string | undefined =>
    givenKey ?? (isSameStore(store, directory?.store) ? directory?.keyFile : undefined);
  const successors = Object.entries(fleet.successors ?? {}).map(([cluster, named]) => {
    const stores = new Set([...named, directory ?? []].flat().map(({ store }) => store));
    return [cluster, [...stores].map((store) => ({ store, keyFile: keyOf(store) }))] as const;
  });
  return { ...fleet, checkpoint_key_file: keyOf(fleet.checkpoints), successors: Object.fromEntries(successors) };
}
