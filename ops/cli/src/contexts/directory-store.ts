/**
 * To open a fleet's checkpoint store, the CLI needs its URL and any key. Running agents report the URL, but never the
 * key. This file looks for both in a local directory that `patina fleet init` may have created. The user may manage
 * several fleets, so the directory counts only if it belongs to the fleet that the CLI is using.
 */
import { existsSync } from "node:fs";
import { join } from "node:path";
import type { StoreLocation } from "@patina/backup";
import { AppError } from "@patina/base";
import { type Fleet, isSameStore, placeOfStore } from "@patina/operator";
import { readJsonFile } from "@patina/system";
import { isAnyClusterDown } from "./fallback-stores.ts";
import { openMatchingFleetDir } from "./fleet-dir.ts";

export interface DirectoryStores extends Pick<Fleet, "ownStores"> {
  readonly shared: StoreLocation | undefined;
}

export async function storesInDirectory(dir: string, fleet: Fleet): Promise<DirectoryStores | undefined> {
  // While all clusters are up, the URLs are known, and only secrets are of interest.
  const isWorthReading = existsSync(join(dir, "checkpoint-key.json")) || hasOwnStores(dir) || isAnyClusterDown(fleet);
  const stores = isWorthReading ? await readStores(dir) : undefined;
  return stores !== undefined && (await belongsToFleet(dir, stores, fleet)) ? stores : undefined;
}

/**
 * Completes a URL from the command line. If it leads to a cluster's own store, the result has the saved key, unless
 * `keyFile` names one. It also has the saved credentials, unless the URL selects a profile.
 */
export async function withSavedSecrets(
  store: string,
  { keyFile, fleet }: { readonly keyFile?: string | undefined; readonly fleet?: string | undefined },
): Promise<StoreLocation> {
  const { PATINA_CHECKPOINT_KEY_FILE } = process.env;
  for (const dir of directoriesWithOwnStores(fleet)) {
    const ownStores = Object.values((await readStores(dir))?.ownStores ?? {});
    const own = ownStores.find((it) => placeOfStore(it.store) === placeOfStore(store));
    if (own === undefined) continue;
    // The variable names one key for all commands, which is the shared store's.
    const givenKey = keyFile === PATINA_CHECKPOINT_KEY_FILE ? undefined : keyFile;
    const credentials = new URL(store).searchParams.has("profile") ? undefined : own.credentials;
    return { store, keyFile: givenKey ?? own.keyFile, credentials };
  }
  return { store, keyFile };
}

/**
 * Returns the variables that `fleet init --env` has saved, and the stores whose hosts get the access key in them. They
 * come from the first fleet directory that names one of these stores.
 */
export async function savedVariablesFor(
  stores: readonly string[],
  fleet: string | undefined,
): Promise<{ followers: (string | undefined)[]; variables: Readonly<Record<string, string>> } | undefined> {
  const { FleetDir } = await import("./provisioning.ts");
  for (const dir of directoriesWithOwnStores(fleet).map((path) => new FleetDir(path))) {
    if (dir.isNew) continue;
    const { checkpoints: shared, own_stores: own = {} } = dir.read();
    if (![shared, ...Object.values(own)].some((it) => stores.some((store) => isSameStore(it, store)))) continue;
    const following = Object.entries(own).filter(
      ([cluster, url]) => dir.secretsOf(cluster).savedCredentials(url) === "fleet",
    );
    return { followers: [shared, ...following.map(([, url]) => url)], variables: dir.variables() ?? {} };
  }
  return undefined;
}

/** `fleet` is the value of `--fleet`. */
function directoriesWithOwnStores(fleet: string | undefined): string[] {
  const { PATINA_FLEET, PATINA_FLEET_DIR = "patina-fleet", PATINA_IDENTITY } = process.env;
  const named = (fleet ?? PATINA_FLEET)?.replace(/(^|\/)fleet\.json$/, "$1.");
  const candidates = [named, PATINA_IDENTITY && join(PATINA_IDENTITY, ".."), PATINA_FLEET_DIR];
  return candidates.flatMap((dir) => (dir !== undefined && hasOwnStores(dir) ? [dir] : []));
}

/** The saved credentials are the agents', which may lack a permission that the operator needs, such as deleting. */
export function usesSavedCredentials(): boolean {
  const choice = process.env["PATINA_STORE_CREDENTIALS"] ?? "";
  if (["", "saved", "shell"].includes(choice)) return choice !== "shell";
  throw new AppError("bad-request", "PATINA_STORE_CREDENTIALS must be `saved` or `shell`", {
    hint: "Unset it to use the credentials in the fleet directory.",
  });
}

export async function fleetInDirectory(dir: string): Promise<Fleet> {
  const { FleetDir } = await import("./provisioning.ts");
  return new FleetDir(dir).agents({ withCredentials: usesSavedCredentials() });
}

export function hasOwnStores(dir: string): boolean {
  return existsSync(join(dir, "stores"));
}

async function readStores(dir: string): Promise<DirectoryStores | undefined> {
  const [fleetFile, keyPath] = [join(dir, "fleet.json"), join(dir, "checkpoint-key.json")];
  if (!existsSync(fleetFile)) return undefined;
  const keyFile = existsSync(keyPath) ? keyPath : undefined;
  const { checkpoints } = Object(readJsonFile(fleetFile, { code: "config-invalid" })) as { checkpoints?: unknown };
  if (checkpoints === undefined) return undefined;
  if (typeof checkpoints === "string") return { shared: { store: checkpoints, keyFile } };
  const { checkpoints: store, ownStores } = await fleetInDirectory(dir);
  return { shared: store === undefined ? undefined : { store, keyFile }, ownStores };
}

/** Whether any cluster of a discovered fleet names this store. */
function usesStore(fleet: Fleet, store: string | undefined): boolean {
  return [fleet.checkpoints, ...Object.values(fleet.checkpoints_by_cluster ?? {})].some((it) => isSameStore(it, store));
}

async function belongsToFleet(
  dir: string,
  { shared, ownStores = {} }: DirectoryStores,
  fleet: Fleet,
): Promise<boolean> {
  if ([shared, ...Object.values(ownStores)].some((it) => usesStore(fleet, it?.store))) return true;
  if (!isAnyClusterDown(fleet)) return false;
  // While a cluster is down, `fleet.checkpoints` may be an outdated URL from last time, so compare the agents instead.
  const listsSameAgents = (await openMatchingFleetDir(fleet, dir)) !== undefined;
  return listsSameAgents;
}
