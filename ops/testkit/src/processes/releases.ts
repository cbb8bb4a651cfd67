/** Builds an earlier release from this repository's history, once, so that real agents of it can run beside today's. */
import { execFileSync, spawnSync } from "node:child_process";
import { cpSync, existsSync, mkdirSync, mkdtempSync, renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import { CHECKOUT } from "./programs.js";

export type Release = "b09532c" | "b5eda3d" | "84c443d" | "83e042a2";

/** Version 0.3.0. Upgrades, mixed fleets and benchmarks compare this checkout with it. */
export const LAST_RELEASE: Release = "83e042a2";

/** These build only with all tools, and keep the compiled SQLite in its package. */
const EARLY: readonly Release[] = ["b09532c", "b5eda3d"];
const SQLITE = "node_modules/better-sqlite3/build/Release/better_sqlite3.node";
const COMPILED = `native/${process.platform}-${process.arch}-${process.versions.modules}/better_sqlite3-12.11.1.node`;

/** False in a copy of the source without its history. */
export function hasRelease(commit: Release): boolean {
  return spawnSync("git", ["-C", CHECKOUT, "cat-file", "-e", commit]).status === 0;
}

/** Returns its directory. Needs git and an npm registry. */
export function buildRelease(commit: Release): string {
  const dir = join(CHECKOUT, "release", commit);
  const isBuilt = (): boolean => existsSync(join(dir, "ops/cli/bundle/main.js"));
  if (isBuilt()) return dir;
  process.stdout.write(`building ${commit} in ${dir}\n`);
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

function buildIn(dir: string, commit: Release): void {
  const inDir = { cwd: dir, stdio: "inherit" } as const;
  execFileSync("git", ["-C", CHECKOUT, "archive", "--output", join(dir, "source.tar"), commit], inDir);
  execFileSync("tar", ["-xf", "source.tar"], inDir);
  const isEarly = EARLY.includes(commit);
  if (isEarly) execFileSync("npm", ["ci", "--ignore-scripts", "--no-audit", "--no-fund", "--loglevel=error"], inDir);
  // Saves minutes. Its build compiles the module if this one is missing.
  if (existsSync(join(CHECKOUT, COMPILED))) cpSync(join(CHECKOUT, COMPILED), join(dir, isEarly ? SQLITE : COMPILED));
  execFileSync(process.execPath, ["ops/dev/ready.mjs", ...(isEarly ? [] : ["run"])], inDir);
}
