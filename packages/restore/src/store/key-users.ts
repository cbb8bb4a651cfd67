/** Decides from a survey whether a store's older keys may be retired. */
import type { Survey } from "./survey.js";

/**
 * Returns a line for each host that has, or may have, only older keys. `ids` are those of the key file, the current one first.
 * `isNamed`: the fleet names this store. A fleet with another store has no say.
 */
export function keyUsers({ running, silent }: Survey, ids: readonly string[], isNamed: boolean): string[] {
  const [current = ""] = ids;
  if (!isNamed && !running.some(({ keys = [] }) => keys.some((id) => ids.includes(id)))) return [];
  return [
    ...running.flatMap(({ name, keys }) => {
      if (keys === undefined) return `${name}: runs an older release, which does not name its keys`;
      return keys.length === 0 || keys.includes(current) ? [] : `${name}: has only ${keys.join(", ")}`;
    }),
    ...silent.map(({ name, reason }) => `${name}: ${reason}`),
  ];
}
