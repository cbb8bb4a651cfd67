/**
 * Finds the hosts that still depend on an old encryption key of the object store. A key rotation checks this before it
 * retires the old keys, because those hosts would lose access to their checkpoints. The input is a survey of the
 * fleet's agents (see `survey.ts`).
 */
import type { Survey } from "./survey.js";

/**
 * Returns a line for each host that has, or may have, only older keys. `ids` are the keys in the key file, with the
 * current key first. `isNamed` says whether the fleet is configured with this store. A fleet that uses neither the
 * store nor any of the keys is unaffected.
 */
export function keyUsers({ running, silent }: Survey, ids: readonly string[], isNamed: boolean): string[] {
  const [current = ""] = ids;
  if (!isNamed && !running.some(({ keys = [] }) => keys.some((id) => ids.includes(id)))) return [];
  return [
    ...running.flatMap(({ name, keys }) => {
      if (keys === undefined) return `${name}: runs an older release, which does not name its keys`;
      // A host without any keys does not encrypt its checkpoints, so it does not depend on an old key.
      return keys.length === 0 || keys.includes(current) ? [] : `${name}: has only ${keys.join(", ")}`;
    }),
    ...silent.map(({ name, reason }) => `${name}: ${reason}`),
  ];
}
