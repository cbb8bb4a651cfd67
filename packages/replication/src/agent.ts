/**
 * The replication logic of one cluster member. `Agent` routes each input to the component that handles it, and decides
 * when the local replica of the data has caught up with the cluster (`hasSynced`).
 *
 *   membership changes ─► StreamUpkeep (opens and closes streams)
 *   frames ─────────────► FrameRouter (checks sender) ───► replica ─► database
 *   local writes ────────────────────────────────────────► replica ─► database
 *
 * A stream is a connection to another member, and a frame is one message on a stream.
 *
 * The class has no clock, randomness or I/O of its own, so production and the simulator run the same code: they call
 * `handle(input, now)` and carry out the returned effects. Failure detection runs separately, so that a node with a
 * busy database does not look dead, and its results arrive as inputs.
 */
import { isUpFor, type NodeId, type Now, unreachable } from "@patina/base";
import type { ProcessStart } from "@patina/gossip";
import type { Member } from "@patina/membership";
import { type AgentComponents, createComponents } from "./agent-components.ts";
import type { AgentOptions } from "./agent-options.ts";
import type { AgentConfig } from "./config.ts";
import { runEvictionRound } from "./eviction-round.ts";
import { FrameRouter, refusalEvent } from "./frame-router.ts";
import type { Lapses } from "./freshness/lapses.ts";
import type { Freshness } from "./freshness/verdict.ts";
import type { Joining } from "./joining.ts";
import type { PeerSelection } from "./peer-selection.ts";
import type { AgentTimer, Effect, Input, MemberInput } from "./protocol.ts";
import type { RememberedMember } from "./remembered.ts";
import type { Replica } from "./replica/replica.ts";
import type { ReplicaEffect } from "./replica/replica-effect.ts";
import { routeReplicaEffects } from "./replica-routing.ts";
import { StreamUpkeep } from "./stream-upkeep.ts";

export class Agent {
  readonly #components: AgentComponents;
  readonly #config: AgentConfig;
  readonly #replica: Replica;
  /** The other members, and which of them are up. */
  readonly #peers: PeerSelection;
  /** Makes an agent that started with an empty database wait for its cluster's data. */
  readonly #joining: Joining;
  readonly #streamUpkeep: StreamUpkeep;
  readonly #frameRouter: FrameRouter;
  /** Set once the agent has caught up with a peer, or is alone. The getter `hasSynced` adds two conditions. */
  #hasSynced: boolean;
  /** The factor by which an overloaded host lengthens the intervals of its periodic work. */
  #slowdown = 1;

  constructor(options: AgentOptions) {
    const components = createComponents(options);
    this.#components = components;
    this.#config = components.config;
    this.#replica = components.replica;
    this.#peers = components.peers;
    this.#joining = components.joining;
    this.#streamUpkeep = new StreamUpkeep(components);
    this.#frameRouter = new FrameRouter(components);
    this.#hasSynced = !knowsOfOthers(options);
  }

  handle(input: Input, now: Now): Effect[] {
    switch (input.kind) {
      case "start":
        return [
          ...this.#components.freshnessMonitor.start(now),
          ...this.#routeReplicaEffects(this.#replica.start(now)),
          ...this.#scheduleAloneCheck(),
        ];
      case "member":
      case "forgotten":
      case "fitness":
      case "silence":
      case "slowdown":
      case "own-seed":
        return this.#onMembershipInput(input);
      case "must-join":
        // `mustJoin` means that the global index lists agents in this region that this database does not know. This
        // agent may then have lost its disk, so it must wait for the cluster's data instead of founding a new cluster.
        this.#joining.clusterMayExist = input.mustJoin;
        return [];
      case "stream-opened":
        return this.#components.streams.onOpened(input.stream, input.direction, input.node);
      case "stream-frame":
        return this.#frameRouter.onFrame(input.stream, input.bytes, now, {
          routeReplicaEffects: (effects) => this.#routeReplicaEffects(effects),
          releaseWrites: () => this.#releaseWrites(now),
        });
      case "stream-flushed": {
        // `caughtUp` is set to a peer whose send queue had overflowed and has now drained. The peer missed changes
        // during the overflow, so the two replicas compare what they hold.
        const { effects, caughtUp } = this.#components.streams.onFlushed(input.stream, input.bytes);
        if (caughtUp === undefined) return effects;
        return [...effects, ...this.#routeReplicaEffects(this.#replica.compareWith(caughtUp, now))];
      }
      case "stream-closed":
        return this.#streamUpkeep.onClosed(input.stream, input.isRefused);
      case "refused": // The transport has rejected a sender, which is only reported.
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
        return this.#streamUpkeep.onMemberChanged(input.member, input.previous);
      case "forgotten": // Failure detection has dropped its record of a dead or departed member.
        this.#peers.onForgotten(input.node);
        return [];
      case "fitness": // A slow or unstable member is unfit to relay changes.
        this.#peers.onFitness(input.node, input.isFit);
        return [...this.#streamUpkeep.updateStreamsSoon(), { kind: "event", event: input }];
      case "silence": // It matters only to lookups, but must stay in order with the members' changes.
        return [{ kind: "event", event: input }];
      case "slowdown":
        this.#slowdown = input.factor;
        this.#components.freshnessMonitor.slowdown = input.factor;
        return [];
      case "own-seed": // A seed has turned out to be this agent's own address.
        this.#joining.noteOwnSeed(input.seed);
        return [];
      default:
        return unreachable(input);
    }
  }

