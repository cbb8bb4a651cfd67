/**
 * Compiles better-sqlite3 12 for the Node.js on which tests run the releases before 0.6.0. Those releases find it in
 * `native/`, so they need not compile it one by one.
 */
import { execFileSync } from "node:child_process";
import { cpSync, existsSync, mkdtempSync, readFileSync, renameSync, rmSync, symlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { root, step } from "../build/step.mjs";

const SOURCE = join(root, "node_modules/better-sqlite3-12");
const HINT = "Install python3, make and g++ (Debian: apt-get install python3 make g++).";

/** `nodeDir` has the binary and the headers of that Node.js. */
export async function prepareLegacySqlite(nodeDir) {
  const target = moduleFor(join(nodeDir, "bin/node"));
  if (existsSync(target)) return;
  const env = { JOBS: "max", npm_config_nodedir: withoutSpaces(nodeDir) };
  await step("compile SQLite for earlier releases", ["npm", "run", "--prefix", SOURCE, "build-release"], HINT, { env });
  cpSync(join(SOURCE, "build/Release/better_sqlite3.node"), `${target}.new`);
  renameSync(`${target}.new`, target);
}

/** node-gyp does not quote the directory of the headers. */
function withoutSpaces(dir) {
  if (!/\s/.test(dir)) return dir;
  const home = mkdtempSync(join(tmpdir(), "patina-headers-"));
  process.once("exit", () => rmSync(home, { recursive: true, force: true }));
  symlinkSync(resolve(dir), join(home, "node"));
  return join(home, "node");
}

function moduleFor(node) {
  const { version } = JSON.parse(readFileSync(join(SOURCE, "package.json"), "utf8"));
  const abi = execFileSync(node, ["-p", "process.versions.modules"], { encoding: "utf8" }).trim();
  return join(root, "native", `${process.platform}-${process.arch}-${abi}`, `better_sqlite3-${version}.node`);
}
