/**
 * Wraps an object store so that every write and deletion needs permission, while reads pass straight through. Agents
 * and commands use the wrapper to avoid changing a store that belongs to another fleet.
 */
import type { ObjectStore } from "./object-store.ts";

/** `permit` runs before each write or deletion, and throws to reject it. */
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
