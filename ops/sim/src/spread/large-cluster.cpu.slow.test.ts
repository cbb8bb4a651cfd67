/** How changes spread with and without relays. `large-cluster.proof.test.ts` has the figures of larger clusters. */
import { expect, test } from "vitest";
import { LargeCluster } from "./large-cluster.ts";
import { ROUGH_SPREAD } from "./report.ts";

test("in clusters of up to 64 members, each change is sent to every member directly and once", () => {
  const figures = new LargeCluster({ nodes: 40, deadShare: 0, stallProbability: 0, seed: 1 }).run(20);
  expect(figures).toMatchObject({ missing: 0, copies: 1, streamsPerNode: 2 * 39 });
});

test("relays bring every change to 80 members, though some are dead undetected", () => {
  expect(new LargeCluster({ ...ROUGH_SPREAD, nodes: 80 }).run(10).missing).toBe(0);
});
