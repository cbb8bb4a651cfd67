/** Fetches other releases of Node. Binaries and headers come from the npm registry. */
import { existsSync, mkdirSync, renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import { prepareSqlite } from "../build/sqlite.mjs";
import { out, run } from "./run.mjs";

/** From the oldest supported release to the newest. */
export const NODES = ["20.19.0", "22", "24", "26"];
const KIND = `${process.platform}-${process.arch}`;

/** Returns the directory of this release, after compiling SQLite for it if that is necessary. */
export async function prepareNode(release) {
  const node = fetchNode(release, KIND);
  await prepareSqlite(join(node, "bin/node"), { nodeDir: node });
  return node;
}

/** Returns the directory. `kind` is a platform with its processor, such as `linux-arm64`. */
export function fetchNode(release, kind) {
  const node = join(out, kind === KIND ? `node-${release}` : `node-${release}-${kind}`);
  if (!existsSync(node)) {
    const archive = run("npm", ["pack", "--silent", `node-${kind}@${release}`], { cwd: out })
      .split("\n")
      .at(-1);
    mkdirSync(`${node}.new`, { recursive: true });
    run("tar", ["-xzf", archive, "-C", `${node}.new`, "--strip-components=1"], { cwd: out });
    rmSync(join(out, archive));
    renameSync(`${node}.new`, node);
  }
  return node;
}
