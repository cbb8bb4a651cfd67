/**
 * A view of a store for one command. Its steps each choose checkpoints, from a list of 30,000 and by a thousand manifests, so the view
 * keeps both. The steps then also agree on what `latest` is.
 */
import { guardWrites } from "../guarded-object-store.js";
import type { ObjectStore, StoredObject } from "../object-store.js";
import { manifestPrefix } from "./keys.js";

/** Further manifests are read each time. */
const KEPT_BYTES_MAX = 64 * 2 ** 20;

/** The view does not list checkpoints that are taken after its first whole list. */
export function listedOnce(objects: ObjectStore, cluster: string): ObjectStore {
  const manifests = manifestPrefix(cluster);
  const kept = new Map<string, Uint8Array>();
  let keptBytes = 0;
  let listed: readonly StoredObject[] | undefined;
  return {
    ...guardWrites(objects, async () => undefined),
    list: async (prefix, range = {}) => {
      const { after = "", most } = range;
      if (prefix !== manifests) return objects.list(prefix, range);
      if (after === "" && most === undefined) listed ??= await objects.list(prefix);
      return listed?.filter(({ key }) => key > after).slice(0, most) ?? objects.list(prefix, range);
    },
    get: async (key) => {
      const bytes = kept.get(key) ?? (await objects.get(key));
      if (bytes !== undefined && key.startsWith(manifests) && !kept.has(key) && keptBytes < KEPT_BYTES_MAX) {
        kept.set(key, bytes);
        keptBytes += bytes.length;
      }
      return bytes;
    },
  };
}
