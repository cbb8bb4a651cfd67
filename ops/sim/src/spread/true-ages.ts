/** Plays a silent fault under steady writes among many agents, and compares what each says about its copy with what it holds. */
import { idOf } from "@patina/replication/testing";
import { LargeCluster } from "./large-cluster.ts";

/** Datagrams are not simulated. A drop of UDP alone changes no stream, and one of everything also has members declared dead. */
export type Drop = "all" | "one way" | "tcp" | "mtu";

export interface AgesOptions {
  readonly nodes: number;
  /** So many members are on the far side of the fault. */
  readonly sick: number;
  readonly drop: Drop;
  readonly forMs: number;
}

export interface AgesFigures {
  /** Looks at a copy that claimed to have a write which it lacked, beyond the time to notice and the exempt minority. */
  readonly falseAges: number;
  /** Looks at a member of the larger side that called its whole copy stale, or another of its side late. */
  readonly agedBystanders: number;
  /** When the last agent had noticed: its copy was stale, or it called each sick member late. Infinite if one never did. */
  readonly noticedMs: number;
  /** Agents that had a stalled member at the end of the fault, and those that were not current some time after it. */
  readonly stalled: number;
  readonly unhealed: number;
}

/** As the guarantees say. A round of eight questions may miss the far half, which costs a second in a large cluster. */
const noticedWithinMs = (nodes: number): number => (nodes <= 9 ? 3000 : 5000);
const LOOK_EVERY_MS = 500;
const DECLARED_DEAD_MS = 8000;
const HEALED_WITHIN_MS = 12_000;
/** A question fits, and a change does not. */
const MTU_BYTES = 1400;

export function playFault({ nodes, sick, drop, forMs }: AgesOptions): AgesFigures {
  const cluster = new LargeCluster({ nodes, deadShare: 0, stallProbability: 0, seed: nodes + sick });
  const isSick = (index: number): boolean => index < sick;
  const all = Array.from({ length: nodes }, (_, index) => index);
  const [isMinority, declares] = [sick * 2 < nodes, drop === "all" || drop === "one way"];
  cluster.begin();
  cluster.holds = (from, to, bytes) =>
    isSick(from) !== isSick(to) && (drop !== "mtu" || bytes > MTU_BYTES) && (drop !== "one way" || isSick(from));
  const [beganMs, noticedMs] = [cluster.nowMs, new Map<number, number>()];
  const writes: { readonly writer: number; readonly atMs: number; readonly isAt: (index: number) => boolean }[] = [];
  let [falseAges, agedBystanders] = [0, 0];
  for (let ms = 0; ms < forMs; ms += LOOK_EVERY_MS) {
    if (declares && ms === DECLARED_DEAD_MS) cluster.declare("dead", (a, b) => isSick(a) !== isSick(b));
    const turn = ms / LOOK_EVERY_MS;
    for (const writer of [turn % sick, sick + (turn % (nodes - sick))])
      writes.push({ writer, atMs: cluster.nowMs, isAt: cluster.writeAt(writer, MTU_BYTES) });
    cluster.runFor(LOOK_EVERY_MS);
    for (const index of all) {
      const { staleSinceMs = Infinity, late } = cluster.freshnessAt(index);
      const isHealthy = isMinority && !isSick(index);
      const lacks = writes.filter(({ atMs, isAt }) => atMs < cluster.nowMs - noticedWithinMs(nodes) && !isAt(index));
      const isTold = ({ writer, atMs }: (typeof writes)[number]): boolean =>
        Math.min(staleSinceMs, late.get(idOf(writer)) ?? Infinity) <= atMs;
      const isExempt = ({ writer }: (typeof writes)[number]): boolean =>
        isHealthy && isSick(writer) && !late.has(idOf(writer));
      if (!lacks.every((write) => isTold(write) || isExempt(write))) falseAges++;
      const sickLate = all.slice(0, sick).filter((it) => late.has(idOf(it))).length;
      if (isHealthy && (staleSinceMs < Infinity || late.size > sickLate)) agedBystanders++;
      if (!noticedMs.has(index) && (isHealthy ? sickLate === sick : staleSinceMs < Infinity))
        noticedMs.set(index, cluster.nowMs - beganMs);
    }
  }
  const stalled = all.filter((index) => cluster.freshnessAt(index).stalled.length > 0).length;
  cluster.heal();
  if (declares) cluster.declare("alive", (a, b) => isSick(a) !== isSick(b));
  cluster.runFor(HEALED_WITHIN_MS);
  const isCurrent = (index: number): boolean =>
    cluster.freshnessAt(index).staleSinceMs === undefined && writes.every(({ isAt }) => isAt(index));
  return {
    falseAges,
    agedBystanders,
    noticedMs: Math.max(...all.map((index) => noticedMs.get(index) ?? Infinity)),
    stalled,
    unhealed: all.filter((index) => !isCurrent(index)).length,
  };
}