  #onWake(timer: AgentTimer, now: Now): Effect[] {
    switch (timer.kind) {
      case "alone":
        return this.#endWaitIfNoneAhead(now);
      case "marks": // A round of lag measurement.
        return [...this.#components.streams.onRound(), ...this.#components.freshnessMonitor.onRound(now)];
      case "greeting": // The deadline for a new stream's handshake.
        return this.#components.streams.onGreetingDue(timer.stream);
      case "update-streams":
        return this.#streamUpkeep.updateStreams();
      case "redial":
        return this.#components.streams.redial(timer.node);
      case "sync": // A round of anti-entropy, which also drives the other periodic work.
        return [
          ...this.#streamUpkeep.rotateTemporaryStream(this.#hasSynced, this.#slowdown, now),
          ...this.#components.duplicateSelf.onRound(now),
          ...this.#components.seedDialer.dialNextIfDue(this.members(), this.#seesNoPeer, now),
          ...this.#updateMemberTable(now),
          ...this.#routeReplicaEffects(this.#replica.onWake(timer, this.#peers.peersToSyncWith(), now)),
        ];
      default: // The replica's other timers need no list of peers.
        return this.#routeReplicaEffects(this.#replica.onWake(timer, [], now));
    }
  }

  /** Records departures, evicts members that have long been down, and asks a peer which members it can reach. */
  #updateMemberTable(now: Now): Effect[] {
    const { questions, replicaEffects } = runEvictionRound(this.#components, now);
    return [...questions, ...this.#routeReplicaEffects(replicaEffects)];
  }

  /**
   * Commits the deferred local writes, if they need wait no longer. A restarted agent defers its writes until peers
   * confirm that its database is not an old copy.
   */
  #releaseWrites(now: Now): Effect[] {
    if (!this.#replica.defersWrites) return [];
    const confirmingMembers = this.#peers.confirmingMembers(this.#replica.nodesThatMustConfirm());
    return this.#routeReplicaEffects(this.#replica.releaseWrites(confirmingMembers, now));
  }

  /** Converts the replica's effects, which address members, into the agent's effects, which address streams. */
  #routeReplicaEffects(effects: readonly ReplicaEffect[]): Effect[] {
    return routeReplicaEffects(this.#components, effects, this.#slowdown, (event) => this.#onSynced(event));
  }

  // Readiness: an agent becomes ready by catching up with a peer, or by finding that no reachable peer is ahead.

  /**
   * Whether the agent has caught up with a peer since it started, or has found that it is alone. Always false while the
   * agent is joining, or if a later process has taken over this node's id.
   */
  get hasSynced(): boolean {
    return this.#hasSynced && !this.isJoining && this.supersededBy === undefined;
  }

  /** Whether a connected peer may have changes that this agent must fetch in order to catch up. */
  get isAnyPeerAhead(): boolean {
    return this.#replica.isAnyAhead(this.reachable());
  }

  /** Whether this agent started with an empty database, and is still waiting to catch up with its cluster. */
  get isJoining(): boolean {
    return this.#joining.isWaiting;
  }

  /**
   * Handles the replica's event that it has caught up with a peer. Two empty agents are in sync from the start, so a
   * joining agent drops the event until it sees the cluster's data: a member table that lists the live members.
   */
  #onSynced(syncedEvent: Effect): Effect[] {
    this.#joining.finishIfMembersListed(() => [...this.#peers.up().keys()]);
    // While the global index lists unknown agents in this region (`clusterMayExist`), the agent keeps joining whatever
    // the table lists. The sync is then recorded, and takes effect when joining ends.
    const mayHaveSyncedWithEmptyPeer = this.isJoining && !this.#joining.clusterMayExist;
    if (mayHaveSyncedWithEmptyPeer) return [];
    this.#hasSynced = true;
    return [syncedEvent];
  }

