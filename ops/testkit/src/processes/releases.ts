/** Builds an earlier release from this repository's history, once, so that real agents of it can run beside today's. */
import { execFileSync, spawnSync } from "node:child_process";
import { cpSync, existsSync, mkdirSync, mkdtempSync, realpathSync, renameSync, rmSync, symlinkSync } from "node:fs";
import { basename, join } from "node:path";
import { skipBecause, type SkipOptions } from "@patina/base/testing";
import { CHECKOUT, nodeOf, OWN_NODE } from "./programs.ts";

export const RELEASES = [
  "b09532c",
  "b5eda3d",
  "84c443d",
  "83e042a2",
  "00e4f0f2",
  "6f3983d82",
  "467b11b62",
  "e1dc80935",
] as const;
export type Release = (typeof RELEASES)[number];

/** Version 0.7.0. Upgrades, mixed fleets and benchmarks compare this checkout with it. */
export const LAST_RELEASE: Release = "e1dc80935";

/** Version 0.1.0. These build only with all tools, and keep the compiled SQLite in its package. */
const EARLY: readonly Release[] = ["b09532c", "b5eda3d"];
const EARLY_SQLITE = "node_modules/better-sqlite3/build/Release/better_sqlite3.node";
/** Node.js 20 has the ABI version 115. */
const LEGACY_SQLITE = `native/${process.platform}-${process.arch}-115/better_sqlite3-12.11.1.node`;
/** Version 0.6.0 is the first that works on the packaged Node.js. */
const FIRST_ON_PACKAGED_NODE: Release = "467b11b62";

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
  const isBuilt = (): boolean =>
    existsSync(join(dir, "ops/cli/bundle/main.js")) && (!isLegacy(commit) || existsSync(join(dir, OWN_NODE)));
  if (isBuilt()) return dir;
  process.stderr.write(`building ${commit} in ${dir}\n`);
  mkdirSync(join(CHECKOUT, "release"), { recursive: true });
  // Two tests may want the release at once. Each builds its own, and the first whole one gets the name.
  const own = mkdtempSync(`${dir}-`);
  try {
    buildIn(own, commit);
    if (!isBuilt()) rmSync(dir, { recursive: true, force: true });
    renameSync(own, dir);
  } catch (thrown) {
    if (!isBuilt()) throw thrown;
  } finally {
    rmSync(own, { recursive: true, force: true });
  }
  return dir;
}

function isLegacy(commit: string): boolean {
  return spawnSync("git", ["-C", CHECKOUT, "merge-base", "--is-ancestor", FIRST_ON_PACKAGED_NODE, commit]).status !== 0;
}

function buildIn(dir: string, commit: string): void {
  const inDir = { cwd: dir, stdio: "inherit" } as const;
  execFileSync("git", ["-C", CHECKOUT, "archive", "--output", join(dir, "source.tar"), commit], inDir);
  execFileSync("tar", ["-xf", "source.tar"], inDir);
  if (isLegacy(commit)) symlinkSync(legacyNode(), join(dir, OWN_NODE));
  // Sharing the compiled SQLite saves minutes, and gives both sides of a benchmark the same one.
  mkdirSync(join(CHECKOUT, "native"), { recursive: true });
  symlinkSync("../../native", join(dir, "native"));
  const isEarly = EARLY.some((release) => commit.startsWith(release));
  if (isEarly) {
    execFileSync("npm", ["ci", "--ignore-scripts", "--no-audit", "--no-fund", "--loglevel=error"], inDir);
    cpSync(join(CHECKOUT, LEGACY_SQLITE), join(dir, EARLY_SQLITE));
  }
  // With `--quick`, a release accepts either build of SQLite. `legacyNode` has already compiled the full one.
  const flags = isLegacy(commit) ? [] : ["--quick"];
  execFileSync(nodeOf(dir), ["ops/dev/ready.mjs", ...(isEarly ? [] : ["run", ...flags])], inDir);
}

/** Downloads Node.js 20 and compiles SQLite for it, if necessary. */
function legacyNode(): string {
  const args = [join(CHECKOUT, "ops/dev/release/node-bin.mjs"), "legacy"];
  const bin = execFileSync(process.execPath, args, { encoding: "utf8", stdio: ["ignore", "pipe", "inherit"] });
  // The link must outlast this checkout, which may be a temporary copy.
  return realpathSync(join(bin.trim(), "node"));
}
