/**
 * Keeps one member's replica of the cluster's data in sync with the others. This class creates the components that send
 * local writes and apply remote changes, and routes each frame and timer to the right one. It addresses peers by node
 * id; its owner, `Agent`, knows which of them are reachable and how frames get there.
 *
 *   write ──► database ──► spread (push to the other members immediately)
 *   frames ─► remote changes (put in order) ──► database
 *   rounds ─► reconciliation (fetch missing transactions) ──► merge (read all rows, if that is not enough)
 *
 * Each database writes under an id, its origin, and numbers its transactions as versions. A writer's latest version is
 * its head, and a member's holdings are its version vector: all the versions that it has.
 */
import { AppError, asAppError, type NodeId, type Now, originNode, Ranges, type Rng } from "@patina/base";
import { Inbox } from "@patina/gossip";
import { TombstoneGc } from "./tombstone-gc.js";
import type { AgentConfig } from "../config.js";
import { Eviction, type MembersSeen } from "./eviction.js";
import { EarlyChanges } from "./early-changes.js";
import { JOINED, type JoinState } from "../joining.js";
import type { DatabasePort } from "../ports.js";
import type { AgentTimer, TicketedWrite } from "../protocol.js";
import { LocalWrites } from "./local-writes.js";
import { StaleDiskCheck } from "./stale-disk-check.js";
import { MemberWrites } from "./member-writes.js";
import { Reconciliation } from "./reconciliation.js";
import { PurgeAnnouncements } from "./purge-announcements.js";
import { Merge } from "./merge.js";
import { MergePlanner } from "./merge-planner.js";
import type { Overdue } from "./offers.js";
import { catchDatabaseErrors, type ReplicaEffect, databaseErrorEffects } from "./replica-effect.js";
import { RemoteChanges } from "./remote-changes.js";
import { Spread } from "./spread.js";
import { RequestResponder } from "./request-responder.js";
import { type FrameHandlers, type ReplicaFrame, routeFrame } from "./route-frame.js";
import { sendHistoryHashes } from "./history-hashes.js";

export type ReplicaTimer = Extract<
  AgentTimer,
  { kind: "flush" | "heads" | "pull" | "apply" | "answer" | "gathered" | "due" | "sync" }
>;

/** What is known about the other members at the start. */
interface KnownPeers {
  /** How long members had been down when this node last ran. */
  readonly downAtLastStopMs?: ReadonlyMap<NodeId, number>;
  /** The members that the configuration names. */
  readonly seeds?: readonly string[];
  readonly joining?: JoinState;
}

export class Replica {
  readonly #database: DatabasePort;
  readonly #config: AgentConfig;
  /** Holds received changes until they can be applied in order. */
  readonly #inbox: Inbox;
  /** Pushes local changes to the other members. */
  readonly #spread: Spread;
  /** Anti-entropy: compares versions with a peer in each round, and requests the missing ones. */
  readonly #reconciliation: Reconciliation;
  readonly #responder: RequestResponder;
  /** Purges the records of deleted rows (tombstones). */
  readonly #tombstoneGc: TombstoneGc;
  readonly #eviction: Eviction;
  /** What peers have purged. A member that was away for too long learns from this that it has missed deletions. */
  readonly #announcements: PurgeAnnouncements;
  /** Reads all of a peer's rows, if fetching versions is not enough. The planner decides when. */
  readonly #merge: Merge;
  readonly #planner: MergePlanner;
  /**
   * A host that starts from an old copy of its disk would reuse version numbers. After a restart, this check therefore
   * defers local writes until peers confirm that they have no later versions of this database.
   */
  readonly #diskCheck: StaleDiskCheck;
  readonly #writes: LocalWrites;
  readonly #memberWrites: MemberWrites;
  readonly #remoteChanges: RemoteChanges;
  readonly #frameHandlers: FrameHandlers;
  /** When the database was last synced to disk. */
  #syncedMs = -Infinity;

