/** Seeds that no earlier run has played. Keep one that fails as a test of its own. */
import { newSeeds, skipBecause, thisPartOf } from "@patina/base/testing";
import { describe, expect, test } from "vitest";
import { playRandomHistory } from "../hosts/random-history.ts";
import { runTierSeed } from "../tiers/run/run-tier-seed.ts";
import { tierFailureText } from "../tiers/run/tier-failure.ts";
import { failureText } from "./failure.ts";
import { runSeed } from "./run-seed.ts";

const NEEDS_SEEDS = skipBecause(newSeeds(1).length > 0 ? undefined : "only `npm run proof` draws new seeds");

describe("new seeds break no rule", { ...NEEDS_SEEDS, timeout: 900_000 }, () => {
  test("in a cluster", () => {
    for (const seed of thisPartOf(newSeeds(800))) {
      const result = runSeed(seed);
      expect(result.problems, result.problems.length > 0 ? failureText(result) : "").toEqual([]);
    }
  });

  test("in a fleet of regions", () => {
    for (const seed of thisPartOf(newSeeds(100))) {
      const result = runTierSeed(seed);
      expect(result.problems, result.problems.length > 0 ? tierFailureText(result) : "").toEqual([]);
    }
  });

  test("in a history of hosts", async () => {
    for (const seed of thisPartOf(newSeeds(40))) {
      const { history, violations } = await playRandomHistory(seed);
      expect(violations, `seed ${seed}: ${history}`).toEqual([]);
    }
  });
});
