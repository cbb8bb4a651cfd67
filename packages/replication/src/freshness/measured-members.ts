/**
 * Keeps a watermark for each member whose lag this agent measures, and chooses which members to ask in each round.
 *
 * A member that stops responding is still measured, because it may be writing behind a network partition. That ends
 * once it announces its shutdown, or the cluster records its departure in the member table. The exception is a member
 * that owes writes (`#owing`).
 */
import { type Hlc, isUpFor, type NodeId } from "@patina/base";
import type { Member } from "@patina/membership";
import type { AgentConfig } from "../config.ts";
import { isUp, type PeerSelection } from "../peer-selection.ts";
import type { DatabasePort } from "../ports.ts";
import type { Delivery } from "../streams/delivery.ts";
import type { PeerStreams } from "../streams/peer-streams.ts";
import type { Freshness, LateMember } from "./verdict.ts";
import { LATE_AFTER_ROUNDS, Watermark } from "./watermark.ts";

/** The agent that takes the measurements: its node id and its components. */
export interface MeasuringAgent {
  readonly node: NodeId;
  readonly database: DatabasePort;
  readonly config: AgentConfig;
  readonly streams: PeerStreams;
  readonly delivery: Delivery;
  readonly peers: PeerSelection;
}

/** A departure record of a member that is still measured. */
interface Departure {
  readonly hlc: Hlc;
  /** When this agent first saw the record. */
  readonly seenAtMs: number;
  /** Whether the member has given a proof since then. */
  readonly hasReturned: boolean;
}

/** The lag that is assumed for a new member. It is a little more than the lag at which a member counts as late. */
const NEW_MEMBER_LAG_ROUNDS = LATE_AFTER_ROUNDS + 2;
/** A member that has returned gets this long to connect and send its changes, before it can count as stalled. */
const RETURN_ROUNDS = 5;
/** How many absent members' last proofs are remembered. The members that have been absent longest are dropped first. */
const ABSENT_MEMBERS_MAX = 5000;

export class MeasuredMembers {
  /** For each member, the time of its latest proof, and whether a newer proof is outstanding. */
  readonly watermarks = new Map<NodeId, Watermark>();
  /** The other members that count towards a majority, whether up or down. */
  counted: readonly NodeId[] = [];
  /** The counted members that are up and directly connected. A large cluster connects only some of its members. */
  askable: ReadonlySet<NodeId> = new Set();
  /** The time that stands in for a member's latest proof until its first proof arrives. */
  assumedCurrentAtMs = 0;
  readonly #agent: MeasuringAgent;
  /** The members to ask in the next round, ahead of their turn. */
  readonly #queued = new Set<NodeId>();
  /** The position in `askable` at which the next round's requests begin. */
  #rotationIndex = 0;
  /**
   * The members that have stopped while this replica was stale, and whose announced writes are still missing. A stop
   * rules out further writes, but does not supply those. Such a member therefore stays late until its writes arrive, it
   * is removed, or enough other members make the replica current.
   */
  #owing: ReadonlySet<NodeId> = new Set();
  #departures: ReadonlyMap<NodeId, Departure> = new Map();
  /**
   * The time of the last proof of each member that was recorded as gone while unreachable. Such a member may return
   * with weeks of writes from behind a partition. Treating it as new would report those writes as only seconds late.
   */
  readonly #lastProofOfAbsent = new Map<NodeId, number>();

  constructor(agent: MeasuringAgent) {
    this.#agent = agent;
  }

  // Which members are measured.

