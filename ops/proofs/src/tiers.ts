/** A test file's name says when and how it runs: `NAME[.TRAIT…][.slow|.proof].test.ts`. */
import { readdirSync } from "node:fs";
import { basename, join } from "node:path";

export const TIERS = ["quick", "slow", "proof"] as const;
export type Tier = (typeof TIERS)[number];

export const TRAITS = [
  /** Runs in a sandbox, where the test kit can build a real network. */
  "network",
  /** Calls `sized`, so the proof tier runs it again at its full size. */
  "sized",
  /** Holds real agents to a deadline, so no other fleet runs beside it. */
  "timed",
  /** Only computes, so it can run at the lowest priority. */
  "cpu",
] as const;
export type Trait = (typeof TRAITS)[number];

const HOMES = ["packages", "regional", "global", "ops"];
const GENERATED = ["bundle", "node_modules"];

/** The words between a test file's own name and `.test.ts`. */
export function suffixesOf(path: string): string[] {
  return basename(path, ".test.ts").split(".").slice(1);
}

export function hasTrait(path: string, trait: Trait): boolean {
  return suffixesOf(path).includes(trait);
}

export function tierOf(path: string): Tier {
  return TIERS.find((tier) => suffixesOf(path).includes(tier)) ?? "quick";
}

export function runsIn(path: string, tier: Tier): boolean {
  return tierOf(path) === tier || (tier === "proof" && hasTrait(path, "sized"));
}

/** All test files of a checkout, by their paths within it. */
export function testFilesIn(root: string): string[] {
  const below = (folder: string): string[] =>
    readdirSync(join(root, folder), { withFileTypes: true }).flatMap((entry) => {
      const path = `${folder}/${entry.name}`;
      if (entry.isDirectory()) return GENERATED.includes(entry.name) ? [] : below(path);
      return path.endsWith(".test.ts") ? [path] : [];
    });
  return HOMES.flatMap(below);
}
