/** Tells the operator when a command is waiting for the object store, whose requests may take minutes to time out. */
import type { ObjectStore } from "@patina/checkpoint";
import { monotonicMs } from "@patina/system";

const SLOW_AFTER_MS = 3000;
const REPEAT_AFTER_MS = 30_000;

export function announceSlowRequests(objects: ObjectStore, say: (message: string) => void): ObjectStore {
  let saidMs = -Infinity;
  const announce = (): void => {
    if (monotonicMs() - saidMs < REPEAT_AFTER_MS) return;
    saidMs = monotonicMs();
    say(`waiting for the checkpoint store ${objects.url}`);
  };
  const watch = async <T>(request: Promise<T>): Promise<T> => {
    const timer = setInterval(announce, SLOW_AFTER_MS).unref();
    return request.finally(() => clearInterval(timer));
  };
  return {
    url: objects.url,
    putIfAbsent: async (key, bytes) => watch(objects.putIfAbsent(key, bytes)),
    get: async (key) => watch(objects.get(key)),
    head: async (key) => watch(objects.head(key)),
    list: async (prefix, range) => watch(objects.list(prefix, range)),
    delete: async (key) => watch(objects.delete(key)),
    now: async () => watch(objects.now()),
    contentName: (sha256) => objects.contentName(sha256),
  };
}
