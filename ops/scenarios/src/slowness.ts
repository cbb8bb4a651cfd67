/** Nodes that are overloaded or stalled, and round trips that change quickly. */
import { defaultMembershipConfig, type MembershipConfig, testMembershipConfig } from "@patina/membership";
import {
  countFalseDeaths,
  MembershipCluster,
  PERFECT_NETWORK,
  type Plan,
  ROUGH_CONDITIONS,
  runSeed,
} from "@patina/sim";
import { expectThat, type Scenario } from "./scenario.ts";

export const overwhelmed: Scenario = {
  id: "F9",
  title: "with every queue full, no suspicion is left hanging",
  play(seed) {
    const cluster = new MembershipCluster({
      size: 30,
      seed,
      config: testMembershipConfig,
      conditions: { ...PERFECT_NETWORK, lossProbability: 0.2 },
    });
    cluster.runUntil(() => cluster.isConverged, 20_000);
    for (let node = 2; node < 14; node++) cluster.crash(node);
    cluster.run(20_000);
    cluster.network.conditions = PERFECT_NETWORK;
    cluster.run(10_000);
    const hanging = cluster.up.flatMap((node) =>
      cluster
        .node(node)
        .members()
        .filter(({ state }) => state === "suspect"),
    );
    return [
      ...expectThat(hanging.length === 0, `${hanging.length} suspicions without an end`),
      ...expectThat(cluster.isConverged, "they do not agree on who is left"),
    ];
  },
};

const STALLS = { share: 0.08, forMs: 4000, everyMs: 12_000 };
const STALLERS_END = 2 + 100 * STALLS.share;
/** Three at most over ten seeds, caused by the network conditions. Without the check for late timers, there are 21 or more. */
const ACCUSED_MAX = 5;

/**
 * Eight of a hundred nodes stall for 4 s, again and again, on a lossy network. Counts the running nodes that are declared dead,
 * and the suspicions that stalled nodes raise themselves. Suspicions that they only pass on do not count.
 */
export function playStalls(seed: number, config: MembershipConfig): { falseDeaths: number; accused: number } {
  const cluster = new MembershipCluster({ size: 100, seed, config, conditions: ROUGH_CONDITIONS });
  const falseDeaths = countFalseDeaths(cluster, STALLS, 36_000);
  const isStaller = (node: number): boolean => node >= 2 && node < STALLERS_END;
  const wrong = cluster.seen.filter(
    ({ by, of, member, from }) => member.state === "suspect" && isStaller(by) && !isStaller(of) && from !== "datagram",
  );
  return { falseDeaths, accused: wrong.length };
}

export const stalls: Scenario = {
  id: "F10",
  title: "nodes that stand still for seconds bury nobody afterwards, and are not buried",
  play(seed) {
    const { falseDeaths, accused } = playStalls(seed, defaultMembershipConfig);
    return [
      ...expectThat(falseDeaths === 0, `${falseDeaths} burials of the living`),
      ...expectThat(accused <= ACCUSED_MAX, `those that stood still accused ${accused} that did not`),
    ];
  },
};

const STALLED = 2;

export const stalledMainThread: Scenario = {
  id: "F11",
  title: "a node whose main thread is wedged holds up nobody, and catches up afterwards",
  play(seed) {
    const plan: Plan = {
      nodes: 5,
      classes: ["long-stall"],
      network: PERFECT_NETWORK,
      faults: [{ atMs: 1500, fault: { kind: "stall", node: STALLED, forMs: 20_000, scope: "main" } }],
      writes: 80,
      faultsEndMs: 12_000,
      clockOffsetsMs: [0, 0, 0, 0, 0],
      clockDrifts: [0, 0, 0, 0, 0],
      lost: [],
      evictAfterMs: undefined,
      broadcasts: true,
      directMembersMax: 64,
    };
    const { problems, paths } = runSeed(seed, { plan });
    return [
      ...problems,
      ...expectThat(!paths.includes("a member was found dead"), "it was buried, though it answered"),
    ];
  },
};

export const changingRoundTrips: Scenario = {
  id: "F12",
  title: "round trips that change from one moment to the next make nobody a suspect",
  play(seed) {
    const cluster = new MembershipCluster({ size: 12, seed, framesEveryMs: 700 });
    cluster.run(5000);
    cluster.seen.length = 0;
    for (let i = 0; i < 60; i++) {
      const delayMaxMs = i % 2 === 0 ? 3 : 110;
      cluster.network.conditions = { ...PERFECT_NETWORK, delayMinMs: delayMaxMs * 0.8, delayMaxMs };
      cluster.run(1000);
    }
    const accused = cluster.seen.filter(({ member }) => member.state === "suspect");
    return expectThat(accused.length === 0, `${accused.length} suspicions`);
  },
};
