/**
 * Compiles better-sqlite3 12 for a Node that cannot load the prebuilt modules of version 13. The result lies in `native/`, where
 * it outlasts installs and where packages/sqlite finds it.
 */
import { execFileSync, spawnSync } from "node:child_process";
import { cpSync, existsSync, readFileSync, renameSync } from "node:fs";
import { join } from "node:path";
import { root, step } from "./step.mjs";

const SOURCE = join(root, "node_modules/better-sqlite3-12");
const HINT =
  "Use Node 22.14 or later, which needs no compiler, or install python3, make and g++ (Debian: apt-get install python3 make g++).";
/** Fails on an old Node, which the module would crash, and with an old C library. */
const TRY_PREBUILT = `if (process.versions.napi < 10) process.exit(1); new (require("better-sqlite3"))(":memory:").close();`;

/** `node` is the path of a Node binary. */
export function needsCompiledSqlite(node) {
  return !existsSync(compiledFor(node)) && spawnSync(node, ["-e", TRY_PREBUILT], { cwd: root }).status !== 0;
}

/** `nodeDir` has the headers of a Node other than the running one. */
export async function compileSqlite(node, nodeDir) {
  // The package's install script first tries to download a module for the running Node.
  const script = nodeDir === undefined ? "install" : "build-release";
  const env = { JOBS: "max", ...(nodeDir === undefined ? {} : { npm_config_nodedir: nodeDir }) };
  await step("compile SQLite", ["npm", "run", "--prefix", SOURCE, script], HINT, { env });
  const compiled = compiledFor(node);
  cpSync(join(SOURCE, "build/Release/better_sqlite3.node"), `${compiled}.new`);
  renameSync(`${compiled}.new`, compiled);
}

function compiledFor(node) {
  const abi = execFileSync(node, ["-p", "process.versions.modules"], { encoding: "utf8" }).trim();
  const { version } = JSON.parse(readFileSync(join(SOURCE, "package.json"), "utf8"));
  return join(root, "native", `${process.platform}-${process.arch}-${abi}`, `better_sqlite3-${version}.node`);
}
