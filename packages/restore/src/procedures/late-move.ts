/**
 * Explains a store move that interrupts a restore at or after its commit. The move copies the restore's record if it finds
 * the record, and the agents then follow it in the new store. The usual error of a moved store would suggest that
 * nothing has changed.
 */
import { AppError } from "@patina/base";
import { generationOfKey, type ObjectStore } from "@patina/checkpoint";

export function explainLateMove(objects: ObjectStore, cluster: string): ObjectStore {
  /** Set once this command has begun to write a generation's record. */
  let progress: string | undefined;
  const explain = (thrown: unknown): never => {
    if (progress === undefined || !(thrown instanceof AppError) || thrown.code !== "object-store-moved") throw thrown;
    throw new AppError(thrown.code, `${progress}, but ${thrown.message}`, {
      hint: "When the move has finished, run this command again with the fleet's current directory. If the generation has started, the command only finishes that restore.",
      details: thrown.details,
      cause: thrown,
    });
  };
  return {
    url: objects.url,
    async putIfAbsent(key, bytes) {
      const generation = generationOfKey(key);
      if (generation === undefined) return objects.putIfAbsent(key, bytes).catch(explain);
      progress = `generation ${generation} of ${cluster} may have started`;
      const outcome = await objects.putIfAbsent(key, bytes).catch(explain);
      // An existing record is another operator's, or this command's own if a response was lost.
      if (outcome === "created") progress = `generation ${generation} of ${cluster} has started`;
      return outcome;
    },
    get: async (key) => objects.get(key).catch(explain),
    head: async (key) => objects.head(key).catch(explain),
    list: async (prefix, range) => objects.list(prefix, range).catch(explain),
    delete: async (key) => objects.delete(key).catch(explain),
    now: async () => objects.now(),
    contentName: (sha256) => objects.contentName(sha256),
  };
}
