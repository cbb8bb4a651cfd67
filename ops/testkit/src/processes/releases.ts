/** Builds an earlier release from this repository's history, once, so that real agents of it can run beside today's. */
import { execFileSync, spawnSync } from "node:child_process";
import { cpSync, existsSync, mkdirSync, mkdtempSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { skipBecause, type SkipOptions } from "@patina/base/testing";
import { CHECKOUT } from "./programs.js";

const RELEASES = ["b09532c", "b5eda3d", "84c443d", "83e042a2", "00e4f0f2", "6f3983d82"] as const;
export type Release = (typeof RELEASES)[number];

/** Version 0.5.0. Upgrades, mixed fleets and benchmarks compare this checkout with it. */
export const LAST_RELEASE: Release = "6f3983d82";

/** Version 0.1.0. These build only with all tools, and keep the compiled SQLite in its package. */
const EARLY: readonly Release[] = ["b09532c", "b5eda3d"];
const SQLITE = "node_modules/better-sqlite3/build/Release/better_sqlite3.node";
const COMPILED = `native/${process.platform}-${process.arch}-${process.versions.modules}/better_sqlite3-12.11.1.node`;
const QUICK = COMPILED.replace(/node$/, "quick.node");
/** Earlier releases know only the full module's name, so this file records that a build has the quick one. */
const QUICK_MARK = "has-quick-sqlite";

/** False in a copy of the source without its history. */
export function hasRelease(commit: Release): boolean {
  return spawnSync("git", ["-C", CHECKOUT, "cat-file", "-e", commit]).status === 0;
}

/** Skips a test that builds this release, if git does not have it. */
export function needsRelease(commit: Release): SkipOptions {
  return skipBecause(hasRelease(commit) ? undefined : `not in the git history: ${commit}`);
}

/** Whether a directory of `buildRelease` has version 0.1.0. */
export function isEarlyRelease(dir: string): boolean {
  return EARLY.some((commit) => commit === basename(dir));
}

/** The short hash of a branch, a tag or a hash. A build is kept under it, since a branch moves on. Throws if git knows none. */
export function commitNamed(name: string): string {
  const args = ["-C", CHECKOUT, "rev-parse", "--verify", "--short=7", "--end-of-options", `${name}^{commit}`];
  const { status, stdout } = spawnSync("git", args, { encoding: "utf8" });
  if (status !== 0) throw new Error(`there is no commit ${name}`);
  const hash = stdout.trim();
  // Git may abbreviate a release's hash to another length, and the release would then be built twice.
  return RELEASES.find((release) => release.startsWith(hash) || hash.startsWith(release)) ?? hash;
}

/** Returns its directory. `commit` is a release or any other hash. Needs git and an npm registry. */
export function buildRelease(commit: string): string {
  const dir = join(CHECKOUT, "release", commit);
  const isBuilt = (): boolean => existsSync(join(dir, "ops/cli/bundle/main.js"));
  replaceQuickSqlite(dir);
  if (isBuilt()) return dir;
  process.stderr.write(`building ${commit} in ${dir}\n`);
  mkdirSync(join(CHECKOUT, "release"), { recursive: true });
  // Two tests may want the release at once. Each builds its own, and the first whole one gets the name.
  const own = mkdtempSync(`${dir}-`);
  try {
    buildIn(own, commit);
    renameSync(own, dir);
  } catch (thrown) {
    if (!isBuilt()) throw thrown;
  } finally {
    rmSync(own, { recursive: true, force: true });
  }
  return dir;
}

/** A benchmark must not compare today's full module with a quick one in the earlier release. */
function replaceQuickSqlite(dir: string): void {
  if (!existsSync(join(dir, QUICK_MARK)) || !existsSync(join(CHECKOUT, COMPILED))) return;
  const copy = join(dir, `sqlite-${process.pid}.new`);
  cpSync(join(CHECKOUT, COMPILED), copy);
  renameSync(copy, join(dir, isEarlyRelease(dir) ? SQLITE : COMPILED));
  rmSync(join(dir, QUICK_MARK), { force: true });
}

function buildIn(dir: string, commit: string): void {
  const inDir = { cwd: dir, stdio: "inherit" } as const;
  execFileSync("git", ["-C", CHECKOUT, "archive", "--output", join(dir, "source.tar"), commit], inDir);
  execFileSync("tar", ["-xf", "source.tar"], inDir);
  const isEarly = EARLY.some((release) => commit.startsWith(release));
  if (isEarly) execFileSync("npm", ["ci", "--ignore-scripts", "--no-audit", "--no-fund", "--loglevel=error"], inDir);
  // Saves minutes. Its build compiles the module if this checkout has none.
  const compiled = [COMPILED, QUICK].find((path) => existsSync(join(CHECKOUT, path)));
  if (compiled !== undefined) cpSync(join(CHECKOUT, compiled), join(dir, isEarly ? SQLITE : COMPILED));
  if (compiled === QUICK) writeFileSync(join(dir, QUICK_MARK), "");
  execFileSync(process.execPath, ["ops/dev/ready.mjs", ...(isEarly ? [] : ["run"])], inDir);
}