  /** Sets the timer that checks whether this agent is alone, unless it has already caught up. */
  #scheduleAloneCheck(): Effect[] {
    return this.#hasSynced ? [] : [{ kind: "wake", afterMs: this.#config.aloneAfterMs, timer: { kind: "alone" } }];
  }

  /** Marks the agent as synced if it has found no peer, or none with newer data. Otherwise schedules another check. */
  #endWaitIfNoneAhead(now: Now): Effect[] {
    // From now on, the member table need list only a majority of the live members for joining to end.
    this.#joining.acceptMajorityFromNow();
    // If a later process claims this node's id, the members may be ignoring this agent, which then only seems alone.
    if (this.#hasSynced || this.isContested) return this.#scheduleAloneCheck();
    if (this.#seesNoPeer && !this.isJoining) this.#hasSynced = true;
    const events = this.#routeReplicaEffects(this.#replica.catchUpIfNoneAhead(this.reachable(), now));
    return [...events, ...this.#scheduleAloneCheck()];
  }

  /** Whether no member is up or connected. A member that is up without a stream may still have newer data. */
  get #seesNoPeer(): boolean {
    return !this.#peers.isAnyUp && this.#components.streams.reachable().length === 0;
  }

  /** Sets the source of the fitness that this agent reports to its peers, who see it in `freshness.unfitToPublish`. */
  reportFitnessToPublish(isFit: () => boolean): void {
    this.#components.freshnessMonitor.isUnfitToPublish = () => !isFit();
  }

  // The remaining methods only report the state of the components.

  /** All other known members, including dead ones, sorted by node id. */
  members(): readonly Member[] {
    return this.#peers.members();
  }

  /** Returns the other members, in the form that is saved for this node's next start. */
  membersToSave(now: Now): RememberedMember[] {
    return [...this.#peers.former(), ...this.members()].map((member) => ({
      ...member,
      goneForMs: this.#replica.goneForMs(member.nodeId, now),
    }));
  }

  /** Members with a stream that is ready for frames. */
  reachable(): readonly NodeId[] {
    return this.#components.streams.reachable();
  }

  /** The latest measurement of how far the replica is behind the other members. */
  get freshness(): Freshness {
    return this.#components.freshnessMonitor.freshness;
  }

  /** Expired leases that this member or others could not write to their databases. */
  get lapses(): Pick<Lapses, "asked" | "completeSinceMs" | "heard" | "own"> {
    return this.#components.freshnessMonitor.lapses;
  }

  hasCaughtUpWith(node: NodeId, untilMs?: number): boolean {
    return this.#components.freshnessMonitor.hasCaughtUpWith(node, untilMs);
  }

  /** Whether a later process is known to run with this node's id. The members then ignore this process's probes. */
  get isContested(): boolean {
    return this.#components.supersededState.isContested;
  }

  /** The later process that runs with this node's id and has superseded this one, if any. */
  get supersededBy(): ProcessStart | undefined {
    return this.#components.supersededState.supersededBy;
  }

  /** Whether the agent is accepting writes although no peer has confirmed that its database is not an old copy. */
  get isDiskUnconfirmed(): boolean {
    return this.#replica.isDiskUnconfirmed;
  }

  /** Whether local writes are waiting for peers to confirm that the database is not an old copy. */
  get defersWrites(): boolean {
    return this.#replica.defersWrites;
  }

  /** Returns a writer, if any, whose changes are still missing here although peers have had them for a minute. */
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

  /** Whether an anti-entropy round at this time would flush the database to disk. */
  wouldSyncDiskAt(now: Now): boolean {
    return this.#replica.wouldSyncDiskAt(now);
  }
}

/** Whether another member may have newer data. A cluster's first host often has no seeds, although it has peers. */
function knowsOfOthers({ self, seeds, remembered = [], database: { members } }: AgentOptions): boolean {
  if (seeds.length > 0 || members.roster().some((node) => node !== self.nodeId)) return true;
  // A database that has been replaced or restored may not list the members that ran at the last stop.
  return remembered.some(({ nodeId, state }) => isUpFor("work", state) && !members.isNodeEvicted(nodeId));
}
