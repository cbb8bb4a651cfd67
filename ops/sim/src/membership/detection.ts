/** Measures the failure detector: how fast all nodes notice a failure, and how often they declare a running node dead. */
import { Rng } from "@patina/base";
import { PERFECT_NETWORK, type NetworkConditions } from "../plan/plan.ts";
import { MembershipCluster } from "./membership-cluster.ts";

export interface Detection {
  readonly size: number;
  readonly seeds: number;
  /** Time from the crash until an observer has declared the node dead, over all observers and seeds. */
  readonly medianMs: number;
  readonly p99Ms: number;
  readonly slowestMs: number;
  /** Time until all nodes see each other after their first start. */
  readonly joinedMs: number;
}

const JOIN_WITHIN_MS = 60_000;
const DETECT_WITHIN_MS = 120_000;

/** `kill`: the process ends, and its machine refuses connections. `power`: the machine is gone as well. */
export type FailureKind = "kill" | "power";

/** Ends one of `size` nodes, once per seed. */
export function measureDetection(size: number, seeds: number, failure: FailureKind): Detection {
  const times: number[] = [];
  let joinedMs = 0;
  for (let seed = 1; seed <= seeds; seed++) {
    const cluster = new MembershipCluster({ size, seed });
    cluster.runUntil(() => cluster.isConverged, JOIN_WITHIN_MS);
    joinedMs = Math.max(joinedMs, cluster.nowMs);
    cluster.run(new Rng(seed).between(0, 2000));
    times.push(...detectionTimes(cluster, 2 + (seed % (size - 2)), failure));
  }
  times.sort((a, b) => a - b);
  const at = (share: number): number => times[Math.min(times.length - 1, Math.floor(share * times.length))] ?? Infinity;
  return { size, seeds, medianMs: at(0.5), p99Ms: at(0.99), slowestMs: at(1), joinedMs };
}

/** One time per observer; `Infinity` if it did not notice in time. */
function detectionTimes(cluster: MembershipCluster, victim: number, failure: FailureKind): number[] {
  const crashedMs = cluster.nowMs;
  cluster.seen.length = 0;
  if (failure === "kill") cluster.kill(victim);
  else cluster.crash(victim);
  const deaths = (): Map<number, number> =>
    new Map(
      cluster.seen.flatMap(({ by, of, member, atMs }) =>
        of === victim && member.state === "dead" ? [[by, atMs]] : [],
      ),
    );
  cluster.runUntil(() => deaths().size === cluster.size - 1, DETECT_WITHIN_MS, 500);
  const noticed = deaths();
  return cluster.up.map((by) => (noticed.get(by) ?? Infinity) - crashedMs);
}

/** Conditions in which no running node may be declared dead: one datagram in twenty is lost, and a round trip takes 200 ms. */
export const ROUGH_CONDITIONS: NetworkConditions = {
  ...PERFECT_NETWORK,
  delayMinMs: 80,
  delayMaxMs: 100,
  lossProbability: 0.05,
};

export interface Stalls {
  /** Share of nodes that stall. */
  readonly share: number;
  readonly forMs: number;
  readonly everyMs: number;
}

/** Counts how often running nodes are declared dead during these stalls. */
export function countFalseDeaths(
  cluster: MembershipCluster,
  { share, forMs, everyMs }: Stalls,
  durationMs: number,
): number {
  cluster.runUntil(() => cluster.isConverged, JOIN_WITHIN_MS);
  cluster.falseDeaths.length = 0;
  const stallers = Array.from({ length: Math.ceil(cluster.size * share) }, (_, i) => 2 + i);
  for (let leftMs = durationMs; leftMs > 0; leftMs -= everyMs) {
    for (const node of stallers) cluster.stall(node, forMs);
    cluster.run(everyMs);
  }
  return cluster.falseDeaths.length;
}

/** All nodes lose power and return within `withinMs`. Returns the time from the last return until all see each other again. */
export function measureMassRestart(size: number, seed: number, withinMs: number): number {
  const cluster = new MembershipCluster({ size, seed });
  cluster.runUntil(() => cluster.isConverged, JOIN_WITHIN_MS);
  const rng = new Rng(seed);
  const remembered = cluster.up.map((node) => cluster.node(node).members());
  const order = rng.shuffle(cluster.up);
  for (const node of order) cluster.crash(node);
  for (const node of order) {
    cluster.run(withinMs / size);
    cluster.start(node, remembered[node]);
  }
  const backMs = cluster.nowMs;
  return cluster.runUntil(() => cluster.isConverged, DETECT_WITHIN_MS) ? cluster.nowMs - backMs : Infinity;
}
