/**
 * Wraps an object store with a cache of one cluster's checkpoint listing and manifests, for the duration of one
 * command. Several steps of a command such as a restore select checkpoints, and each would otherwise list 30,000 keys
 * and read a thousand manifests. The cache also makes all steps agree on which checkpoint is `latest`.
 */
import { guardWrites } from "../guarded-object-store.ts";
import type { ObjectStore, StoredObject } from "../object-store.ts";
import { manifestPrefix } from "./keys.ts";

/** The size of the manifest cache. Once it is full, other manifests are read from the store each time. */
const CACHE_BYTES_MAX = 64 * 2 ** 20;

/** Checkpoints that are taken after the first complete listing do not appear in the wrapper's listings. */
export function withManifestCache(objects: ObjectStore, cluster: string): ObjectStore {
  const manifestsPrefix = manifestPrefix(cluster);
  const cached = new Map<string, Uint8Array>();
  let cachedBytes = 0;
  let completeListing: readonly StoredObject[] | undefined;
  return {
    // With a guard that permits everything, this simply forwards the remaining methods.
    ...guardWrites(objects, async () => undefined),
    list: async (prefix, range = {}) => {
      const { after = "", most } = range;
      if (prefix !== manifestsPrefix) return objects.list(prefix, range);
      // Only a request for the complete listing fills the cache. Until then, requests for a range go to the store.
      if (completeListing === undefined) {
        const wantsEverything = after === "" && most === undefined;
        if (!wantsEverything) return objects.list(prefix, range);
        completeListing = await objects.list(prefix);
      }
      return completeListing.filter(({ key }) => key > after).slice(0, most);
    },
    get: async (key) => {
      const bytes = cached.get(key) ?? (await objects.get(key));
      if (bytes === undefined || cached.has(key)) return bytes;
      if (key.startsWith(manifestsPrefix) && cachedBytes < CACHE_BYTES_MAX) {
        cached.set(key, bytes);
        cachedBytes += bytes.length;
      }
      return bytes;
    },
  };
}
