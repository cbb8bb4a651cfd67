/** Whom an agent asks at the API port, and what it concludes. */
import { beforeEach, expect, test } from "vitest";
import { HOST_PROBES, HostProbes, type ProbeResult } from "./host-probes.ts";

let nowMs: number;
let result: ProbeResult;
let asked: string[];
let probes: HostProbes;

beforeEach(() => {
  [nowMs, result, asked] = [0, "replied", []];
  const ask = (node: string, onResult: (result: ProbeResult) => void): void => {
    asked.push(node);
    onResult(result);
  };
  probes = new HostProbes({ self: "n50", ask, nowMs: () => nowMs, onChanged: () => undefined });
});

/** The verdict on `b` after each of the next seconds, without repetitions. */
function verdictsDuring(seconds: number): unknown[] {
  const verdicts = Array.from({ length: seconds }, () => {
    nowMs += 1000;
    probes.tick();
    return probes.verdictOf("b");
  });
  return [...new Set(verdicts)];
}

test("a host that has never replied is given up after two failures", () => {
  result = "failed";
  probes.setTargets(["b"]);
  expect([probes.verdictOf("b"), verdictsDuring(1), probes.areAllUnanswered]).toEqual([
    undefined,
    ["unanswered"],
    true,
  ]);
});

test("a reply counts for long enough that the agent can restart", () => {
  probes.setTargets(["b"]);
  result = "failed";
  expect([verdictsDuring(9), verdictsDuring(2).at(-1)]).toEqual([["replies"], "unanswered"]);
});

test("one failure after a pause of this process hides no host", () => {
  probes.setTargets(["b"]);
  [nowMs, result] = [60_000, "failed"];
  expect(verdictsDuring(1)).toEqual(["replies"]);
});

test("a host that rejects the request is neither listed nor hidden for it", () => {
  result = "inconclusive";
  probes.setTargets(["b"]);
  expect([verdictsDuring(10), probes.areAllUnanswered]).toEqual([[undefined], false]);
});

test("a host is asked every two seconds, and forgotten once it is no target", () => {
  probes.setTargets(["b"]);
  verdictsDuring(61);
  probes.setTargets([]);
  expect([verdictsDuring(10), asked.length]).toEqual([[undefined], 32]);
});

test("of too many hosts, a few are asked, and none is judged", () => {
  result = "failed";
  probes.setTargets(Array.from({ length: HOST_PROBES.hostsMax + 1 }, (_, n) => `n${n + 51}`));
  verdictsDuring(5);
  expect([new Set(asked).size, asked[0]]).toEqual([HOST_PROBES.sampleMax, "n51"]);
  expect([probes.verdictOf("n51"), probes.areAllUnanswered]).toEqual([undefined, true]);
});
