/**
 * Measures replication lag, so that the agent can say how out of date its replica may be. Once a second (a round), it
 * asks some members for their latest version, which is the number of their last transaction. When that version has
 * arrived here, the replica provably has every write that the member had made when it was asked. A missing response
 * therefore counts as lag just like a missing version, and no clocks need to be compared.
 *
 *   mark-want ──►   the time of the request (`stamp`), and the members whose proofs are overdue here
 *   ◄── mark        the same stamp and the responder's latest version; how current the responder is with those
 *                   members and with the ones that it finds late; and who has just written, to be asked out of turn
 *
 * A member whose proof is overdue is late. `verdict.ts` decides from the late members whether the whole replica is
 * stale. The reasons for this design are in ops/decisions/0062-measure-freshness-by-replication.md.
 */
import { hlcToMs, isUpFor, type NodeId, type Now, type OriginId, originNode } from "@patina/base";
import { encodeFrame, type Frame, type FreshnessMark, MARKS_MAX } from "@patina/gossip";
import type { Member } from "@patina/membership";
import type { AgentConfig } from "../config.js";
import { isUp, type PeerSelection } from "../peer-selection.js";
import type { DatabasePort } from "../ports.js";
import type { Effect } from "../protocol.js";
import type { Delivery } from "../streams/delivery.js";
import type { PeerStreams } from "../streams/peer-streams.js";
import { LagReports } from "./lag-reports.js";
import { Lapses } from "./lapses.js";
import { type DepartedMember, ReturnedMembers } from "./returned-members.js";
import { FRESH, type Freshness, isSignificantChange, type LateMember, verdictOf } from "./verdict.js";
import { Watermark } from "./watermark.js";

export interface FreshnessMonitorParts {
  readonly node: NodeId;
  readonly database: DatabasePort;
  readonly config: AgentConfig;
  readonly streams: PeerStreams;
  readonly delivery: Delivery;
  readonly peers: PeerSelection;
}

/** A member is late once its proof is this many rounds overdue, so in the second round after the request. */
const LATE_AFTER_ROUNDS = 1.5;
/** How long a peer's report about a third member stays valid. Every peer is asked again within that time. */
const REPORT_LIFETIME_ROUNDS = 20;
/**
 * A large cluster asks only a sample of its members. Each late member in the sample counts double, so that an unlucky
 * sample cannot hide a network partition into two halves.
 */
const SAMPLE_MARGIN = 2;

export class FreshnessMonitor {
  readonly lapses = new Lapses();
  readonly returns = new ReturnedMembers();
  readonly #parts: FreshnessMonitorParts;
  /** For each measured member, the time up to which this replica has its writes, and any outstanding request. */
  readonly #watermarks = new Map<NodeId, Watermark>();
  /** Members that this agent has no stream to, and that peers have reported as late. */
  readonly #reportedLate = new Map<NodeId, { readonly currentAtMs: number; readonly untilMs: number }>();
  readonly #lagReports = new LagReports();
  /**
   * Members to ask out of turn in the next round, for example because a peer asked about them or reported them late.
   */
  readonly #askNextRound = new Set<NodeId>();
  /** The other members that count towards a majority, as of the last round. */
  #counted: readonly NodeId[] = [];
  /** The counted members that are up, and to which this agent keeps a stream. */
  #askable: ReadonlySet<NodeId> = new Set();
  /** For a member that has given no proof yet, the replica is assumed to be current up to this time. */
  #floorMs = 0;
  /** When the last round ran. */
  #roundMs = 0;
  #lastPieceMs = -Infinity;
  /** The position in `#askable` at which the next round's requests begin. */
  #turn = 0;
  /** `held.revision` at the last round and at the one before. */
  #heldRevisions: readonly [number, number] = [Infinity, Infinity];
  freshness: Freshness = FRESH;
  /** The factor by which an overloaded host lengthens both its rounds and its timeouts. */
  slowdown = 1;

  constructor(parts: FreshnessMonitorParts) {
    this.#parts = parts;
  }

