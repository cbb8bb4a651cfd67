/**
 * Compiles better-sqlite3 12 for a Node that cannot load the prebuilt modules of version 13. The result lies in `native/`, where
 * it outlasts installs and where packages/sqlite finds it. The file's name records its level of optimisation, quick or full.
 *
 * Leaving out SQLite's unused modules would shorten the compile, but stored schemas may call their functions.
 *
 * On hosts with a glibc older than 2.34, avoid Node.js 24.19: better-sqlite3 12 is reported to abort when it is built
 * for that version (nodejs/node#65446).
 */
import { execFileSync, spawnSync } from "node:child_process";
import { cpSync, existsSync, mkdtempSync, readFileSync, renameSync, rmSync, symlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { headersBeside } from "./headers.mjs";
import { root, step } from "./step.mjs";

const SOURCE = join(root, "node_modules/better-sqlite3-12");
const HINT =
  "Use Node 22.14 or later, which needs no compiler, or install python3, make and g++ (Debian: apt-get install python3 make g++). " +
  "The compiler also needs Node's headers: in include/node beside Node's bin, in $npm_config_nodedir, or from nodejs.org.";
/** Fails on an old Node, which the module would crash, and with an old C library. */
const TRY_PREBUILT = `if (process.versions.napi < 10) process.exit(1); new (require("better-sqlite3"))(":memory:").close();`;

/**
 * Halves the time of the compile. These flags follow the package's own -O3, and the last level counts. Omitting SQLite's
 * unused modules would save more time, but stored schemas may call their functions.
 */
const QUICK_FLAGS = Object.fromEntries(["CFLAGS", "CXXFLAGS"].map((name) => [name, `${process.env[name] ?? ""} -O1`]));

/**
 * Returns the level to compile, or undefined if one of the `present` levels will do.
 *
 * `npx patina` in a clone runs the same script as `npm pack`, but must not wait for a second compile.
 */
export function levelToCompile(present, { isQuick = false, npmCommand = "" }) {
  if (present.includes("full")) return undefined;
  if (present.includes("quick") && (isQuick || npmCommand === "exec")) return undefined;
  return isQuick ? "quick" : "full";
}

/**
 * Compiles SQLite if the Node binary at `node` needs that. `nodeDir` has the headers of a Node other than the running one.
 *
 * @param {string} node
 * @param {{ isQuick?: boolean, nodeDir?: string }} options
 */
export async function prepareSqlite(node, { isQuick, nodeDir }) {
  const paths = modulesFor(node);
  const present = Object.keys(paths).filter((level) => existsSync(paths[level]));
  const level = levelToCompile(present, { isQuick, npmCommand: process.env["npm_command"] });
  if (level === undefined || spawnSync(node, ["-e", TRY_PREBUILT], { cwd: root }).status === 0) return;
  await compile(node, level, nodeDir);
  cpSync(join(SOURCE, "build/Release/better_sqlite3.node"), `${paths[level]}.new`);
  renameSync(`${paths[level]}.new`, paths[level]);
  if (level === "full") rmSync(paths.quick, { force: true });
}

async function compile(node, level, nodeDir) {
  const headers = nodeDir ?? process.env["npm_config_nodedir"] ?? headersBeside(node, abiOf(node));
  // The package's install script first tries to download a module for the running Node.
  const script = nodeDir === undefined ? "install" : "build-release";
  const flags = level === "quick" ? QUICK_FLAGS : {};
  const env = {
    JOBS: "max",
    ...flags,
    ...(headers === undefined ? {} : { npm_config_nodedir: withoutSpaces(headers) }),
  };
  await step(`compile SQLite (${level} build)`, ["npm", "run", "--prefix", SOURCE, script], HINT, { env });
}

/** node-gyp does not quote the directory of the headers. */
function withoutSpaces(dir) {
  if (!/\s/.test(dir)) return dir;
  const home = mkdtempSync(join(tmpdir(), "patina-headers-"));
  process.once("exit", () => rmSync(home, { recursive: true, force: true }));
  symlinkSync(resolve(dir), join(home, "node"));
  return join(home, "node");
}

function abiOf(node) {
  return execFileSync(node, ["-p", "process.versions.modules"], { encoding: "utf8" }).trim();
}

function modulesFor(node) {
  const { version } = JSON.parse(readFileSync(join(SOURCE, "package.json"), "utf8"));
  const stem = join(root, "native", `${process.platform}-${process.arch}-${abiOf(node)}`, `better_sqlite3-${version}`);
  return { full: `${stem}.node`, quick: `${stem}.quick.node` };
}
