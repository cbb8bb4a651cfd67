/**
 * Finds out how the checkpoints at a fleet's URL are laid out, without any key. Either the clusters share the store at
 * that URL, or each has its own below it. A cluster that used the wrong layout would start empty beside its backup.
 */
import { AppError, asAppError } from "@patina/base";
import { listCheckpoints } from "../manifest/list-checkpoints.ts";
import { foldersIn } from "../manifest/whole-store.ts";
import { hasLeft, readMoveMarker } from "../moving/move-records.ts";
import type { ObjectStore } from "../object-store.ts";
import { claimsOfRecord } from "../sealing/key-record.ts";
import type { KeyRing } from "../sealing/key-ring.ts";
import { listRecords } from "../sealing/stored-key-records.ts";
import { BY_CLUSTER, clusterStoreUrl, enclosingUrl } from "./by-cluster.ts";

/** `out-of-reach` means that the URL has no shared checkpoints, and the credentials may not list the clusters' stores. */
export type Layout =
  | { readonly kind: "empty" | "out-of-reach" }
  | { readonly kind: "shared"; readonly mode: KeyRing["mode"] | undefined }
  | { readonly kind: "by-cluster"; readonly mode: KeyRing["mode"]; readonly clusters: ReadonlyMap<string, Sealing> };

interface Sealing {
  readonly mode: KeyRing["mode"];
  /** The wrapping keys that the newest records name. The list is empty if those records are damaged. */
  readonly keyIds: readonly string[];
}

/** Opens a store without its key. */
type Open = (url: string) => ObjectStore;

/** How many of the newest key records are read, because one may be damaged. */
const RECORDS_READ_MAX = 4;

/** If both layouts have checkpoints, the result is the one with a key for each cluster. Throws the store's errors. */
export async function findLayout(url: string, open: Open): Promise<Layout> {
  const objects = open(url);
  const isShared = await isSharedStore(objects);
  const clusters = await findClusterStores(url, open);
  if (clusters !== undefined && clusters.size > 0) {
    const mode = clusters.values().some((it) => it.mode === "encrypted") ? "encrypted" : "signed";
    return { kind: "by-cluster", mode, clusters };
  }
  if (isShared) return { kind: "shared", mode: (await sealingOf(objects))?.mode };
  return { kind: clusters === undefined ? "out-of-reach" : "empty" };
}

/** Describes each cluster's store below `url`, or undefined if the credentials may not look there. */
export async function findClusterStores(url: string, open: Open): Promise<Map<string, Sealing> | undefined> {
  const folders = await unlessDenied(foldersIn(open(url), `${BY_CLUSTER}/`));
  if (folders === undefined) return undefined;
  const stores = new Map<string, Sealing>();
  for (const cluster of folders) {
    const sealing = await sealingOf(open(clusterStoreUrl(url, cluster)));
    if (sealing !== undefined) stores.set(cluster, sealing);
  }
  return stores;
}

/**
 * Throws `store-differs` if the cluster has no checkpoint in `objects`, while the same fleet URL has checkpoints in the
 * other layout. Credentials that are limited to this one store cannot tell, and pass.
 */
export async function assertNoBackupBeside(objects: ObjectStore, cluster: string, open: Open): Promise<void> {
  if (objects.url.startsWith("memory:") || (await hasCheckpointOf(objects, cluster))) return;
  const enclosing = enclosingUrl(objects.url);
  const other = open(enclosing ?? clusterStoreUrl(objects.url, cluster));
  const isInUse = await unlessDenied(enclosing === undefined ? hasCheckpointOf(other, cluster) : isSharedStore(other));
  if (isInUse !== true) return;
  throw new AppError("store-differs", `${cluster} would start empty in ${objects.url}, but ${other.url} is in use`, {
    hint: "To recover those checkpoints, follow ops/runbooks/lost-everything.md with a new fleet directory, on a computer that can read the store. To start without them, give the fleet an empty prefix with `patina fleet init --checkpoints URL`.",
    details: { store: objects.url },
  });
}

/** The error for credentials whose policy covers the store at `url`, but not the clusters' stores below it. */
export function outOfReachError(url: string): AppError {
  return new AppError(
    "object-store-access-denied",
    `the access policy for ${url} does not cover ${BY_CLUSTER}/, where a new fleet keeps each cluster's checkpoints`,
    { hint: `Replace the policy with the one that \`patina checkpoint policy '${url}'\` prints.` },
  );
}

/** A move's marker counts too, because the checkpoints beside it may have been deleted. */
async function isSharedStore(objects: ObjectStore): Promise<boolean> {
  for (const cluster of await foldersIn(objects, "v1/"))
    if ((await hasCheckpointOf(objects, cluster)) || (await hasLeft(objects, cluster))) return true;
  return (await readMoveMarker(objects)) !== undefined;
}

async function hasCheckpointOf(objects: ObjectStore, cluster: string): Promise<boolean> {
  return (await listCheckpoints(objects, cluster, undefined, 1)).length > 0;
}

/** Returns undefined for a store that has no key. */
async function sealingOf(objects: ObjectStore): Promise<Sealing | undefined> {
  const records = (await listRecords(objects)).slice(0, RECORDS_READ_MAX);
  if (records.length === 0) return undefined;
  const contents = await Promise.all(records.map(async ({ key }) => objects.get(key)));
  const claims = contents.flatMap((bytes) => (bytes && claimsOfRecord(bytes)) ?? []);
  return { mode: claims[0]?.mode ?? "encrypted", keyIds: claims.map(({ by }) => by) };
}

async function unlessDenied<T>(request: Promise<T>): Promise<T | undefined> {
  return request.catch((thrown: unknown) => {
    if (asAppError(thrown).code === "object-store-access-denied") return undefined;
    throw thrown;
  });
}
