/** What an agent says when changes do not arrive. */
import { FRESH } from "@patina/replication";
import type { Member } from "@patina/membership";
import { expect, test } from "vitest";
import { datagramFault, stalledFault, type Connectivity, whyStartRejected } from "./lag.ts";

const member = (nodeId: string, state: Member["state"] = "alive"): Member => {
  return { nodeId, boot: 1, incarnation: 0, state, address: `${nodeId}.internal:1`, meta: { api: "" } };
};
const WELL: Connectivity = {
  isStale: false,
  freshness: FRESH,
  members: [member("a"), member("c"), member("d", "dead")],
  reachable: ["a", "c"],
  unheard: [],
  wasLastDialAccepted: () => false,
  workerOf: (node) => `worker-${node}`,
  now: { monotonicMs: 40_000, wallMs: 0 },
};
const stalled = ["a", "c", "d"];
const STUCK: Connectivity = {
  ...WELL,
  reachable: [],
  isStale: true,
  freshness: { late: new Map(stalled.map((it) => [it, 0])), stalled },
};

test("a current copy has nothing to say", () => {
  expect([stalledFault(WELL), datagramFault(WELL)]).toEqual([undefined, undefined]);
});

test("the finding names each stalled member with what arrives from it", () => {
  const text = stalledFault({ ...STUCK, wasLastDialAccepted: (address) => address === "a.internal:1" });
  expect(text).toContain("this agent's answers may be up to 40 s old");
  expect(text).toContain("From worker-a (a.internal:1), small packets arrive");
  expect(text).toContain("From worker-c (c.internal:1), datagrams arrive");
  expect(text).toContain("From worker-d (d.internal:1), nothing arrives");
});

test("a member whose changes arrive without its datagrams is named", () => {
  expect(datagramFault({ ...WELL, unheard: ["c"] })).toContain(
    "no UDP packets are arriving from worker-c (c.internal:1)",
  );
});

test("a start number ahead of the clock is reported until the clock catches up", () => {
  const [alone, start] = [
    { ...WELL, members: [] },
    { boot: 3_600_000, hasSeeds: true },
  ];
  expect(whyStartRejected(alone, start)).toEqual([expect.stringContaining("3600 s ahead of the clock")]);
  expect([whyStartRejected(WELL, start), whyStartRejected(alone, { ...start, hasSeeds: false })]).toEqual([[], []]);
  expect(whyStartRejected({ ...alone, now: { monotonicMs: 0, wallMs: 3_540_000 } }, start)).toEqual([]);
});
