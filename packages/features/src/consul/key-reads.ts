/**
 * Warns when a Consul client reads from the key/value store, which Patina does not have. Such a read finds nothing, and
 * the client usually falls back to a default without complaint. The warning in the agent's log lets the operator
 * discover that the client still depends on Consul.
 */

export const KEY_WARNING =
  "a Consul client has read a key, but Patina has no key/value store: clients that need keys must stay with Consul";

/** At most this many top-level folders get a warning. */
const FOLDERS_MAX = 100;
/** Longer keys are truncated. */
const KEY_CHARS_MAX = 200;

/** Returns a function that calls `warn` for the first key that is read in each top-level folder. */
export function keyWarner(warn: (key: string) => void): (key: string) => void {
  const folders = new Set<string>();
  return (fullKey) => {
    const key = fullKey.slice(0, KEY_CHARS_MAX);
    const [folder = ""] = key.split("/", 1);
    if (folders.has(folder) || folders.size >= FOLDERS_MAX) return;
    folders.add(folder);
    warn(key);
  };
}
