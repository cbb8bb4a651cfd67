/** The observer tells right shares of traffic from wrong ones, and stays cheap for large apps. */
import { expect, test } from "vitest";
import type { Host } from "../fleet/host.ts";
import type { Machine } from "../fleet/machines.ts";
import { whyMisrouted } from "./traffic.ts";

const WORKER = { cluster: "iad" } as Host;

function machinesWith(weights: readonly (number | undefined)[], worker = WORKER): Machine[] {
  return weights.map((weight, n) => ({
    ...{ app: "web", id: `web-${n}`, worker, ip: `ip-${n}`, address: `ip-${n}:80` },
    ...(weight !== undefined && { weight }),
  }));
}

/** Judges an answer that gives the first machines these parts of the traffic. All machines have run for a long time. */
function judge(machines: readonly Machine[], parts: readonly number[]): string | undefined {
  const lives = machines.map((machine) => ({ machine, registeredMs: 0, endedMs: Infinity }));
  const truth = { lives, lists: "address", everListed: new Set<string>(), lost: [], nearestFirst: ["iad"] } as const;
  const traffic = { parts: new Map(parts.map((part, n) => [`ip-${n}:80`, part])) };
  return whyMisrouted(traffic, truth, { fromMs: 1000, toMs: 2000 });
}

test.each([
  ["equal shares for equal weights", [1, 1, undefined], [1, 1, 1], undefined],
  ["shares that follow the weights", [1, 3], [25, 75], undefined],
  ["a partial list in which one machine stands in for its weight", [2, 1, 1], [50, 50], undefined],
  ["equal shares for different weights", [1, 3], [1, 1], "web-0 gets 50.0 % instead of 25.0 %"],
  ["different shares for equal weights", [1, 1], [3, 1], "web-0 gets 75.0 % instead of 50.0 %"],
] as const)("judges %s", (_, weights, parts, complaint) => {
  expect(judge(machinesWith(weights), parts)).toBe(complaint);
});

test("the work for each machine does not grow with the size of its app", () => {
  const readsForEachOf = (count: number): number => {
    let reads = 0;
    const worker = {
      get cluster() {
        reads++;
        return "iad";
      },
    } as Host;
    const ones = Array.from({ length: count }, () => 1);
    expect(judge(machinesWith(ones, worker), ones)).toBeUndefined();
    return reads / count;
  };
  expect(readsForEachOf(2000)).toBeLessThanOrEqual(readsForEachOf(20));
});
