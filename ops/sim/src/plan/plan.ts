/**
 * Derives a plan from a seed: the size of the cluster, its faults and their times. Each class of fault is on or off on its own
 * ("swarm testing", Groce et al. 2012), since runs with all classes hide problems that need only a few.
 */
import { Rng } from "@patina/base";
import { testGossipConfig } from "@patina/gossip";
import type { Direction, TimedFault } from "./fault.ts";
import { clockFaults, driftsOf } from "./clock-faults.ts";
import { dataFaults } from "./data-faults.ts";
import { afterQuiet, lostDisks, machineFaults } from "./machine-faults.ts";
import { networkFaults } from "./network-faults.ts";
import { type FaultClass, isOn, drawClasses, withLatest, withQuiet } from "./fault-classes.ts";

/** How datagrams and frames travel, on all paths. */
export interface NetworkConditions {
  readonly delayMinMs: number;
  readonly delayMaxMs: number;
  readonly lossProbability: number;
  readonly duplicateProbability: number;
  /** Share of datagrams that arrive up to `detourMaxMs` later. */
  readonly detourProbability: number;
  readonly detourMaxMs: number;
  /** Delays differ by direction instead of by packet. */
  readonly isAsymmetric: boolean;
}

export const PERFECT_NETWORK: NetworkConditions = {
  delayMinMs: 0.5,
  delayMaxMs: 2,
  lossProbability: 0,
  duplicateProbability: 0,
  detourProbability: 0,
  detourMaxMs: 0,
  isAsymmetric: false,
};

export interface Plan {
  readonly nodes: number;
  readonly classes: readonly FaultClass[];
  readonly network: NetworkConditions;
  readonly faults: readonly TimedFault[];
  readonly writes: number;
  /** Faults and writes happen between the warm-up and this time. Then the core heals and must converge. */
  readonly faultsEndMs: number;
  /** When the last write happens, if that is before the last fault. */
  readonly writesEndMs?: number;
  /** By node, the first offset of its wall clock, and how much too fast the clock runs. */
  readonly clockOffsetsMs: readonly number[];
  readonly clockDrifts: readonly number[];
  /** Nodes outside the core, which stay down once the faults are over. */
  readonly lost: readonly number[];
  /** How long a node is dead before it is evicted; undefined for never. */
  readonly evictAfterMs: number | undefined;
  /** False if only anti-entropy spreads changes. */
  readonly broadcasts: boolean;
  /** In larger clusters, relays spread the changes, and few members have a stream to each other. */
  readonly directMembersMax: number;
}

export const WARM_UP_MS = 800;
/** Share of plans with relays in small clusters, and the largest cluster without relays in these plans. */
const RELAYED = 0.2;
const RELAYED_FROM_MEMBERS = 3;

/** Share of the plans for few nodes that end with a cut in which one side evicts the other, and forgets deletions. */
const LONG_CUT = 0.2;
const LONG_CUT_NODES_MAX = 6;
const LONG_CUT_MS = 14_000;

export function planOf(seed: number): Plan {
  const plan = shortPlanOf(seed);
  const rng = new Rng(seed ^ 0x5bd1e995); // A generator of its own, so that the earlier faults of a seed stay.
  const { nodes, classes, faults, faultsEndMs, writes } = plan;
  if (nodes > LONG_CUT_NODES_MAX || !rng.chance(LONG_CUT)) return plan;
  const all = Array.from({ length: nodes }, (_, node) => node);
  const away = rng.shuffle(all).slice(0, 1 + rng.below((nodes - 1) >> 1));
  const cut = all.flatMap((a) =>
    all.flatMap((b): Direction[] => (away.includes(a) === away.includes(b) ? [] : [[a, b]])),
  );
  return {
    ...plan,
    classes: [...new Set<FaultClass>([...classes, "long-partition", "eviction"])],
    faults: [...faults, { atMs: faultsEndMs, fault: { kind: "partition", cut } }],
    writes: 2 * writes,
    writesEndMs: faultsEndMs + LONG_CUT_MS / 2,
    faultsEndMs: faultsEndMs + LONG_CUT_MS,
    evictAfterMs: 700,
  };
}

function shortPlanOf(seed: number): Plan {
  const rng = new Rng(seed).fork();
  const nodes = sizeOf(rng);
  const classes = drawClasses(rng);
  const faultsEndMs = WARM_UP_MS + 3000 + rng.below(6000);
  const context = { rng, nodes, classes, startMs: WARM_UP_MS, endMs: faultsEndMs };
  const faults = [
    ...machineFaults(context),
    ...networkFaults(context),
    ...clockFaults(context),
    ...dataFaults(context),
  ];
  const losesSome = isOn(classes, "minority-lost") && nodes >= 4;
  const plan = {
    nodes,
    network: networkOf(rng, classes),
    writes: 20 + rng.below(80),
    faultsEndMs,
    ...driftsOf(context),
    lost: losesSome
      ? rng.shuffle(Array.from({ length: nodes }, (_, i) => i)).slice(0, 1 + rng.below((nodes - 1) >> 1))
      : [],
    evictAfterMs: isOn(classes, "eviction") ? 700 : undefined,
    broadcasts: !isOn(classes, "no-broadcast"),
    directMembersMax: rng.chance(RELAYED) ? RELAYED_FROM_MEMBERS : testGossipConfig.directMembersMax,
  };
  const all = withLatest(rng, classes);
  faults.push(...lostDisks({ ...context, classes: all }));
  const quiet = new Rng(~seed); // A generator of its own, so that older seeds keep their meaning.
  const last = withQuiet(quiet, all);
  const late = afterQuiet({ ...context, rng: quiet, classes: last });
  faults.push(...late);
  const inOrder = faults.sort((a, b) => a.atMs - b.atMs);
  if (late.length === 0) return { ...plan, classes: last, faults: inOrder };
  const endMs = Math.max(...late.map(({ atMs }) => atMs));
  return { ...plan, classes: last, faults: inOrder, writesEndMs: faultsEndMs, faultsEndMs: endMs };
}

/** 3 to about 30 nodes, mostly few, since the cost grows with the square. */
function sizeOf(rng: Rng): number {
  return 3 + Math.floor(28 * rng.float() ** 8) + rng.below(3);
}

function networkOf(rng: Rng, classes: readonly FaultClass[]): NetworkConditions {
  const [loss, duplicates, delay, detour] = [
    rng.between(0, 0.3),
    rng.between(0, 0.5),
    rng.between(5, 100),
    rng.float(),
  ];
  return {
    delayMinMs: PERFECT_NETWORK.delayMinMs,
    delayMaxMs: isOn(classes, "delay") ? delay : PERFECT_NETWORK.delayMaxMs,
    lossProbability: isOn(classes, "loss") ? loss : 0,
    duplicateProbability: isOn(classes, "duplication") ? duplicates : 0,
    detourProbability: isOn(classes, "reordering") ? detour * 0.3 : 0,
    detourMaxMs: 60,
    isAsymmetric: isOn(classes, "asymmetric-delay"),
  };
}

/** One line with the size of the cluster and its faults. */
export function describePlan({ nodes, classes, faults, lost, writes }: Plan): string {
  const gone = lost.length === 0 ? "" : `, ${lost.length} lost for good`;
  return `${nodes} nodes${gone}, ${writes} writes, ${faults.length} faults: ${classes.join(" ") || "none"}`;
}
