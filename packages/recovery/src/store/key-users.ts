/** Decides from a survey whether a store's older keys may be retired. */
import type { Survey } from "./survey.js";

export interface KeyUsers {
  /** A line for each host that has, or may have, only older keys. */
  readonly lacking: readonly string[];
  /** Agents of earlier releases, which do not name their keys. */
  readonly unknown: readonly string[];
}

/** `ids` are those of the key file, the current one first. `isNamed`: the fleet names this store. A fleet with another store has no say. */
export function keyUsers({ running, silent }: Survey, ids: readonly string[], isNamed: boolean): KeyUsers {
  const [current = ""] = ids;
  if (!isNamed && !running.some(({ keys = [] }) => keys.some((id) => ids.includes(id))))
    return { lacking: [], unknown: [] };
  return {
    lacking: [
      ...running.flatMap(({ name, keys }) =>
        keys === undefined || keys.length === 0 || keys.includes(current) ? [] : `${name}: has only ${keys.join(", ")}`,
      ),
      ...silent.map(({ name, reason }) => `${name}: ${reason}`),
    ],
    unknown: running.flatMap(({ name, keys }) => (keys === undefined ? name : [])),
  };
}
