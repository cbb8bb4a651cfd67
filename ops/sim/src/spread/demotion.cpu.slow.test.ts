/** Demotion in a region of more than 64 members, where most agents hear of a member's lag only from others. */
import { UnconfirmedWorkerDetector } from "@patina/endpoints";
import { idOf } from "@patina/replication/testing";
import { expect, test } from "vitest";
import { LargeCluster } from "./large-cluster.ts";

const NODES = 70;
const ALL = Array.from({ length: NODES }, (_, index) => index);

/** Holds the frames that member 0 sends. Returns how many of the others demote any worker, after each second. */
function demotersOf(heldSeconds: number, thenSeconds: number): number[] {
  const cluster = new LargeCluster({ nodes: NODES, deadShare: 0, stallProbability: 0, seed: 1 });
  const confirmations = ALL.map(() => new UnconfirmedWorkerDetector());
  const demotes = (index: number): boolean => {
    const { late, staleSinceMs } = cluster.freshnessAt(index);
    const peers = ALL.filter((it) => it !== index)
      .map(idOf)
      .map((node) => ({ node, worker: node, state: "alive" as const, boot: 1, isLate: late.has(node) }));
    const reader = {
      worker: idOf(index),
      isCurrent: staleSinceMs === undefined,
      isCutOff: false,
      hasCaughtUpWith: (node: string, untilMs: number) => cluster.hasCaughtUp(index, node, untilMs),
    };
    return (confirmations[index]?.evaluate(peers, reader, cluster.nowMs).size ?? 0) > 0;
  };
  cluster.begin();
  cluster.holds = (from) => from === 0;
  return Array.from({ length: heldSeconds + thenSeconds }, (_, second) => {
    if (second === heldSeconds) cluster.heal();
    cluster.runFor(1000);
    return ALL.slice(1).filter(demotes).length;
  });
}

test("a pause of five seconds gets no worker demoted, although reports of it live on", () => {
  expect(Math.max(...demotersOf(5, 15))).toBe(0);
});

test("every agent demotes a worker whose changes stop arriving, and none does five seconds after they arrive again", () => {
  const demoters = demotersOf(15, 5);
  expect([demoters[14], demoters.at(-1)]).toEqual([NODES - 1, 0]);
});
