/**
 * Keeps one member's replica of the cluster's data equal to the others. A version reaches a peer in one of three ways:
 *
 * 1. `Spread` pushes each new version immediately.
 * 2. If the push is lost, `Reconciliation` fetches the version in its next comparison (anti-entropy round).
 * 3. If fetching versions is not enough, `Merge` reads all of a peer's rows.
 *
 * This class creates the components, passes each write, timer and frame to the right component, and periodically syncs
 * the database to disk. Its methods return effects, such as "send this frame to that node".
 *
 * Despite its name, the timer `sync` starts an anti-entropy round. Only some rounds also sync the disk.
 */
import { AppError, asAppError, type NodeId, type Now, originNode, Ranges, type Rng } from "@patina/base";
import { type Frame, Inbox, type UnknownFrame } from "@patina/gossip";
import type { AgentConfig } from "../config.ts";
import { JOINED, type JoinState } from "../joining.ts";
import type { DatabasePort } from "../ports.ts";
import type { AgentTimer, TicketedWrite } from "../protocol.ts";
import { EarlyChanges } from "./early-changes.ts";
import { Eviction, type MembersSeen } from "./eviction.ts";
import { LocalWrites } from "./local-writes.ts";
import { MergePlanner } from "./merge-planner.ts";
import { Merge } from "./merge.ts";
import type { Overdue } from "./offers.ts";
import { PurgeAnnouncements } from "./purge-announcements.ts";
import { Reconciliation } from "./reconciliation.ts";
import { RemoteChanges } from "./remote-changes.ts";
import { catchDatabaseErrors, databaseErrorEffects, type ReplicaEffect } from "./replica-effect.ts";
import { RequestResponder } from "./request-responder.ts";
import { SnapshotSender } from "./snapshot-sender.ts";
import { Spread } from "./spread.ts";
import { sendHistoryHashes, StaleDiskCheck } from "./stale-disk-check.ts";
import { TombstoneGc } from "./tombstone-gc.ts";

type ReplicaTimer = Extract<
  AgentTimer,
  { kind: "flush" | "heads" | "pull" | "apply" | "answer" | "gathered" | "due" | "sync" }
>;

