/**
 * The replication logic of one cluster member. `Agent` connects the streams to the other members with the local replica
 * of the data, and routes each event to the component that handles it.
 *
 *   membership changes ─► open and close streams
 *   frames ─────────────► FrameRouter (checks sender) ───► replica ─► database
 *   local writes ────────────────────────────────────────► replica ─► database
 *
 * A stream is a connection to another member, and a frame is one message on it. In a small cluster, every member has a
 * stream to every other. A large cluster (`isRelayed`) keeps fewer streams, and passes changes on through relays.
 *
 * The class has no clock, randomness or I/O of its own, so production and the simulator run the same code: they call
 * `handle(input, now)` and carry out the returned effects. Failure detection (membership) is separate, and has its own
 * thread in production, because a node with a busy database must not look dead.
 */
import { coordinatorAmong, type NodeId, type Now, unreachable } from "@patina/base";
import type { ProcessStart } from "@patina/gossip";
import type { Member, MemberState } from "@patina/membership";
import { SeedDialer } from "./streams/seed-dialer.js";
import type { AgentOptions } from "./agent-options.js";
import type { AgentConfig } from "./config.js";
import { Delivery } from "./streams/delivery.js";
import { PeerStreams } from "./streams/peer-streams.js";
import { DuplicatePeerDetector } from "./streams/duplicate-peer.js";
import { DuplicateSelfDetector } from "./streams/duplicate-self.js";
import { SupersededState } from "./streams/superseded-state.js";
import { FrameRouter, refusalEvent } from "./frame-router.js";
import { FreshnessMonitor } from "./freshness/freshness-monitor.js";
import type { Freshness } from "./freshness/verdict.js";
import { Joining } from "./joining.js";
import { isSameProcess, isUp, PeerSelection } from "./peer-selection.js";
import type { AgentTimer, Effect, Input, MemberInput, StreamId } from "./protocol.js";
import { Reachability } from "./streams/reachability.js";
import type { RememberedMember } from "./remembered.js";
import type { MembersSeen } from "./replica/eviction.js";
import { Replica } from "./replica/replica.js";
import type { ReplicaEffect } from "./replica/replica-effect.js";
import { RotatingSync } from "./streams/rotating-sync.js";

/**
 * The timers that look for lost changes. An overloaded host slows them down, because a missing change is then far more
 * likely to be late than lost.
 */
const REPAIR_TIMERS = new Set<AgentTimer["kind"]>(["sync", "heads", "pull"]);

export class Agent {
  readonly #node: NodeId;
  readonly #config: AgentConfig;
  /** The other members, and which of them are up. */
  readonly #peers: PeerSelection;
  readonly #streams: PeerStreams;
  /** Chooses the members that get a permanent stream, and sends changes to them. */
  readonly #delivery: Delivery;
  /** Opens temporary streams to the remaining members in turn. */
  readonly #rotatingSync: RotatingSync;
  readonly #seedDialer: SeedDialer;
  // After a host is cloned, two processes share a node id, and the later one supersedes the earlier. These three parts
  // detect and track that.
  readonly #duplicatePeers: DuplicatePeerDetector;
  readonly #supersededState: SupersededState;
  readonly #duplicateSelf: DuplicateSelfDetector;
  /** Asks peers which members they can reach. */
  readonly #reachability: Reachability;
  readonly #replica: Replica;
  /** Measures how far the replica lags behind the other members. */
  readonly #freshnessMonitor: FreshnessMonitor;
  #isStreamUpdateDue = false;
  /** Set once the agent has caught up with a peer, or has found that it is alone. */
  #hasSynced: boolean;
  /** The factor by which an overloaded host lengthens the intervals of its periodic work. */
  #slowdown = 1;
  /** Makes an agent that started with an empty database wait for its cluster's data. */
  readonly #joining: Joining;
  readonly #frameRouter: FrameRouter;

