/** Builds Patina's first release from this repository's history, once, so that real agents of it can run beside today's. */
import { execFileSync } from "node:child_process";
import { cpSync, existsSync, mkdirSync, rmSync } from "node:fs";
import { join, resolve } from "node:path";
import { PATINA } from "@patina/cli/testing";

const COMMIT = "b09532c";
const SQLITE = "node_modules/better-sqlite3/build/Release/better_sqlite3.node";
const COMPILED = `native/${process.platform}-${process.arch}-${process.versions.modules}/better_sqlite3-12.11.1.node`;
export const THIS_RELEASE = resolve(PATINA, "../../../..");

/** Returns its directory. Needs git and an npm registry. */
export function buildFirstRelease(): string {
  const dir = join(THIS_RELEASE, "release", COMMIT);
  if (existsSync(join(dir, "ops/cli/bundle/main.js"))) return dir;
  process.stdout.write(`building ${COMMIT} in ${dir}\n`);
  rmSync(dir, { recursive: true, force: true });
  mkdirSync(dir, { recursive: true });
  const inDir = { cwd: dir, stdio: "inherit" } as const;
  execFileSync("git", ["-C", THIS_RELEASE, "archive", "--output", join(dir, "source.tar"), COMMIT], inDir);
  execFileSync("tar", ["-xf", "source.tar"], inDir);
  execFileSync("npm", ["ci", "--ignore-scripts", "--no-audit", "--no-fund", "--loglevel=error"], inDir);
  // Saves minutes. Its build compiles the module if this one is missing.
  if (existsSync(join(THIS_RELEASE, COMPILED))) cpSync(join(THIS_RELEASE, COMPILED), join(dir, SQLITE));
  execFileSync(process.execPath, ["ops/dev/ready.mjs"], inDir);
  return dir;
}
