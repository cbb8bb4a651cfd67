/**
 * Decides which members have departed, and which to evict. A departed member counts in no majority. An evicted member's copy
 * also no longer delays forgetting deletions. Neither loses anything when it returns.
 */
import { hlcToMs, type NodeId, type Now, originNode, type RowWrite, witnessedMsOf } from "@patina/base";
import type { MemberState } from "@patina/membership";
import type { AgentConfig } from "../config.js";
import type { StorePort } from "../ports.js";

/** What this member sees of the others. */
export interface MembersSeen {
  /** Live members, and when each was last heard of, on the clock of this process. */
  readonly heardOf: ReadonlyMap<NodeId, number>;
  /** False for a node that another member still reaches. */
  readonly isGone: (node: NodeId) => boolean;
  /**
   * True for a live member that is suspected, or whose streams have closed. Its departure is recorded without waiting for its
   * death: hosts that are replaced faster than that would take the majority with them.
   */
  readonly isMissed: (node: NodeId) => boolean;
  readonly stateOf: (node: NodeId) => MemberState | undefined;
  /** Members that have run since their departure was recorded. They count in majorities again. */
  readonly returned?: readonly NodeId[];
  /** This member's copy may lack changes, for example because half of the cluster is late. */
  readonly isStale?: boolean;
}

/** Rounds of anti-entropy in which a member can record a departure before the next one does. */
const ROUNDS_PER_TURN = 2;

export class Eviction {
  readonly #store: StorePort;
  readonly #config: AgentConfig;
  /** Enlisted nodes that are down, and since when, on the clock of this process. */
  readonly #goneSince = new Map<NodeId, number>();
  /** The same for nodes that are down or missed. */
  readonly #absentSince = new Map<NodeId, number>();
  /**
   * How long nodes had been down when the previous process ended. If all members restart every day, no process alone
   * sees the whole outage.
   */
  readonly #downAtLastStopMs: Map<NodeId, number>;
  /** Nodes whose present absence was recorded. A node that only we cannot see takes the record back, and that must stand. */
  readonly #recorded = new Set<NodeId>();
  #begunMs: number | undefined;

  constructor(store: StorePort, config: AgentConfig, downAtLastStopMs: ReadonlyMap<NodeId, number> = new Map()) {
    this.#store = store;
    this.#config = config;
    this.#downAtLastStopMs = new Map(downAtLastStopMs);
  }

  /** How long an enlisted node has been down. Undefined if it is up or not enlisted. */
  goneForMs(node: NodeId, { monotonicMs }: Now): number | undefined {
    const sinceMs = this.#goneSince.get(node);
    return sinceMs === undefined ? this.#downAtLastStopMs.get(node) : monotonicMs - sinceMs;
  }

  /**
   * The departures and evictions to write now. The first member that is present writes them. In a small cluster the others
   * record a departure in turn, because the first may be too new to have met that node.
   */
  due(seen: MembersSeen, now: Now): RowWrite[] {
    const { members, origin } = this.#store;
    const self = originNode(origin);
    const { heardOf, isGone, isMissed, stateOf, returned = [], isStale = false } = seen;
    const { evictAfterMs, evictSettleMs, gossip } = this.#config;
    const voters = [...new Set([...members.voters(), ...returned])];
    const others = members.roster().filter((node) => node !== self);
    // In a large cluster most members are heard of only by rumour, which outlasts a cut for a while.
    const isSmall = voters.length <= gossip.directMembersMax;
    const isAbsent = (node: NodeId): boolean => !heardOf.has(node) || (isSmall && isMissed(node));
    this.#follow(new Set(others.filter((node) => !heardOf.has(node))), heardOf, now);
    this.#followAbsent(new Set(others.filter(isAbsent)), now);
    const settleMs = Math.min(evictAfterMs, evictSettleMs);
    // A node that returned while this one was down may not have been heard of yet.
    const isSettled = now.monotonicMs - (this.#begunMs ??= now.monotonicMs) >= settleMs;
    const place = [...heardOf.keys()].filter((node) => node < self && !isAbsent(node)).length;
    return [...this.#absentSince].flatMap(([node, sinceMs]) => {
      const isOurTurn = now.monotonicMs - sinceMs >= place * ROUNDS_PER_TURN * gossip.syncIntervalMaxMs;
      if (!(place === 0 || (isSmall && isOurTurn)) || (!heardOf.has(node) && !isGone(node))) return [];
      // Behind a cut all members are lost at once, but detected one after the other. So only those heard since count.
      const heard = voters.filter((it) => it === self || (heardOf.get(it) ?? -Infinity) > sinceMs);
      const areMost = heard.length > voters.length / 2;
      const [departure, state, goneMs] = [members.departure(node), stateOf(node), this.goneForMs(node, now)];
      // The record is older than this process where hosts are replaced every day.
      const departedMs = departure === undefined ? 0 : witnessedMsOf(now) - hlcToMs(departure.hlc);
      const isOverdue = isSettled && goneMs !== undefined && Math.max(goneMs, departedMs) > evictAfterMs;
      if (place === 0 && areMost && isOverdue) return members.eviction(node) ?? [];
      // Its streams may close before its farewell arrives.
      if (state === "left" && departure?.how === "dead") return members.departing(node, "left");
      if (departure !== undefined || this.#recorded.has(node)) return [];
      if (state === "left") return members.departing(node, "left");
      // If a stream broke some time before a partition, the other half has been heard since. That majority no longer exists.
      if (isSmall && isStale) return [];
      const isDue = (isSmall && (state === "dead" || isMissed(node))) || (isSettled && (goneMs ?? -1) >= settleMs);
      return areMost && isDue ? members.departing(node, "dead") : [];
    });
  }

  /** Call it after the rows of `due` were written. */
  noteWritten(): void {
    for (const node of this.#absentSince.keys())
      if (this.#store.members.departure(node) !== undefined) this.#recorded.add(node);
  }

  #followAbsent(absent: ReadonlySet<NodeId>, { monotonicMs }: Now): void {
    for (const node of this.#absentSince.keys()) {
      if (!absent.has(node)) for (const each of [this.#absentSince, this.#recorded]) each.delete(node);
    }
    for (const node of absent) if (!this.#absentSince.has(node)) this.#absentSince.set(node, monotonicMs);
  }

  #follow(gone: ReadonlySet<NodeId>, heardOf: MembersSeen["heardOf"], { monotonicMs }: Now): void {
    for (const node of [...heardOf.keys(), ...this.#goneSince.keys()]) {
      if (gone.has(node)) continue;
      for (const each of [this.#goneSince, this.#downAtLastStopMs]) each.delete(node);
    }
    for (const node of gone) {
      if (!this.#goneSince.has(node)) this.#goneSince.set(node, monotonicMs - (this.#downAtLastStopMs.get(node) ?? 0));
    }
  }
}
