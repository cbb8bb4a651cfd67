/** A read of a key finds nothing, and its client takes a default in silence. So the agent's log tells. */

export const KEY_WARNING =
  "a client of Consul has read a key, but Patina has none: such a client must stay with Consul";

/** Keys in further folders get no warning. A longer key is cut. */
const [FOLDERS_MAX, KEY_CHARS_MAX] = [100, 200];

/** Calls `warn` with the first key of each top folder. */
export function keyWarner(warn: (key: string) => void): (key: string) => void {
  const folders = new Set<string>();
  return (whole) => {
    const key = whole.slice(0, KEY_CHARS_MAX);
    const [folder = ""] = key.split("/", 1);
    if (folders.has(folder) || folders.size >= FOLDERS_MAX) return;
    folders.add(folder);
    warn(key);
  };
}