  get #everyMs(): number {
    return this.#parts.config.markEveryMs * this.slowdown;
  }

  /** Schedules the first round. Until there are proofs, the replica counts as being as old as its newest change. */
  start({ monotonicMs, wallMs }: Now): Effect[] {
    const newestMs = hlcToMs(this.#parts.database.highWater());
    this.#floorMs = monotonicMs - (newestMs === 0 ? 0 : Math.max(0, wallMs - newestMs));
    this.#roundMs = monotonicMs;
    const { database, node: self } = this.#parts;
    // A replica that cannot write starts as stale, unless it is the only member. Its first comparison with a peer
    // requests no changes, and so does not show that it has caught up.
    if (database.refusesWrites !== true || database.members.voters().every((node) => node === self))
      return [this.#wake()];
    return [...this.#publish({ ...FRESH, staleSinceMs: this.#floorMs }), this.#wake()];
  }

  /**
   * Checks which announced versions have arrived, sends the next requests, and re-evaluates the replica's freshness.
   */
  onRound({ monotonicMs: nowMs }: Now): Effect[] {
    const dueMs = this.#roundMs + this.#everyMs;
    // A process that was paused has received nothing meanwhile, so its requests count from when they were due.
    const wasPaused = nowMs - dueMs >= LATE_AFTER_ROUNDS * this.#everyMs;
    this.returns.update(this.#departed(), nowMs);
    this.#updateMembers();
    const { database, peers } = this.#parts;
    this.#lagReports.keep((node) => this.#askable.has(node) && !this.freshness.late.has(node));
    const isDown = (node: NodeId): boolean => !peers.up().has(node) && database.members.roster().includes(node);
    this.lapses.onRound(this.#askable, isDown, nowMs, nowMs - REPORT_LIFETIME_ROUNDS * this.#everyMs);
    for (const [node, watermark] of this.#watermarks) {
      this.#noteRefusal(node, watermark);
      if (watermark.isStale) this.#askNextRound.add(node);
      watermark.advance(this.#parts.database.held, nowMs);
      if (wasPaused) this.#discountPause(node, watermark, nowMs - dueMs, nowMs);
    }
    const awaitedMembers = this.#counted.filter((node) => this.#watermarks.get(node)?.openSinceMs !== undefined);
    // A newly missing response may be the first sign of a network partition, so all members are asked at once.
    const hasNewSilence = awaitedMembers.some((node) => this.#watermarks.get(node)?.firstAskedMs === this.#roundMs);
    const membersToAsk = new Set([
      ...awaitedMembers,
      ...(hasNewSilence || wasPaused ? this.#askable : this.#nextInTurn()),
    ]);
    for (const node of this.#counted) {
      const isQueued = this.#askable.has(node) && this.#askNextRound.has(node);
      // A member that is down cannot receive a request, but still becomes late like any other.
      if (isQueued || !this.#parts.peers.up().has(node)) membersToAsk.add(node);
    }
    this.#askNextRound.clear();
    this.#roundMs = nowMs;
    this.#heldRevisions = [this.#parts.database.held.revision, this.#heldRevisions[0]];
    // The request names members whose proofs are outstanding, because the responder may be able to supply them.
    const membersToAskAbout = awaitedMembers.filter((node) => this.#askable.has(node)).slice(0, MARKS_MAX);
    const question = encodeFrame({ kind: "mark-want", stamp: Math.floor(nowMs), nodes: membersToAskAbout });
    const sent = [...membersToAsk].flatMap((node) => this.#ask(node, question, nowMs, wasPaused ? dueMs : nowMs));
    const news = this.#evaluate(nowMs);
    const hasProof = [...this.#watermarks.values()].some(({ currentAtMs }) => currentAtMs !== undefined);
    // While the replica is demonstrably current, keep the assumed time for new members only a few rounds in the past.
    if (this.freshness.staleSinceMs === undefined && (hasProof || this.#counted.length === 0))
      this.#floorMs = nowMs - (LATE_AFTER_ROUNDS + 2) * this.#everyMs;
    return [...sent, ...news, this.#wake()];
  }

  /** Responds to a peer's `mark-want`. */
  answer(from: NodeId, { stamp, nodes }: Extract<Frame, { kind: "mark-want" }>, now: Now): Effect[] {
    const { database, streams } = this.#parts;
    const { late, staleSinceMs, isStuck } = this.freshness;
    const isStale = staleSinceMs !== undefined;
    for (const node of nodes) if (this.#askable.has(node)) this.#askNextRound.add(node);
    // A stale replica does not report late members, because healthy members would look late to it.
    const others = new Set([...nodes, ...(isStale ? [] : late.keys())]);
    // The first mark is always about this member itself. The rest pass on its proofs about other members.
    const marks: FreshnessMark[] = [{ origin: database.origin, head: this.#headOf(database.origin), ageMs: 0 }];
    for (const node of others) {
      const proven = this.#askable.has(node) ? this.#watermarks.get(node)?.proven : undefined;
      if (proven === undefined || node === from || marks.length > MARKS_MAX) continue;
      const mark = { origin: proven.origin, head: proven.head, ageMs: Math.ceil(now.monotonicMs - proven.atMs) };
      marks.push(late.has(node) && !isStale ? { ...mark, isLate: true } : mark);
    }
    const recentWriters = database.held.changedSince(this.#heldRevisions[1]).slice(0, MARKS_MAX);
    const heads = new Map(recentWriters.map((origin) => [origin, this.#headOf(origin)]));
    const flags = { isStale, isStuck, lapses: this.lapses.own };
    const lapses = this.#parts.delivery.isRelayed ? this.lapses.toForward(from, now.monotonicMs) : [];
    return [
      ...streams.send(from, "control", encodeFrame({ kind: "mark", stamp, ...flags, marks, heads })),
      ...(lapses.length === 0 ? [] : streams.send(from, "control", encodeFrame({ kind: "lapses", stamp, lapses }))),
    ];
  }

  onAnswer(from: NodeId, frame: Extract<Frame, { kind: "mark" | "lapses" }>, now: Now): Effect[] {
    if (frame.kind === "mark") return this.#onMark(from, frame, now);
    const others = frame.lapses.filter(({ node }) => node !== this.#parts.node);
    // The stamp echoes the time of this agent's request, so one from the future is not a valid response.
    if (frame.stamp <= now.monotonicMs) this.lapses.onForwarded(others, frame.stamp);
    return [];
  }

  #onMark(
    from: NodeId,
    { stamp, isStale, isStuck, lapses, marks, heads }: Extract<Frame, { kind: "mark" }>,
    now: Now,
  ): Effect[] {
    const nowMs = now.monotonicMs;
    const sender = this.#watermarks.get(from);
    if (stamp > nowMs || sender === undefined) return [];
    sender.isStale = isStale;
    sender.isStuck = isStuck;
    // The first mark has the sender's own latest version.
    if (marks[0] !== undefined)
      this.lapses.onReport(from, lapses, { ...marks[0], atMs: stamp }, this.#parts.database.held);
    // The stamp was rounded down to whole milliseconds, so restore the exact time of the round.
    const askedMs = stamp === Math.floor(this.#roundMs) ? this.#roundMs : stamp;
    const lags = marks.flatMap(({ origin, ageMs, isLate }) => (isLate ? [[originNode(origin), ageMs] as const] : []));
    this.#lagReports.note(from, new Map(lags));
    // The reporter is asked again in the next round, so that its report ends as soon as the lag does.
    if (lags.some(([node]) => this.#parts.delivery.isRelayed && !this.#askable.has(node))) this.#askNextRound.add(from);
    for (const { origin, head, ageMs, isLate } of marks) {
      const node = originNode(origin);
      const atMs = askedMs - ageMs;
      if (isLate === true) this.#hearOfLate(node, atMs, nowMs);
      const watermark = this.#watermarks.get(node);
      // A mark is used only if a proof for its member is outstanding.
      if (watermark?.openSinceMs === undefined) continue;
      // Do not let a stale peer prove that this replica is current with a third member. With a wrong MTU, small frames
      // still arrive while rows do not. The peer could then clear all idle members on its side, and the remaining
      // writers would be too few for this replica to count as stale.
      if (isStale && node !== from && this.#headOf(origin) >= head) continue;
      // A mark about a third member is also an offer, since the sender has versions that could be fetched from it.
      watermark.announce({ origin, head, atMs }, node === from ? undefined : nowMs);
      watermark.advance(this.#parts.database.held, nowMs);
    }
    // `heads` names recent writers. If their versions are missing here, a proof becomes due out of turn.
    for (const [origin, head] of heads) {
      const node = originNode(origin);
      if (this.#askable.has(node) && this.#headOf(origin) < head) this.#watermarkOf(node).noteDue(askedMs, nowMs);
    }
    // Members become late only in a round, but a response can clear that immediately.
    const concernsLateMember = marks.some(({ origin }) => this.freshness.late.has(originNode(origin)));
    return concernsLateMember ? this.#evaluate(nowMs, true) : [];
  }

  /**
   * Whether this replica has caught up with a member at least once since that member joined or returned. With
   * `untilMs`, it must have all the member's writes up to that time. In a large cluster, a member that this agent never
   * asks counts as caught up, unless several peers have measured a greater lag for it.
   */
  hasCaughtUpWith(node: NodeId, untilMs = -Infinity): boolean {
    const { delivery } = this.#parts;
    const currentAtMs = this.#watermarks.get(node)?.currentAtMs;
    if (currentAtMs !== undefined && currentAtMs >= untilMs) return true;
    const isUnasked = delivery.isRelayed && !delivery.keepsStreamTo(node);
    return isUnasked && !this.#lagReports.exceeds(node, this.#roundMs - untilMs);
  }

  /** Counts a received snapshot piece as progress, because a merge records no versions until it has finished. */
  noteSnapshotPiece({ monotonicMs }: Now): void {
    this.#lastPieceMs = monotonicMs;
  }

  /**
   * Adjusts a member's stall timer after this process was paused. For a running member, only the pause is subtracted,
   * because a host that pauses often would otherwise never report a stall. For a dead member the timer restarts,
   * because that member would otherwise count as stalled until the others have responded.
   */
  #discountPause(node: NodeId, watermark: Watermark, pauseMs: number, nowMs: number): void {
    watermark.progressMs = this.#askable.has(node) ? Math.min(nowMs, watermark.progressMs + pauseMs) : nowMs;
  }

  #headOf(origin: OriginId): number {
    return this.#parts.database.held.get(origin)?.head ?? 0;
  }

  /** The members that have a departure record but have not been evicted. */
  #departed(): DepartedMember[] {
    const { database, peers } = this.#parts;
    const { late, staleSinceMs } = this.freshness;
    return [...this.#watermarks].flatMap(([node, { currentAtMs }]) => {
      const departure = database.members.departure(node);
      if (departure === undefined || database.members.isNodeEvicted(node)) return [];
      const isDownWhileReplicaIsFresh = !peers.up().has(node) && late.has(node) && staleSinceMs === undefined;
      const isGone = isDownWhileReplicaIsFresh || peers.member(node)?.state === "left";
      return { node, hlc: departure.hlc, ranAtMs: currentAtMs, isGone };
    });
  }

  #updateMembers(): void {
    const { node: self, database, peers, delivery } = this.#parts;
    const knownMembers = new Set([...database.members.voters(), ...this.returns.nodes, ...peers.up().keys()]);
    this.#counted = [...knownMembers].filter((node) => node !== self && peers.member(node)?.state !== "left");
    this.#askable = new Set(this.#counted.filter((node) => delivery.keepsStreamTo(node) && peers.up().has(node)));
    for (const node of this.#watermarks.keys()) {
      // A member that is down keeps its watermark, because it may still be writing behind a network partition.
      const isAbsent = knownMembers.has(node) && !peers.up().has(node) && peers.member(node)?.state !== "left";
      if (!this.#askable.has(node) && !isAbsent) this.#watermarks.delete(node);
    }
  }

  /** Returns the next `marksPerRound` members to ask, wrapping around at the end of the list. */
  #nextInTurn(): NodeId[] {
    const members = [...this.#askable];
    const { marksPerRound } = this.#parts.config;
    if (members.length <= marksPerRound) return members;
    const start = this.#turn % members.length;
    this.#turn = start + marksPerRound;
    return [...members, ...members].slice(start, start + marksPerRound);
  }

  #ask(node: NodeId, question: Uint8Array, nowMs: number, dueMs: number): Effect[] {
    const { streams } = this.#parts;
    const watermark = this.#watermarkOf(node);
    watermark.noteAsked(nowMs, dueMs);
    return streams.isReachable(node) ? streams.send(node, "control", question) : [];
  }

  #watermarkOf(node: NodeId): Watermark {
    const watermark = this.#watermarks.get(node) ?? new Watermark(this.#floorMs);
    this.#watermarks.set(node, watermark);
    return watermark;
  }

  /**
   * Handles a peer's report of a late member. This agent checks for itself if it can, and otherwise believes the
   * report.
   */
  #hearOfLate(node: NodeId, currentAtMs: number, nowMs: number): void {
    if (this.#askable.has(node)) this.#askNextRound.add(node);
    else if (this.#parts.peers.up().has(node))
      this.#reportedLate.set(node, { currentAtMs, untilMs: nowMs + REPORT_LIFETIME_ROUNDS * this.#everyMs });
  }

  /**
   * Recomputes the replica's freshness. With `onlyAlreadyLate`, a measured member can stop being late, but cannot
   * become late.
   */
  #evaluate(nowMs: number, onlyAlreadyLate = false): Effect[] {
    const { peers, delivery } = this.#parts;
    const late = [...this.#watermarks].flatMap(([node, watermark]) =>
      onlyAlreadyLate && !this.freshness.late.has(node) ? [] : (this.#lateness(node, watermark, nowMs) ?? []),
    );
    for (const [node, { currentAtMs, untilMs }] of this.#reportedLate) {
      if (nowMs > untilMs || this.#watermarks.has(node)) this.#reportedLate.delete(node);
      else late.push({ node, currentAtMs, kind: "told", isOffered: false, isStalled: false });
    }
    // In a large (relayed) cluster, each member that is asked stands for several that are not.
    const weight = delivery.isRelayed ? (SAMPLE_MARGIN * peers.up().size) / Math.max(1, this.#askable.size) : 1;
    const stuck = [...this.#askable].filter((node) => this.#watermarks.get(node)?.isStuck === true);
    const isUneven = late.length > 0 || [...this.#askable].some((node) => this.#watermarks.get(node)?.isStale);
    return this.#publish({ ...verdictOf(late, { members: this.#counted.length + 1, weight }), stuck, isUneven });
  }

  #publish(freshness: Freshness): Effect[] {
    if (!isSignificantChange(this.freshness, freshness)) return [];
    const before = this.freshness;
    this.freshness = freshness;
    return [{ kind: "event", event: { kind: "freshness", freshness, before } }];
  }

  /** Describes a member that is late, or returns undefined if it is not. */
  #lateness(node: NodeId, watermark: Watermark, nowMs: number): LateMember | undefined {
    const lateAfterMs = LATE_AFTER_ROUNDS * this.#everyMs;
    // A replica that cannot write assumes nothing: every member is late until it has given a proof.
    const isUnproven = this.#parts.database.refusesWrites === true && watermark.currentAtMs === undefined;
    if (!isUnproven && watermark.overdueMs(nowMs, this.#everyMs) < lateAfterMs) return undefined;
    const progressMs = Math.max(watermark.progressMs, this.#lastPieceMs);
    // Allow a moment to fetch a version that a third member has. A replica that is already stale gets no such grace, or
    // it would count as current the instant that a network partition heals.
    const fetchMs = this.freshness.staleSinceMs === undefined ? lateAfterMs - this.#everyMs : 0;
    return {
      node,
      currentAtMs: watermark.currentAtMs ?? watermark.assumedMs,
      kind: this.#kindOf(node, watermark),
      isOffered: nowMs - (watermark.offeredSinceMs ?? Infinity) >= fetchMs,
      isStalled: nowMs - progressMs >= this.#parts.config.stalledAfterMs * this.slowdown,
    };
  }

  /**
   * Classifies a late member. It has `ended` if it is unknown or its process has exited, was `asked` if it is up and
   * this agent asks it directly, and is otherwise `silent`.
   */
  #kindOf(node: NodeId, { hasEnded }: Watermark): LateMember["kind"] {
    const member = this.#memberOf(node);
    if (member === undefined || (!isUpFor("work", member.state) && hasEnded === true)) return "ended";
    return this.#askable.has(node) && isUp(member) ? "asked" : "silent";
  }

  /**
   * Decides whether a refused connection means that the member's process has exited. An exiting process closes its
   * streams immediately, so the refusal comes before the member is late. Behind a firewall that rejects packets, the
   * streams go silent long before a new connection is refused, and the process may still be running.
   */
  #noteRefusal(node: NodeId, watermark: Watermark): void {
    const address = watermark.openSinceMs === undefined ? undefined : this.#memberOf(node)?.address;
    if (address === undefined || !this.#parts.streams.hasRefused(address)) watermark.hasEnded = undefined;
    // Decide only at the first refusal. The process has exited if the member was not yet late, or never gave a proof.
    else watermark.hasEnded ??= watermark.currentAtMs === undefined || !this.freshness.late.has(node);
  }

  #memberOf(node: NodeId): Member | undefined {
    const { peers } = this.#parts;
    return peers.member(node) ?? peers.former().find(({ nodeId }) => nodeId === node);
  }

  #wake(): Effect {
    return { kind: "wake", afterMs: this.#everyMs, timer: { kind: "marks" } };
  }
}