  constructor(
    database: DatabasePort,
    config: AgentConfig,
    rng: Rng,
    { downAtLastStopMs = new Map<NodeId, number>(), seeds = [], joining = JOINED }: KnownPeers = {},
  ) {
    this.#database = database;
    this.#announcements = new PurgeAnnouncements(database);
    const hasPeers = seeds.length > 0 || downAtLastStopMs.size > 0;
    this.#diskCheck = new StaleDiskCheck(database, config, hasPeers);
    this.#config = config;
    this.#inbox = new Inbox(config.gossip);
    this.#spread = new Spread(database, config);
    this.#writes = new LocalWrites(database, this.#diskCheck, this.#spread);
    this.#tombstoneGc = new TombstoneGc(database, config, joining);
    this.#responder = new RequestResponder(database, config, this.#tombstoneGc);
    this.#eviction = new Eviction(database, config, downAtLastStopMs);
    this.#memberWrites = new MemberWrites(database, this.#writes, this.#diskCheck, this.#eviction);
    const early = new EarlyChanges(config);
    this.#merge = new Merge(database, config, early);
    this.#planner = new MergePlanner(database, config, this.#merge);
    const parts = { database, config, inbox: this.#inbox, early, diskCheck: this.#diskCheck, planner: this.#planner };
    this.#reconciliation = new Reconciliation({ ...parts, tombstoneGc: this.#tombstoneGc, joining, rng });
    this.#remoteChanges = new RemoteChanges({
      ...parts,
      merge: this.#merge,
      spread: this.#spread,
      reconciliation: this.#reconciliation,
    });
    this.#frameHandlers = {
      remoteChanges: this.#remoteChanges,
      spread: this.#spread,
      reconciliation: this.#reconciliation,
      responder: this.#responder,
      announcements: this.#announcements,
      merge: this.#merge,
      planner: this.#planner,
      diskCheck: this.#diskCheck,
    };
  }

  /** Adds this member to the member table if necessary, and schedules the first anti-entropy round. */
  start(now: Now): ReplicaEffect[] {
    const enlist = (): ReplicaEffect[] => {
      // Two copies of a disk must not write under the same origin, so a database that may be a copy takes a new id.
      this.#diskCheck.replaceUnusedId();
      return [
        ...this.#diskCheck.renewIfPossiblyCopied(now),
        ...this.#writes.writeOwn(this.#database.members.enlistment(), now),
      ];
    };
    return [this.#reconciliation.wakeForRound(), ...catchDatabaseErrors(enlist)];
  }

  // Local writes.

  /** Writes departures, evictions and this node's return. */
  updateMemberTable(seen: MembersSeen, now: Now): ReplicaEffect[] {
    return catchDatabaseErrors(() => this.#memberWrites.onRound(seen, now));
  }

  /** Commits the next deferred writes once the disk check allows it. `members` have to confirm the database. */
  releaseWrites(members: readonly NodeId[], now: Now): ReplicaEffect[] {
    return this.#writes.release(members, now);
  }

  write(writes: readonly TicketedWrite[], now: Now): ReplicaEffect[] {
    return this.#writes.write(writes, now);
  }

  // Timers.

  /** Handles a timer. `peers` are the candidates for an anti-entropy round. */
  onWake(timer: ReplicaTimer, peers: readonly NodeId[], now: Now): ReplicaEffect[] {
    switch (timer.kind) {
      // Sending: push the collected local changes, announce new versions, or request those that peers announced.
      case "flush":
        return this.#spread.onFlush();
      case "heads":
        return this.#spread.onHeadsDue();
      case "pull":
        return this.#onPullDue(now);
      // Long work runs in steps: applying received changes, and answering a peer's request.
      case "apply":
        return this.#remoteChanges.onSliceDue(now);
      case "answer":
        return this.#responder.onStepDue();
      // Received changes have been waiting, either to form a batch or because their timestamps were in the future.
      case "gathered":
        return this.#remoteChanges.onGatherDue(now);
      case "due":
        return this.#remoteChanges.onEarlyDue(now);
      case "sync":
        return this.#onRoundDue(peers, now);
    }
  }

  #onRoundDue(peers: readonly NodeId[], now: Now): ReplicaEffect[] {
    const effects = [...this.#syncToDisk(now), ...catchDatabaseErrors(() => this.#planner.onRoundDue(peers, now))];
    const isLargeCluster = this.#spread.announcesHeads; // Set through `isRelayed`.
    // Purging needs a report from every member, which takes a large cluster many rounds, so none may be skipped.
    const isHurried = isLargeCluster && this.hasManyTombstones;
    return [...effects, ...this.#reconciliation.onRoundDue(peers, now, isHurried)];
  }

  /** Requests the versions that peers have announced, but that have not arrived. */
  #onPullDue(now: Now): ReplicaEffect[] {
    const { asks, effects } = this.#spread.onPullDue(now);
    // `pullAfterMs` lists the delay before each attempt. A request times out after the delay of the second attempt.
    const [, timeoutMs] = this.#config.gossip.pullAfterMs;
    const wants = asks.flatMap(({ from, gaps }) => this.#reconciliation.want(from, gaps, now, timeoutMs));
    return [...wants, ...effects];
  }

  /**
   * Periodically syncs the applied changes to disk, so that other members can rely on them. It then lets the database
   * purge tombstones.
   */
  #syncToDisk(now: Now): ReplicaEffect[] {
    try {
      if (this.syncsAt(now)) {
        this.#database.makeDurable();
        this.#syncedMs = now.monotonicMs;
      }
      if (this.#database.isDurable && this.#database.isComplete) this.#tombstoneGc.noteDurable(now);
      const isMerging = this.#merge.reason !== undefined;
      this.#tombstoneGc.run(now, isMerging);
      return [];
    } catch (thrown) {
      return databaseErrorEffects(asAppError(thrown, "store-failed"));
    }
  }

  // Peers.

  /**
   * Set in a large cluster, which sends changes through relays. Relays can lose changes, so new versions are announced
   * too.
   */
  set isRelayed(isOn: boolean) {
    this.#spread.announcesHeads = isOn;
    this.#reconciliation.reportsDurableAtOnce = isOn;
  }

  /**
   * Starts a comparison with a peer that has just connected. It also sends the hash of the peer's own latest version
   * that is held here, from which the peer can tell whether its disk is an old copy.
   */
  greet(peer: NodeId, now: Now): ReplicaEffect[] {
    const hashFrames = sendHistoryHashes(this.#database, peer);
    // Drop the peer's buffered versions. It may have lost them with its disk, and would then reuse their numbers.
    const keepNone = (): Ranges => Ranges.empty;
    this.#inbox.drop((origin) => originNode(origin) === peer, keepNone);
    return [...hashFrames, ...this.compareWith(peer, now)];
  }

  compareWith(peer: NodeId, now: Now): ReplicaEffect[] {
    return this.#reconciliation.compareWith(peer, now);
  }

  forgetPeer(peer: NodeId): void {
    this.#reconciliation.forgetPeer(peer);
    this.#planner.forgetPeer(peer);
    this.#responder.forgetPeer(peer);
    this.#spread.forgetPeer(peer);
    this.#announcements.take(peer); // Taking the peer's announcement discards it.
    this.#diskCheck.forgetPeer(peer);
  }

  onFrame(from: NodeId, frame: ReplicaFrame, now: Now): ReplicaEffect[] {
    return routeFrame(this.#frameHandlers, from, frame, now);
  }

  // Status, for `Agent`.

  /** The size of the received changes that are waiting to be applied. */
  get parkedBytes(): number {
    return this.#inbox.parkedBytes;
  }

  /** Number of rounds since the start that found deletions which every member has. */
  get stableRounds(): number {
    return this.#tombstoneGc.rounds;
  }

  /** Whether writes are accepted although no peer has confirmed that this database is not an old copy. */
  get isUnconfirmed(): boolean {
    return this.#diskCheck.isUnconfirmed;
  }

  /** Whether the check that the disk is not an old copy is unfinished, or writes still wait for it. */
  get defersWrites(): boolean {
    return this.#diskCheck.isPending;
  }

  /** Whether an anti-entropy round at this time would sync the database to disk. */
  syncsAt({ monotonicMs }: Now): boolean {
    return !this.#database.isDurable && monotonicMs - this.#syncedMs >= this.#config.syncEveryMs;
  }

  goneForMs(node: NodeId, now: Now): number | undefined {
    return this.#eviction.goneForMs(node, now);
  }

  /** The writer whose versions peers have been offering for too long without their arriving, if there is one. */
  overdue(now: Now): Overdue | undefined {
    return this.#planner.offers.overdue(now);
  }

  get hasManyTombstones(): boolean {
    try {
      return this.#database.deletions.areMany();
    } catch (thrown) {
      // The same round reads the database again, and reports the failure then.
      if (thrown instanceof AppError) return false;
      throw thrown;
    }
  }

  /** Whether changes are arriving so fast that they are applied in batches. */
  get isBusy(): boolean {
    return this.#remoteChanges.isBusy;
  }

  /** The nodes that have to confirm this database after a restart. */
  nodesThatMustConfirm(): NodeId[] {
    return this.#diskCheck.nodesThatMustConfirm();
  }
}