  /** Recomputes the members at the start of a round. `freshness` is the latest result of the measurements. */
  update(freshness: Freshness, nowMs: number): void {
    const { node: self, database, peers, delivery } = this.#agent;
    this.#updateDepartures(freshness, nowMs);
    for (const [node, watermark] of this.watermarks) this.#detectExit(node, watermark, freshness.late.has(node));
    this.#owing = this.#findOwing(freshness);
    const allMembers = new Set([...database.members.voters(), ...this.returned, ...this.#owing, ...peers.up().keys()]);
    this.counted = [...allMembers].filter((node) => node !== self && !this.#hasLeftNothingBehind(node));
    const askable = this.counted.filter((node) => delivery.keepsStreamTo(node) && peers.up().has(node));
    for (const node of askable) if (!this.askable.has(node)) this.#discountAbsence(node, nowMs);
    this.askable = new Set(askable);
    this.#dropUnusedWatermarks(allMembers);
    // In a large cluster, a member may return without connecting to this agent. Other agents then measure its lag, so
    // this agent forgets the member's last proof.
    if (!delivery.isLargeCluster) return;
    for (const node of this.#lastProofOfAbsent.keys()) {
      if (!this.#isDown(node) && !this.askable.has(node)) this.#lastProofOfAbsent.delete(node);
    }
  }

  /**
   * The members that have provably run since their departure was recorded, and so count in majorities again. Only the
   * member itself withdraws the record, and a partition can begin before it has done so. Two members of four would then
   * believe that they are a majority of three, while the other two keep writing.
   */
  get returned(): NodeId[] {
    return [...this.#departures].flatMap(([node, { hasReturned }]) => (hasReturned ? node : []));
  }

  #updateDepartures({ late, staleSinceMs }: Freshness, nowMs: number): void {
    const { members } = this.#agent.database;
    const next = new Map<NodeId, Departure>();
    for (const [node, { currentAtMs: ranAtMs = -Infinity }] of this.watermarks) {
      const hlc = members.departure(node)?.hlc;
      if (hlc === undefined || members.isNodeEvicted(node)) continue;
      // An agent with a stale replica may itself be cut off, in which case running members seem dead too.
      const isDead = this.#isDown(node) && late.has(node) && staleSinceMs === undefined;
      if (isDead || this.#hasStoppedCleanly(node)) continue; // The record is correct again.
      const before = this.#departures.get(node);
      const departure = before?.hlc === hlc ? before : { hlc, seenAtMs: nowMs, hasReturned: false };
      next.set(node, { ...departure, hasReturned: departure.hasReturned || ranAtMs >= departure.seenAtMs });
    }
    this.#departures = next;
  }

  #findOwing({ staleSinceMs }: Freshness): Set<NodeId> {
    const { database } = this.#agent;
    const owing = new Set<NodeId>();
    // An unwritable replica cannot fetch what it lacks, even if it has not been found stale yet.
    if (staleSinceMs === undefined && database.refusesWrites !== true) return owing;
    for (const [node, watermark] of this.watermarks) {
      // Membership eventually forgets a member, and with it how that member stopped.
      const isStillDown = this.#owing.has(node) && this.#isDown(node);
      const hasStopped = isStillDown || this.#hasStoppedCleanly(node) || watermark.hasEnded === true;
      if (hasStopped && watermark.awaitsVersions(database.held) && !database.members.isNodeEvicted(node))
        owing.add(node);
    }
    return owing;
  }

  /** Drops a member's watermark unless the member is askable, or is unreachable but not recorded as gone. */
  #dropUnusedWatermarks(allMembers: ReadonlySet<NodeId>): void {
    for (const [node, watermark] of this.watermarks) {
      if (this.askable.has(node)) continue;
      const mayHaveWrites = this.#isDown(node) && !this.#hasLeftNothingBehind(node);
      if (mayHaveWrites && allMembers.has(node)) continue;
      this.watermarks.delete(node);
      if (mayHaveWrites) this.#rememberAbsent(node, watermark);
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

  #hasLeftNothingBehind(node: NodeId): boolean {
    return this.#hasStoppedCleanly(node) && !this.#owing.has(node);
  }

  // Their watermarks.

  ensureWatermark(node: NodeId): Watermark {
    const existing = this.watermarks.get(node);
    if (existing !== undefined) return existing;
    const watermark = new Watermark(this.#lastProofOfAbsent.get(node) ?? this.assumedCurrentAtMs);
    this.#lastProofOfAbsent.delete(node);
    this.watermarks.set(node, watermark);
    return watermark;
  }

  advanceWatermarks(nowMs: number): void {
    for (const [node, watermark] of this.watermarks) {
      if (watermark.isStale) this.askNextRound(node); // Its recovery should be noticed at once.
      watermark.advance(this.#agent.database.held, nowMs);
    }
  }

  /** Decides at the first refused connection whether a member has exited. That stands while the refusals last. */
  #detectExit(node: NodeId, watermark: Watermark, isLate: boolean): void {
    const address = watermark.outstandingSinceMs === undefined ? undefined : this.#findMember(node)?.address;
    const isRefusing = address !== undefined && this.#agent.streams.foundNoListenerAt(address);
    // An exiting process closes its connections at once, so the first refusal comes before the member is late. A member
    // that was already late may instead still be running, behind a firewall that rejects packets.
    const wentSilentFirst = watermark.currentAtMs !== undefined && isLate;
    watermark.hasEnded = isRefusing ? (watermark.hasEnded ?? !wentSilentFirst) : undefined;
  }

  reachabilityOf(node: NodeId, { hasEnded }: Watermark): LateMember["kind"] {
    if (this.#owing.has(node)) return "owing";
    const member = this.#findMember(node);
    if (member === undefined || (hasEnded === true && !isUpFor("work", member.state))) return "ended";
    return this.askable.has(node) && isUp(member) ? "asked" : "silent";
  }

  #findMember(node: NodeId): Member | undefined {
    const { peers } = this.#agent;
    return peers.member(node) ?? peers.former().find(({ nodeId }) => nodeId === node);
  }

  /** Nothing can arrive while this process is paused, so a pause must not make the members count as stalled. */
  discountPause(pauseMs: number, nowMs: number): void {
    // A reset to now would hide real stalls from a host that pauses often. Only a member that cannot be asked is reset,
    // because it would seem stalled until peers have reported on it.
    for (const [node, watermark] of this.watermarks)
      watermark.progressMs = this.askable.has(node) ? Math.min(nowMs, watermark.progressMs + pauseMs) : nowMs;
  }

  /** Without this, every host that returns from an outage would seem stalled, and a finding would blame the network. */
  #discountAbsence(node: NodeId, nowMs: number): void {
    const { markEveryMs, stalledAfterMs } = this.#agent.config;
    const watermark = this.watermarks.get(node);
    if (watermark === undefined) return;
    watermark.progressMs = Math.max(watermark.progressMs, nowMs + RETURN_ROUNDS * markEveryMs - stalledAfterMs);
  }

  /** Moves `assumedCurrentAtMs` to a few rounds ago. Call it only while the replica is not stale. */
  advanceAssumedWatermark(nowMs: number, roundLengthMs: number): void {
    const hasMeasuredAnyone = [...this.watermarks.values()].some(({ currentAtMs }) => currentAtMs !== undefined);
    // Before the first measurement, the replica counts as current merely by default, so leave the time alone.
    if (hasMeasuredAnyone || this.counted.length === 0)
      this.assumedCurrentAtMs = nowMs - NEW_MEMBER_LAG_ROUNDS * roundLengthMs;
  }

  // Which members are asked.

  withOutstandingProof(): NodeId[] {
    return this.counted.filter((node) => this.watermarks.get(node)?.outstandingSinceMs !== undefined);
  }

  /** Queues a member ahead of its turn, for example because a peer asked about it or reported it late. */
  askNextRound(node: NodeId): void {
    this.#queued.add(node);
  }

  /**
   * Returns the members to ask in this round, and empties the queue. `scope` selects either all askable members or the
   * next few in turn. Members that owe a proof, are queued or are down are added in both cases.
   */
  takeMembersToAsk(owingProof: readonly NodeId[], scope: "all" | "next-in-rotation"): Set<NodeId> {
    const inScope = scope === "all" ? this.askable : this.#nextInRotation();
    // A member that is down cannot receive the request. Include it anyway, so that the missing proof shows up as lag.
    const queuedOrDown = this.counted.filter(
      (node) => (this.askable.has(node) && this.#queued.has(node)) || this.#isDown(node),
    );
    this.#queued.clear();
    return new Set([...owingProof, ...inScope, ...queuedOrDown]);
  }

  /** With 20 members and 8 per round, the rounds ask members 1-8, then 9-16, then 17-20 and 1-4. */
  #nextInRotation(): NodeId[] {
    const perRound = this.#agent.config.marksPerRound;
    const members = [...this.askable];
    if (members.length <= perRound) return members;
    const start = this.#rotationIndex % members.length;
    this.#rotationIndex = start + perRound;
    // Doubling the list lets the slice wrap around its end.
    return [...members, ...members].slice(start, start + perRound);
  }
}
