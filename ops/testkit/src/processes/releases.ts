/** Builds the last release from this repository's history, once, so that real agents of it can run beside today's. */
import { execFileSync, spawnSync } from "node:child_process";
import { existsSync, mkdirSync, mkdtempSync, renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import { skipBecause, type SkipOptions } from "@patina/base/testing";
import { CHECKOUT } from "./programs.ts";

/** Each has a recorded fleet in `ops/e2e/src/releases/`, which today's programs must open. */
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

/** Version 0.7.0. The kit cannot set up a fleet of an earlier commit. */
const OLDEST_BUILT: Release = "e1dc80935";

/** False in a copy of the source without its history. */
export function hasRelease(commit: Release): boolean {
  return spawnSync("git", ["-C", CHECKOUT, "cat-file", "-e", commit]).status === 0;
}

/** Skips a test that builds this release, if git does not have it. */
export function needsRelease(commit: Release): SkipOptions {
  return skipBecause(hasRelease(commit) ? undefined : `not in the git history: ${commit}`);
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

/** Returns its directory. `commit` is `OLDEST_BUILT` or any later hash. Needs git and an npm registry. */
export function buildRelease(commit: string): string {
  if (spawnSync("git", ["-C", CHECKOUT, "merge-base", "--is-ancestor", OLDEST_BUILT, commit]).status !== 0)
    throw new Error(`cannot build ${commit}: choose ${OLDEST_BUILT} or a later commit of this repository`);
  const dir = join(CHECKOUT, "release", commit);
  const isBuilt = (): boolean => existsSync(join(dir, "ops/cli/bundle/main.js"));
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

function buildIn(dir: string, commit: string): void {
  const inDir = { cwd: dir, stdio: "inherit" } as const;
  execFileSync("git", ["-C", CHECKOUT, "archive", "--output", join(dir, "source.tar"), commit], inDir);
  execFileSync("tar", ["-xf", "source.tar"], inDir);
  execFileSync(process.execPath, ["ops/dev/ready.mjs", "run"], inDir);
}
