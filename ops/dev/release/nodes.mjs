/** Fetches other releases of Node, and compiles SQLite's native module for them. Binaries and headers come from the npm registry. */
import { cpSync, existsSync, mkdirSync, readFileSync, renameSync, rmSync } from "node:fs";
import { dirname, join } from "node:path";
import { out, root, run } from "./run.mjs";

/** From the oldest supported release to the newest. */
export const NODES = ["20.19.0", "22", "24", "26"];
const KIND = `${process.platform}-${process.arch}`;
const MODULE = "better_sqlite3.node";

/** Returns the directory of this release, after adding its native module to `native/`. */
export function prepareNode(release) {
  const node = join(out, `node-${release}`);
  if (!existsSync(node)) {
    const archive = run("npm", ["pack", "--silent", `node-${KIND}@${release}`], { cwd: out })
      .split("\n")
      .at(-1);
    mkdirSync(`${node}.new`, { recursive: true });
    run("tar", ["-xzf", archive, "-C", `${node}.new`, "--strip-components=1"], { cwd: out });
    rmSync(join(out, archive));
    renameSync(`${node}.new`, node);
  }
  const abi = run(join(node, "bin/node"), ["-p", "process.versions.modules"]);
  if (abi !== process.versions.modules) cpSync(compile(node), join(root, "native", `${KIND}-${abi}`, MODULE));
  return node;
}

function compile(node) {
  const source = join(root, "node_modules/better-sqlite3");
  const copy = join(node, `sqlite-${JSON.parse(readFileSync(join(source, "package.json"), "utf8")).version}`);
  const built = join(copy, "build/Release", MODULE);
  if (existsSync(built)) return built;
  cpSync(source, copy, { recursive: true, filter: (path) => path !== join(source, "build") });
  // npm brings node-gyp along, and names it to its scripts. The variable wins over any configuration of npm.
  const gyp =
    process.env["npm_config_node_gyp"] ??
    join(dirname(process.env["npm_execpath"]), "../node_modules/node-gyp/bin/node-gyp.js");
  run(process.execPath, [gyp, "rebuild", "--release", "--jobs=max"], { cwd: copy, env: { npm_config_nodedir: node } });
  return built;
}
