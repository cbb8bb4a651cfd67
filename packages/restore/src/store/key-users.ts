/**
 * Finds the hosts that still depend on an old encryption key of the object store. A key rotation checks this before it
 * retires the old keys, because those hosts would lose access to their checkpoints. The `running` hosts have reported
 * their keys. The `silent` hosts did not respond, so they may have any key.
 */
import type { Survey } from "./survey.ts";

/**
 * Returns a line for each host that has, or may have, only older keys. `ids` are the keys in the key file, with the
 * current key first. A fleet that uses neither the store nor any of the keys is unaffected.
 */
export function describeHostsOnOldKeys(
  { running, silent }: Survey,
  ids: readonly string[],
  isFleetsStore: boolean,
): string[] {
  const [current = ""] = ids;
  if (!isFleetsStore && !running.some(({ keys }) => keys.some((id) => ids.includes(id)))) return [];
  return [
    ...running.flatMap(({ name, keys }) => {
      // A host without any keys does not encrypt its checkpoints, so it does not depend on an old key.
      return keys.length === 0 || keys.includes(current) ? [] : `${name}: has only ${keys.join(", ")}`;
    }),
    ...silent.map(({ name, reason }) => `${name}: ${reason}`),
  ];
}
