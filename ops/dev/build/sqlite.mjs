/**
 * Compiles better-sqlite3 12 for a Node that cannot load the prebuilt modules of version 13. The result lies in `native/`, where
 * it outlasts installs and where packages/sqlite finds it.
 */
import { execFileSync, spawnSync } from "node:child_process";
import { cpSync, existsSync, readFileSync, renameSync } from "node:fs";
import { join } from "node:path";
import { headersBeside } from "./headers.mjs";
import { root, step } from "./step.mjs";

const SOURCE = join(root, "node_modules/better-sqlite3-12");
const HINT =
  "Use Node 22.14 or later, which needs no compiler, or install python3, make and g++ (Debian: apt-get install python3 make g++). " +
  "The compiler also needs Node's headers: in include/node beside Node's bin, in $npm_config_nodedir, or from nodejs.org.";
/** Fails on an old Node, which the module would crash, and with an old C library. */
const TRY_PREBUILT = `if (process.versions.napi < 10) process.exit(1); new (require("better-sqlite3"))(":memory:").close();`;

/** `node` is the path of a Node binary. */
export function needsCompiledSqlite(node) {
  return !existsSync(compiledFor(node)) && spawnSync(node, ["-e", TRY_PREBUILT], { cwd: root }).status !== 0;
}

/** `nodeDir` has the headers of a Node other than the running one. */
export async function compileSqlite(node, nodeDir) {
  const headers = nodeDir ?? process.env["npm_config_nodedir"] ?? headersBeside(node, abiOf(node));
  // The package's install script first tries to download a module for the running Node.
  const script = nodeDir === undefined ? "install" : "build-release";
  const env = { JOBS: "max", ...(headers === undefined ? {} : { npm_config_nodedir: headers }) };
  await step("compile SQLite", ["npm", "run", "--prefix", SOURCE, script], HINT, { env });
  const compiled = compiledFor(node);
  cpSync(join(SOURCE, "build/Release/better_sqlite3.node"), `${compiled}.new`);
  renameSync(`${compiled}.new`, compiled);
}

function abiOf(node) {
  return execFileSync(node, ["-p", "process.versions.modules"], { encoding: "utf8" }).trim();
}

function compiledFor(node) {
  const { version } = JSON.parse(readFileSync(join(SOURCE, "package.json"), "utf8"));
  return join(root, "native", `${process.platform}-${process.arch}-${abiOf(node)}`, `better_sqlite3-${version}.node`);
}
