/** Finds the headers that were installed with a Node. Without them node-gyp asks nodejs.org, which many build hosts cannot reach. */
import { existsSync, readFileSync, realpathSync } from "node:fs";
import { dirname, join } from "node:path";

/** Returns the directory that has `bin/node` and `include/node`, or undefined if it has no headers for the ABI version `abi`. */
export function headersBeside(node, abi) {
  const prefix = dirname(dirname(realpathSync(node)));
  const file = join(prefix, "include/node/node_version.h");
  if (!existsSync(file)) return undefined;
  // Node refuses a module that was compiled with the headers of another release.
  const declared = /^#define NODE_MODULE_VERSION (\d+)/m.exec(readFileSync(file, "utf8"))?.[1];
  return declared === abi ? prefix : undefined;
}
