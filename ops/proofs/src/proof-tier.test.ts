// Under their own names, these functions would mark this file as a test with two sizes or with parts.
import { newSeeds, sized as bySize, thisPartOf as byPart } from "@patina/base/testing";
import { afterEach, expect, test, vi } from "vitest";

afterEach(() => void vi.unstubAllEnvs());

test.each([
  ["quick", "quick"],
  ["slow", "quick"],
  ["quick,slow", "quick"],
  ["quick,slow,proof", "full"],
])("with the tiers %s, tests have their %s size", (tiers, size) => {
  vi.stubEnv("PATINA_TIERS", tiers);
  expect(bySize("quick", "full")).toBe(size);
});

test("the parts together have each new seed once", () => {
  vi.stubEnv("PATINA_TEST_SEED", "70");
  const parts = ["1/3", "2/3", "3/3"].map((part) => {
    vi.stubEnv("PATINA_TEST_PART", part);
    return byPart(newSeeds(4));
  });
  expect(parts).toEqual([[70, 73], [71], [72]]);
});
