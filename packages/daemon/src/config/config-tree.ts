/**
 * Reads and changes a parsed configuration before it is validated. The configuration is a tree of sections, and a
 * path of keys such as `["gossip", "tls", "ca"]` leads to one value.
 */
export type Tree = { [key: string]: unknown };

/** Sections are merged key by key. A list is replaced as a whole. */
export function merged(base: Tree, overrides: Tree): Tree {
  const entries = Object.entries(overrides).map(([key, value]): [string, unknown] => {
    const before = base[key];
    return [key, isTree(before) && isTree(value) ? merged(before, value) : value];
  });
  return { ...base, ...Object.fromEntries(entries) };
}

/** Whether the tree has a value at this path of keys. A path that leads into a list only needs the list to exist. */
export function hasPath(tree: unknown, [key, ...rest]: readonly PropertyKey[]): boolean {
  if (key === undefined || !isTree(tree)) return tree !== undefined;
  return hasPath(tree[String(key)], rest);
}

/**
 * Sets the value at a path of keys, and creates the sections on the way. A plain value on that path is replaced by a
 * section.
 */
export function setAtPath(tree: Tree, keys: readonly string[], value: unknown): void {
  let section = tree;
  for (const key of keys.slice(0, -1)) {
    const existing = section[key];
    if (isTree(existing)) {
      section = existing;
    } else {
      const created: Tree = {};
      section[key] = created;
      section = created;
    }
  }
  const last = keys.at(-1) ?? "";
  section[last] = value;
}

function isTree(value: unknown): value is Tree {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}
