/** The limits of the failure detector: its speed and its errors. `npm run sim -- --detection` measures them with more seeds. */
import { sized } from "@patina/base/testing";
import { expect, test } from "vitest";
import { MembershipCluster } from "./membership-cluster.ts";
import { countFalseDeaths, measureDetection, measureMassRestart, ROUGH_CONDITIONS } from "./detection.ts";

const MANY = sized(30, 100);

test("all of ten nodes notice within eight seconds that a process has ended", () => {
  expect(measureDetection(10, 400, "kill").p99Ms).toBeLessThan(8000);
});

test("all of ten nodes notice within eight seconds that a machine has ended", () => {
  expect(measureDetection(10, 40, "power").p99Ms).toBeLessThan(8000);
});

test.each(["kill", "power"] as const)(`all of ${MANY} nodes notice an end by %s within twelve seconds`, (failure) => {
  expect(measureDetection(MANY, 2, failure).p99Ms).toBeLessThan(12_000);
});

test("no running node is declared dead, though datagrams are lost and one node in twelve stalls again and again", () => {
  const cluster = new MembershipCluster({ size: MANY, seed: 7, conditions: ROUGH_CONDITIONS });
  expect(countFalseDeaths(cluster, { share: 0.08, forMs: 4000, everyMs: 12_000 }, 60_000)).toBe(0);
});

test(`${MANY} nodes that restart within five seconds see each other again ten seconds later`, () => {
  expect(measureMassRestart(MANY, 1, 5000)).toBeLessThan(10_000);
});

test("the same seed gives the same run", () => {
  const trace = (): unknown => {
    const cluster = new MembershipCluster({ size: 8, seed: 3, conditions: ROUGH_CONDITIONS, framesEveryMs: 500 });
    cluster.run(5000);
    cluster.stall(3, 2000);
    cluster.crash(5);
    cluster.run(15_000);
    return [cluster.seen, cluster.sent];
  };
  expect(trace()).toEqual(trace());
});
