/**
 * Resolves a store's URL from the command line. Operators know the URL that they gave to `patina fleet init`, but the
 * checkpoints may be in a store for each cluster below it.
 */
import type { StoreLocation } from "@patina/backup";
import { clusterStoreUrl, enclosingUrl, findClusterStores, openObjectStore } from "@patina/checkpoint";
import { withSavedSecrets } from "./directory-store.ts";

type SecretFlags = Parameters<typeof withSavedSecrets>[1];

/** Returns the clusters that have their own stores below `url`, which are none for any other store. */
export async function clustersStoredBelow(url: string, flags: SecretFlags): Promise<readonly string[]> {
  if (enclosingUrl(url) !== undefined) return [];
  const { credentials } = await withSavedSecrets(url, flags);
  const stores = await findClusterStores(url, (at) => openObjectStore(at, { credentials }));
  return [...(stores?.keys() ?? [])];
}

/** Returns the cluster's store at or below `url`, with the secrets that the fleet directory has for it. */
export async function locateNamedStore(url: string, cluster: string, flags: SecretFlags): Promise<StoreLocation> {
  const isBelow = (await clustersStoredBelow(url, flags)).length > 0;
  return { ...(await withSavedSecrets(isBelow ? clusterStoreUrl(url, cluster) : url, flags)), cluster };
}
