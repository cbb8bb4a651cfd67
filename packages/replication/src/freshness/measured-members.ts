/**
 * Keeps the list of members whose replication lag this agent measures, and chooses which of them to ask in each round.
 * The agent asks a member for its latest transaction number. The arrival of that transaction is a "proof" that this
 * replica has caught up with the member.
 *
 * A member that stops responding stays on the list, because it may still be writing behind a network partition. It is
 * taken off only once it announces its shutdown, or the cluster records it as gone in the replicated member table.
 */
import type { NodeId } from "@patina/base";
import type { AgentConfig } from "../config.js";
import type { PeerSelection } from "../peer-selection.js";
import type { DatabasePort } from "../ports.js";
import type { Delivery } from "../streams/delivery.js";
import type { PeerStreams } from "../streams/peer-streams.js";
import { AskSchedule } from "./ask-schedule.js";
import { describeDepartedMembers } from "./departed-members.js";
import { ReturnedMembers } from "./returned-members.js";
import type { Freshness } from "./verdict.js";
import { Watermark } from "./watermark.js";

/** The agent that takes the measurements: its node id and its components. */
export interface MeasuringAgent {
  readonly node: NodeId;
  readonly database: DatabasePort;
  readonly config: AgentConfig;
  readonly streams: PeerStreams;
  readonly delivery: Delivery;
  readonly peers: PeerSelection;
}

/** How many absent members' last proofs are remembered. The members that have been absent longest are dropped first. */
const ABSENT_MEMBERS_MAX = 5000;

export class MeasuredMembers {
  /** For each member, the time of its latest proof, and whether a newer proof is outstanding. */
  readonly watermarks = new Map<NodeId, Watermark>();
  /** The members that the database records as gone, but that have been seen running since. */
  readonly returned = new ReturnedMembers();
  /** The other members that count towards a majority, whether up or down. Excludes those that have stopped cleanly. */
  counted: readonly NodeId[] = [];
  /** The counted members that are up and directly connected. A large cluster connects only some of its members. */
  askable: ReadonlySet<NodeId> = new Set();
  /** The time that stands in for a member's latest proof until its first proof arrives. */
  assumedCurrentAtMs = 0;
  readonly #agent: MeasuringAgent;
  readonly #schedule = new AskSchedule();
  /**
   * The time of the last proof of each member that was recorded as gone while unreachable. Such a member may return
   * with weeks of writes from behind a partition. Treating it as new would report those writes as only seconds late.
   */
  readonly #lastProofOfAbsent = new Map<NodeId, number>();

  constructor(agent: MeasuringAgent) {
    this.#agent = agent;
  }

  /** Recomputes the members at the start of a round. `freshness` is the latest result of the measurements. */
  update(freshness: Freshness, nowMs: number): void {
    const { node: self, peers, delivery } = this.#agent;
    const allMembers = this.#findAllMembers(freshness, nowMs);
    this.counted = [...allMembers].filter((node) => node !== self && !this.#hasStoppedCleanly(node));
    this.askable = new Set(this.counted.filter((node) => delivery.keepsStreamTo(node) && peers.up().has(node)));
    this.#dropUnusedWatermarks(allMembers);
    // In a large cluster, a member may return without connecting to this agent. Other agents then measure its lag, so
    // this agent forgets the member's last proof.
    if (!delivery.isLargeCluster) return;
    for (const node of this.#lastProofOfAbsent.keys()) {
      if (!this.#isDown(node) && !this.askable.has(node)) this.#lastProofOfAbsent.delete(node);
    }
  }

  /** Returns the members that the database records as present, plus any others that are known to be running. */
  #findAllMembers(freshness: Freshness, nowMs: number): Set<NodeId> {
    const { database, peers } = this.#agent;
    // A member that is recorded as gone may have given a proof since, which shows that it has returned.
    const recordedAsGone = describeDepartedMembers(this.#agent, this.watermarks, freshness);
    this.returned.update(recordedAsGone, nowMs);
    const recordedAsPresent = database.members.voters();
    return new Set([...recordedAsPresent, ...this.returned.nodes, ...peers.up().keys()]);
  }

  /** Drops a member's watermark unless the member is askable, or is unreachable but not recorded as gone. */
  #dropUnusedWatermarks(allMembers: ReadonlySet<NodeId>): void {
    for (const [node, watermark] of this.watermarks) {
      if (this.askable.has(node)) continue;
      const mayStillWrite = this.#isDown(node) && !this.#hasStoppedCleanly(node);
      if (mayStillWrite && allMembers.has(node)) continue;
      this.watermarks.delete(node);
      if (mayStillWrite) this.#rememberAbsent(node, watermark);
    }
  }

  #rememberAbsent(node: NodeId, { currentAtMs, assumedMs }: Watermark): void {
    this.#lastProofOfAbsent.set(node, currentAtMs ?? assumedMs);
    const [longestAbsent = node] = this.#lastProofOfAbsent.keys();
    if (this.#lastProofOfAbsent.size > ABSENT_MEMBERS_MAX) this.#lastProofOfAbsent.delete(longestAbsent);
  }

  #isDown(node: NodeId): boolean {
    return !this.#agent.peers.up().has(node);
  }

  #hasStoppedCleanly(node: NodeId): boolean {
    return this.#agent.peers.member(node)?.state === "left";
  }

  ensureWatermark(node: NodeId): Watermark {
    const existing = this.watermarks.get(node);
    if (existing !== undefined) return existing;
    const watermark = new Watermark(this.#lastProofOfAbsent.get(node) ?? this.assumedCurrentAtMs);
    this.#lastProofOfAbsent.delete(node);
    this.watermarks.set(node, watermark);
    return watermark;
  }

  withOutstandingProof(): NodeId[] {
    return this.counted.filter((node) => this.watermarks.get(node)?.outstandingSinceMs !== undefined);
  }

  /** Queues a member ahead of its turn, for example because a peer asked about it or reported it late. */
  askNextRound(node: NodeId): void {
    this.#schedule.queue(node);
  }

  /**
   * Returns the members to ask in this round, and empties the queue. `scope` selects either all askable members or the
   * next few in turn. Members that owe a proof, are queued or are down are added in both cases.
   */
  takeMembersToAsk(owingProof: readonly NodeId[], scope: "all" | "next-in-rotation"): Set<NodeId> {
    const { marksPerRound: membersPerRound } = this.#agent.config;
    const inScope = scope === "all" ? this.askable : this.#schedule.nextInRotation(this.askable, membersPerRound);
    // A member that is down cannot receive the request. Include it anyway, so that the missing proof shows up as lag.
    const queuedOrDown = this.#schedule.takeOutOfTurn(this, (node) => this.#isDown(node));
    return new Set([...owingProof, ...inScope, ...queuedOrDown]);
  }
}