  constructor({ cluster, self, seeds, isNewcomer = false, remembered = [], database, config, rng }: AgentOptions) {
    const node = self.nodeId;
    this.#node = node;
    this.#config = config;
    this.#streams = new PeerStreams(self, cluster, config);
    this.#seedDialer = new SeedDialer([...seeds, ...remembered.map(({ address }) => address)], this.#streams, config);
    this.#duplicatePeers = new DuplicatePeerDetector(this.#streams);
    this.#supersededState = new SupersededState(self, config);
    this.#duplicateSelf = new DuplicateSelfDetector(self, this.#streams, this.#supersededState, config);
    this.#reachability = new Reachability(this.#streams);
    this.#delivery = new Delivery(node, this.#streams, config, rng.fork());
    this.#peers = new PeerSelection(node, database, this.#streams, this.#delivery, config);
    for (const member of remembered) this.#peers.noteFormer(member);
    this.#freshnessMonitor = new FreshnessMonitor({
      node,
      database,
      config,
      streams: this.#streams,
      delivery: this.#delivery,
      peers: this.#peers,
    });
    this.#rotatingSync = new RotatingSync(node, this.#streams, config, () => this.#replica.hasManyTombstones);
    const downAtLastStopMs = new Map(remembered.map(({ nodeId, goneForMs = 0 }) => [nodeId, goneForMs]));
    this.#joining = new Joining(database, isNewcomer, seeds);
    this.#replica = new Replica(database, config, rng, { downAtLastStopMs, seeds, joining: this.#joining });
    this.#hasSynced = seeds.length === 0;
    this.#frameRouter = new FrameRouter({
      config,
      streams: this.#streams,
      peers: this.#peers,
      duplicatePeers: this.#duplicatePeers,
      duplicateSelf: this.#duplicateSelf,
      supersededState: this.#supersededState,
      reachability: this.#reachability,
      freshnessMonitor: this.#freshnessMonitor,
      joining: this.#joining,
      replica: this.#replica,
    });
  }

  /** All other known members, including dead ones, sorted by node id. */
  members(): readonly Member[] {
    return this.#peers.members();
  }

  /** What the next start of this node needs to know about the other members. */
  remember(now: Now): RememberedMember[] {
    return [...this.#peers.former(), ...this.members()].map((member) => ({
      ...member,
      goneForMs: this.#replica.goneForMs(member.nodeId, now),
    }));
  }

  /** Members with a stream that is ready for frames. */
  reachable(): readonly NodeId[] {
    return this.#streams.reachable();
  }

  /**
   * Whether the agent has caught up with a peer since it started, or has found that there is none because it has no
   * seeds or nobody responds. An agent that is joining with an empty database always needs a peer. The result is false
   * in a process that has been superseded.
   */
  get hasSynced(): boolean {
    return this.#hasSynced && !this.isJoining && this.supersededBy === undefined;
  }

  /** The latest measurement of how far the replica is behind the other members. */
  get freshness(): Freshness {
    return this.#freshnessMonitor.freshness;
  }

  /** Expired leases that this member or others could not write to their databases. */
  get lapses(): Pick<FreshnessMonitor["lapses"], "asked" | "heard" | "own"> {
    return this.#freshnessMonitor.lapses;
  }

  hasCaughtUpWith(node: NodeId, untilMs?: number): boolean {
    return this.#freshnessMonitor.hasCaughtUpWith(node, untilMs);
  }

  /** Whether this agent started with an empty database, and is still waiting to catch up with its cluster. */
  get isJoining(): boolean {
    return this.#joining.isWaiting;
  }

  /** The later process that runs with this node's id and has superseded this one, if any. */
  get supersededBy(): ProcessStart | undefined {
    return this.#supersededState.supersededBy;
  }

  /** Whether the agent is accepting writes although no peer has confirmed that its database is not an old copy. */
  get isUnconfirmed(): boolean {
    return this.#replica.isUnconfirmed;
  }

  /** Whether local writes are waiting for peers to confirm that the database is not an old copy. */
  get defersWrites(): boolean {
    return this.#replica.defersWrites;
  }

  /**
   * Returns a writer whose changes are still missing here although peers have had them for a minute, if there is one.
   */
  overdue(now: Now): ReturnType<Replica["overdue"]> {
    return this.#replica.overdue(now);
  }

  /** The size of the received changes that are waiting to be applied. */
  get parkedBytes(): number {
    return this.#replica.parkedBytes;
  }

  /**
   * How many times since startup the agent has found versions whose tombstones can be purged. The count stops growing
   * while any recorded member fails to report its versions.
   */
  get stableRounds(): number {
    return this.#replica.stableRounds;
  }

  /** Whether an anti-entropy round at this time would sync the database to disk. */
  syncsAt(now: Now): boolean {
    return this.#replica.syncsAt(now);
  }

  handle(input: Input, now: Now): Effect[] {
    switch (input.kind) {
      case "start":
        return [
          ...this.#freshnessMonitor.start(now),
          ...this.#routeReplicaEffects(this.#replica.start(now)),
          ...this.#scheduleAloneCheck(),
        ];
      case "member":
      case "forgotten":
      case "fitness":
      case "slowdown":
      case "own-seed":
        return this.#onMembershipInput(input);
      case "doubted":
        // The global index servers (routers) may know agents of this region of which this database has no record.
        this.#joining.clusterMayExist = input.isDoubted;
        return [];
      case "stream-opened":
        return this.#streams.onOpened(input.stream, input.direction, input.node);
      case "stream-frame":
        return this.#frameRouter.onFrame(input.stream, input.bytes, now, {
          routeReplicaEffects: (effects) => this.#routeReplicaEffects(effects),
          releaseWrites: () => this.#releaseWrites(now),
        });
      case "stream-flushed": {
        // `caughtUp` is a peer whose overflowed send queue has now drained. It has missed changes, so compare with it.
        const { effects, caughtUp } = this.#streams.onFlushed(input.stream, input.bytes);
        if (caughtUp === undefined) return effects;
        return [...effects, ...this.#routeReplicaEffects(this.#replica.compareWith(caughtUp, now))];
      }
      case "stream-closed":
        return this.#onClosed(input.stream, input.isRefused);
      case "refused":
        return [refusalEvent(input.from, { reason: `${input.transport}: ${input.reason}, ${input.times}×` })];
      case "write":
        return this.#routeReplicaEffects(this.#replica.write(input.writes, now));
      case "wake":
        return [...this.#onWake(input.timer, now), ...this.#releaseWrites(now)];
      default:
        return unreachable(input);
    }
  }

  #onMembershipInput(input: MemberInput): Effect[] {
    switch (input.kind) {
      case "member":
        return this.#onMemberChanged(input.member, input.previous);
      case "forgotten":
        this.#peers.onForgotten(input.node);
        return [];
      case "fitness": // A slow or unstable member is unfit to relay changes.
        this.#peers.onFitness(input.node, input.isFit);
        return [...this.#updateStreamsSoon(), { kind: "event", event: input }];
      case "slowdown":
        this.#slowdown = input.factor;
        this.#freshnessMonitor.slowdown = input.factor;
        return [];
      case "own-seed": // A seed has turned out to be this agent's own address.
        this.#joining.noteOwnSeed(input.seed);
        return [];
      default:
        return unreachable(input);
    }
  }

  #onMemberChanged(member: Member, previous: MemberState | undefined): Effect[] {
    // A switch between alive and suspect affects no stream. It happens often in a large cluster, so skip the update.
    const keepsSameStreams =
      this.#delivery.isRelayed && isUp(member) && isSameProcess(this.#peers.up().get(member.nodeId), member);
    this.#peers.onMember(member);
    const effects: Effect[] = [];
    if (!isUp(member)) effects.push(...this.#streams.disconnect(member.nodeId));
    // If a dead member is back, the network path to other members may be working again too.
    if (previous === "dead" && isUp(member)) effects.push(...this.#streams.redialAll());
    if (!keepsSameStreams) effects.push(...this.#updateStreamsSoon());
    effects.push({ kind: "event", event: { kind: "member", member, previous } });
    return effects;
  }

  #onWake(timer: AgentTimer, now: Now): Effect[] {
    switch (timer.kind) {
      case "alone":
        return this.#checkIfAlone();
      case "marks": // A round of lag measurement.
        return [...this.#streams.onRound(), ...this.#freshnessMonitor.onRound(now)];
      case "greeting":
        return this.#streams.onGreetingDue(timer.stream);
      case "update-streams":
        return this.#updateStreams();
      case "redial":
        return this.#streams.redial(timer.node);
      case "sync": // A round of anti-entropy, which also drives the other periodic work.
        return [
          ...this.#rotateTemporaryStream(now),
          ...this.#duplicateSelf.onRound(now),
          ...this.#seedDialer.next(this.members(), this.#seesNoPeer, now),
          ...this.#updateMemberTable(now),
          ...this.#routeReplicaEffects(this.#replica.onWake(timer, this.#peers.syncPeers(), now)),
        ];
      default:
        return this.#routeReplicaEffects(this.#replica.onWake(timer, [], now));
    }
  }

  /** An agent that has waited for its peers and found none has nobody to catch up with, so it counts as synced. */
  #checkIfAlone(): Effect[] {
    this.#joining.noteWaited();
    if (this.isJoining) return this.#scheduleAloneCheck();
    // If a later process with this node's id has been reported, the members may simply be ignoring this one.
    const mayBeIgnored = this.#supersededState.isContested;
    if (this.#seesNoPeer && !mayBeIgnored) this.#hasSynced = true;
    return this.#scheduleAloneCheck();
  }

  /** Having no streams is not enough, because a live member without a stream may have newer data. */
  get #seesNoPeer(): boolean {
    return !this.#peers.isAnyUp && this.#streams.reachable().length === 0;
  }

  /** Updates the streams. A large cluster waits briefly, so that one update covers many members that join at once. */
  #updateStreamsSoon(): Effect[] {
    if (this.#peers.count <= this.#config.gossip.directMembersMax) return this.#updateStreams();
    if (this.#isStreamUpdateDue) return [];
    this.#isStreamUpdateDue = true;
    return [{ kind: "wake", afterMs: this.#config.updateStreamsAfterMs, timer: { kind: "update-streams" } }];
  }

  #updateStreams(): Effect[] {
    this.#isStreamUpdateDue = false;
    const effects = this.#delivery.updateStreams(this.#peers.up(), (node) => this.#peers.isFit(node));
    this.#replica.isRelayed = this.#delivery.isRelayed;
    return effects;
  }

  /**
   * In a large cluster, opens a temporary stream to the next member that has no permanent one. An agent that still has
   * to catch up skips this, because these streams are too short-lived for catching up.
   */
  #rotateTemporaryStream(now: Now): Effect[] {
    const keepsStreamTo = (node: NodeId): boolean => this.#delivery.keepsStreamTo(node);
    if (!this.#delivery.isRelayed || !this.#hasSynced) return this.#rotatingSync.end(keepsStreamTo);
    return this.#rotatingSync.next(this.#peers.up(), keepsStreamTo, now, this.#slowdown);
  }

  /** Commits the writes that were deferred after a restart, once peers confirm that the database is not an old copy. */
  #releaseWrites(now: Now): Effect[] {
    if (!this.#replica.defersWrites) return [];
    const confirmingMembers = this.#peers.confirmingMembers(this.#replica.nodesThatMustConfirm());
    return this.#routeReplicaEffects(this.#replica.releaseWrites(confirmingMembers, now));
  }

  /** Sets the timer that checks whether this agent is alone, unless it has already caught up. */
  #scheduleAloneCheck(): Effect[] {
    return this.#hasSynced ? [] : [{ kind: "wake", afterMs: this.#config.aloneAfterMs, timer: { kind: "alone" } }];
  }

  /**
   * Records departures, and evicts members that have been down for too long. A live member also counts as down if all
   * members report that they have no stream to it. A large cluster skips that rule, because none of its members has
   * streams to all others.
   */
  #updateMemberTable(now: Now): Effect[] {
    const membersToReach = this.#delivery.isRelayed ? [] : [...this.#peers.up().keys()];
    const seen = this.#observeMembers(membersToReach, now);
    // Only the connected member with the lowest id asks the others which members they can reach.
    const hasLowestId = coordinatorAmong(this.#node, this.#streams.reachable()) === this.#node;
    const questions = hasLowestId ? this.#reachability.ask(membersToReach) : [];
    return [...questions, ...this.#routeReplicaEffects(this.#replica.updateMemberTable(seen, now))];
  }

  #observeMembers(membersToReach: readonly NodeId[], now: Now): MembersSeen {
    const lastHeardMsByLiveMember = this.#peers.lastHeardOfLive(now);
    // A member does not count as live if neither this agent nor any peer that has responded can reach it.
    for (const node of this.#reachability.unreached(membersToReach)) lastHeardMsByLiveMember.delete(node);
    return {
      heardOf: lastHeardMsByLiveMember,
      // Such a member is still spared until every peer has responded, because one of them may reach it.
      isGone: (node) => !membersToReach.includes(node) || this.#reachability.isUnreachedByAll(node),
      isMissed: (node) => this.#peers.isMissed(node), // Suspected, or disconnected.
      stateOf: (node) => this.#peers.member(node)?.state,
      returned: this.#freshnessMonitor.returnedMembers, // Seen running since their departure was recorded.
      isStale: this.freshness.staleSinceMs !== undefined,
    };
  }

  #onClosed(stream: StreamId, isRefused?: boolean): Effect[] {
    const { effects, node } = this.#streams.onClosed(stream, isRefused);
    if (node === undefined) return effects;
    this.#duplicatePeers.onClosed(stream, node);
    // The member may still be connected through another stream.
    if (this.#streams.isReachable(node)) return effects;
    this.#peers.onUnreachable(node);
    this.#reachability.forgetPeer(node);
    this.#replica.forgetPeer(node);
    return effects;
  }

  /** Converts the replica's effects, which address members, into the agent's effects, which address streams. */
  #routeReplicaEffects(effects: readonly ReplicaEffect[]): Effect[] {
    // `sendFrame` uses this set to treat this step's frames for one peer and queue as one message.
    const begunMessages = new Set<string>();
    return effects.flatMap((effect): Effect[] => {
      switch (effect.kind) {
        case "frame":
          return this.#delivery.sendFrame(effect.to, effect.frame, begunMessages);
        case "broadcast":
          return this.#delivery.broadcast(effect.changes, effect.isUrgent, this.#replica.isBusy);
        case "forward":
          return this.#delivery.forward(effect.changes, effect.interval);
        case "announce-heads":
          return this.#delivery.announceHeads(effect.heads);
        case "wake":
          return [
            REPAIR_TIMERS.has(effect.timer.kind) ? { ...effect, afterMs: effect.afterMs * this.#slowdown } : effect,
          ];
        case "event":
          return effect.event.kind === "synced" ? this.#onSynced(effect) : [effect];
        default:
          return [effect];
      }
    });
  }

  /** Handles the replica's report that it has caught up with a peer, and passes the event on if it counts. */
  #onSynced(syncedEvent: Effect): Effect[] {
    this.#joining.onSynced(() => [...this.#peers.up().keys()]);
    // Catching up with another empty agent does not count. But an agent may also still be joining because the routers
    // know further agents of the region. The event then counts, and `isJoining` keeps this agent unready.
    const mayHaveSyncedWithEmptyPeer = this.isJoining && !this.#joining.clusterMayExist;
    if (mayHaveSyncedWithEmptyPeer) return [];
    this.#hasSynced = true;
    return [syncedEvent];
  }
}