/** The frames about replicated data. `Agent` handles the excluded kinds itself. */
type ReplicaFrame =
  | Exclude<Frame, { kind: "hello" | "start" | "outlived" | "reach-want" | "reach" | "mark-want" | "mark" | "lapses" }>
  | UnknownFrame;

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
  readonly #inbox: Inbox;
  readonly #spread: Spread;
  readonly #reconciliation: Reconciliation;
  readonly #responder: RequestResponder;
  readonly #snapshotSender: SnapshotSender;
  readonly #tombstoneGc: TombstoneGc;
  readonly #eviction: Eviction;
  readonly #announcements: PurgeAnnouncements;
  readonly #merge: Merge;
  readonly #planner: MergePlanner;
  readonly #diskCheck: StaleDiskCheck;
  readonly #writes: LocalWrites;
  readonly #remoteChanges: RemoteChanges;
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
    this.#tombstoneGc = new TombstoneGc(database, config, joining);
    this.#responder = new RequestResponder(database, config);
    this.#snapshotSender = new SnapshotSender(database, config, this.#tombstoneGc);
    this.#eviction = new Eviction(database, config, downAtLastStopMs);
    this.#writes = new LocalWrites(database, this.#diskCheck, this.#spread, this.#eviction);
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
  }

  /** Adds this member to the member table if necessary, and schedules the first anti-entropy round. */
  start(now: Now): ReplicaEffect[] {
    const joinMemberTable = (): ReplicaEffect[] => {
      this.#diskCheck.replaceUnusedId();
      return [
        ...this.#diskCheck.renewIfPossiblyCopied(now),
        ...this.#writes.tryWriteSystemRow(this.#database.members.enlistment(), now),
      ];
    };
    return [this.#reconciliation.scheduleNextRound(), ...catchDatabaseErrors(joinMemberTable)];
  }

  // Local writes.

  updateMemberTable(seen: MembersSeen, now: Now): ReplicaEffect[] {
    return catchDatabaseErrors(() => this.#writes.updateMemberTable(seen, now));
  }

  /** Commits the next deferred writes once the disk check allows it. The check waits for these `members`. */
  releaseWrites(members: readonly NodeId[], now: Now): ReplicaEffect[] {
    return this.#writes.tryCommitDeferred(members, now);
  }

  write(writes: readonly TicketedWrite[], now: Now): ReplicaEffect[] {
    return this.#writes.write(writes, now);
  }

  // Timers.

  /** Handles a timer. `peers` are the candidates for an anti-entropy round. */
  onWake(timer: ReplicaTimer, peers: readonly NodeId[], now: Now): ReplicaEffect[] {
    switch (timer.kind) {
      case "flush":
        return this.#spread.onFlush();
      case "heads":
        return this.#spread.onHeadsDue();
      case "pull":
        return this.#onPullDue(now);
      case "apply":
        return this.#remoteChanges.onSliceDue(now);
      case "answer":
        return this.#responder.onStepDue();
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
    const isLargeCluster = this.#spread.announcesHeads; // Only large clusters announce their latest versions.
    // A purge needs a report from every member, and collecting those takes a large cluster many rounds. While
    // tombstones are piling up, even an idle member therefore skips no round.
    const mustNotSkipRound = isLargeCluster && this.hasManyTombstones;
    return [...effects, ...this.#reconciliation.onRoundDue(peers, now, mustNotSkipRound)];
  }

  /** Requests the versions that peers have announced, but that have not arrived. */
  #onPullDue(now: Now): ReplicaEffect[] {
    const { asks, effects } = this.#spread.onPullDue(now);
    // `pullAfterMs` lists the delay before each attempt. The second delay also serves as the request's timeout.
    const [, timeoutMs] = this.#config.gossip.pullAfterMs;
    const wants = asks.flatMap(({ from, gaps }) => this.#reconciliation.requestVersions(from, gaps, now, timeoutMs));
    return [...wants, ...effects];
  }

  /** Syncs the applied changes to disk if that is due, and then runs the tombstone collector. */
  #syncToDisk(now: Now): ReplicaEffect[] {
    try {
      if (this.wouldSyncDiskAt(now)) {
        this.#database.makeDurable();
        this.#syncedMs = now.monotonicMs;
      }
      // Other members may rely on this replica's versions only if they are on disk, with no rows missing.
      if (this.#database.isDurable && this.#database.isComplete) this.#tombstoneGc.noteDurable(now);
      const isMerging = this.#merge.reason !== undefined;
      this.#tombstoneGc.run(now, isMerging);
      return [];
    } catch (thrown) {
      return databaseErrorEffects(asAppError(thrown, "store-failed"));
    }
  }

  // Peers.

  /** Set in a large cluster, whose members pass changes on for each other instead of all being connected. */
  set isLargeCluster(isOn: boolean) {
    this.#spread.announcesHeads = isOn;
    this.#reconciliation.reportsDurableAtOnce = isOn;
  }

  /**
   * Starts a comparison with a peer that has just connected. Also sends the hash of the latest version received from
   * that peer, so that the peer can tell whether its own disk is an old copy.
   */
  onPeerConnected(peer: NodeId, now: Now): ReplicaEffect[] {
    const hashFrames = sendHistoryHashes(this.#database, peer);
    // Drop the peer's versions that are still in the inbox. The peer may have restarted from an old disk that lacks
    // those versions, and would then use their numbers for different transactions.
    const noExceptions = (): Ranges => Ranges.empty;
    this.#inbox.drop((writerId) => originNode(writerId) === peer, noExceptions);
    return [...hashFrames, ...this.compareWith(peer, now)];
  }

  compareWith(peer: NodeId, now: Now): ReplicaEffect[] {
    return this.#reconciliation.compareWith(peer, now);
  }

  /** Whether any of these peers may have versions that this member has yet to catch up with. */
  isAnyAhead(peers: readonly NodeId[]): boolean {
    return this.#reconciliation.isAnyAhead(peers);
  }

  /** Emits `synced` if this member has everything that these peers have reported. */
  catchUpIfNoneAhead(peers: readonly NodeId[], now: Now): ReplicaEffect[] {
    return this.#reconciliation.announceIfNoneAhead(peers, now);
  }

  forgetPeer(peer: NodeId): void {
    this.#reconciliation.forgetPeer(peer);
    this.#planner.forgetPeer(peer);
    this.#responder.forgetPeer(peer);
    this.#snapshotSender.forgetPeer(peer);
    this.#spread.forgetPeer(peer);
    this.#announcements.take(peer); // Taking the peer's announcement discards it.
    this.#diskCheck.forgetPeer(peer);
  }

  // Frames.

  onFrame(from: NodeId, frame: ReplicaFrame, now: Now): ReplicaEffect[] {
    // A busy member gathers received changes into a batch, which may keep waiting while peers only push new data. Any
    // other frame needs a current database, so apply the batch first.
    const isPush = frame.kind === "changes" || frame.kind === "relay" || frame.kind === "heads";
    const effects = [...(isPush ? [] : this.#remoteChanges.applyGathered(now)), ...this.#dispatch(from, frame, now)];
    if (this.#diskCheck.takeFork()) this.#planner.noteFork(from);
    return effects;
  }

  #dispatch(from: NodeId, frame: ReplicaFrame, now: Now): ReplicaEffect[] {
    // A peer's response to a request for versions takes several frames:
    //
    //   announcement of purged tombstones → `repairing` → `changes` and `empty` → `repaired`
    //
    // The announcement may show that this member has missed a deletion which the peer can no longer send. This member
    // then ignores the response's data, and starts a merge when `repaired` arrives.
    const hasMissedDeletions = this.#announcements.revealsMissedDeletions(from);
    switch (frame.kind) {
      // New data.
      case "changes":
        return hasMissedDeletions ? [] : this.#remoteChanges.onChanges(from, frame.changes, now);
      case "relay":
        return [...this.#spread.relay(frame), ...this.#remoteChanges.onChanges(from, frame.changes, now)];
      case "heads":
        return this.#spread.onHeads(from, frame.heads, now);
      case "empty":
        return hasMissedDeletions ? [] : this.#remoteChanges.onEmpty(frame.empties, now);

      // Anti-entropy.
      case "sum":
        return this.#reconciliation.onSum(from, frame, now);
      case "holdings":
        return catchDatabaseErrors(() => this.#reconciliation.onHoldings(from, frame, now));
      case "recent":
        return catchDatabaseErrors(() => this.#reconciliation.onRecent(from, frame, now));
      case "holdings-want":
        return this.#reconciliation.onHoldingsWant(from, frame);

      // Catching up.
      case "want":
        return this.#responder.respondWithVersions(from, frame.wants);
      case "repairing":
        if (hasMissedDeletions) return [];
        return catchDatabaseErrors(() => this.#reconciliation.onRepairing(frame.dependencies, now));
      case "repaired":
        this.#announcements.take(from); // Discards what the peer has said about its purges.
        return [
          ...(hasMissedDeletions ? this.#merge.begin(from, "outdated", now) : []),
          ...this.#reconciliation.onRepaired(from, frame, now),
        ];
      case "links":
        return catchDatabaseErrors(() => this.#diskCheck.checkOwnHashesAtPeer(frame.links, now));
      case "horizon":
      case "forgotten":
      case "settled":
        return catchDatabaseErrors(() => {
          this.#announcements.onFrame(from, frame);
          return [];
        });

      // Merges.
      case "piece-want":
        return catchDatabaseErrors(() => this.#snapshotSender.sendPiece(from, frame, now));
      case "piece":
        return catchDatabaseErrors(() =>
          this.#remoteChanges.onSnapshot(from, frame, this.#announcements.take(from), now),
        );
      case "differs":
        this.#planner.onAskedToMerge(from);
        return [];
      case "unknown":
        return [];
    }
  }

  // Status, for `Agent`.

  /** The size of the received changes that are waiting to be applied. */
  get parkedBytes(): number {
    return this.#inbox.parkedBytes;
  }

  /** How often since the start the tombstone collector has found deletions that every member has. */
  get stableRounds(): number {
    return this.#tombstoneGc.rounds;
  }

  /** Whether writes are accepted although no peer has confirmed that this database is not an old copy. */
  get isDiskUnconfirmed(): boolean {
    return this.#diskCheck.isDiskUnconfirmed;
  }

  /** Whether the check that the disk is not an old copy is unfinished, or writes still wait for it. */
  get defersWrites(): boolean {
    return this.#diskCheck.defersWrites;
  }

  wouldSyncDiskAt({ monotonicMs }: Now): boolean {
    return !this.#database.isDurable && monotonicMs - this.#syncedMs >= this.#config.syncEveryMs;
  }

  /** How long the node has been down. Undefined if it is up, or is not in the member table. */
  goneForMs(node: NodeId, now: Now): number | undefined {
    return this.#eviction.goneForMs(node, now);
  }

  /** Returns a writer, if any, whose versions are still missing here although peers have long had them. */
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
