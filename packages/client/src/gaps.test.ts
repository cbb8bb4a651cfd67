/** When a client returns to the agent that was named first. */
import { expect, test } from "vitest";
import { isNoWorse, type Listing } from "./gaps.ts";

const without = (...regions: string[]): Listing => ({
  endpoints: [],
  complete: regions.length === 0,
  missing: regions.map((region) => ({ region, reason: "silent" })),
});
const stale: Listing = {
  endpoints: [],
  complete: false,
  regions: [{ region: "iad", grade: "stale", ageMs: 40_000, source: "region", instances: [] }],
};

test.each<[string, Listing, Listing, boolean]>([
  ["a complete list", without(), without("fra"), true],
  ["a list without the same lost region", without("fra"), without("fra"), true],
  ["a list without a further region", without("fra", "iad"), without("fra"), false],
  ["a stale copy, for a complete list", stale, without(), false],
  ["a stale copy, while another region is lost", stale, without("fra"), false],
  ["no list", { complete: false }, without("fra"), false],
])("%s: whether a client returns to the agent that gives it", (_, tried, present, returns) => {
  expect(isNoWorse(tried, present)).toBe(returns);
});
