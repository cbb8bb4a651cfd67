/**
 * Names the stores that a fleet keeps for its clusters below one URL. For `s3://bucket/patina`, the cluster `iad` has
 * `s3://bucket/patina/by-cluster/iad`, which is a complete store with its own key.
 */

export const BY_CLUSTER = "by-cluster";

const CLUSTER_STORE = new RegExp(`^([^?]*)/${BY_CLUSTER}/([^/?]+)/*(\\?.*)?$`);

export function clusterStoreUrl(url: string, cluster: string): string {
  return url.replace(/\/*(?=\?|$)/, `/${BY_CLUSTER}/${cluster}`);
}

/** Reverses `clusterStoreUrl`, and returns undefined for any other store. */
export function enclosingUrl(store: string): string | undefined {
  const [, place, , parameters = ""] = CLUSTER_STORE.exec(store) ?? [];
  return place === undefined ? undefined : place + parameters;
}

/**
 * Splits a store's path into the `volume`, which the operator creates, mounts and shares, and the folders `below` it,
 * which Patina creates.
 */
export function splitStorePath(path: string): { volume: string; below: string[] } {
  const [, volume, cluster] = CLUSTER_STORE.exec(path) ?? [];
  if (volume === undefined || cluster === undefined) return { volume: path, below: [] };
  return { volume: volume || "/", below: [BY_CLUSTER, cluster] };
}
