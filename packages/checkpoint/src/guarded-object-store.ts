/** A store that is read freely, and changed only with permission. */
import type { ObjectStore } from "./object-store.js";

/** `permit` runs before each change, and throws to refuse it. */
export function guardWrites(objects: ObjectStore, permit: () => Promise<void>): ObjectStore {
  return {
    url: objects.url,
    putIfAbsent: async (key, bytes) => permit().then(async () => objects.putIfAbsent(key, bytes)),
    delete: async (key) => permit().then(async () => objects.delete(key)),
    get: async (key) => objects.get(key),
    head: async (key) => objects.head(key),
    list: async (prefix, range) => objects.list(prefix, range),
    now: async () => objects.now(),
    contentName: (sha256) => objects.contentName(sha256),
  };
}
