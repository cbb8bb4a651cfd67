/** A region is silent while it is restored. */
import { expect, test } from "vitest";
import { defaultRouterConfig } from "../config.js";
import { RegionHealth } from "./region-health.js";

test("a new generation is asked at once, until it fails too", () => {
  const health = new RegionHealth(defaultRouterConfig);
  while (health.stateOf("iad", 0) === "closed") health.onFailure("iad", 0, 1);
  expect([health.admit("iad", 1, 1), health.admit("iad", 1, 2)]).toEqual([false, true]);
  health.onFailure("iad", 2, 2);
  expect(health.admit("iad", 3, 2)).toBe(false);
});
