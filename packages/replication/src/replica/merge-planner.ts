/**
 * Decides when this member merges a snapshot of all of a peer's rows, and from which peer. Members normally exchange
 * individual transactions (versions). `Reconciliation` reports its comparisons with peers here, and this class starts a
 * `Merge` in three cases:
 *
 *   behind        at once, if a peer's report shows that very many versions are missing here
 *   lost-writer   in a later round, if this replica depends on versions whose writer is permanently gone
 *   differing     in a later round, if a peer has the same versions but different rows
 */
import { type Holdings, type NodeId, type Now, versionsBeyond } from "@patina/base";
import type { AgentConfig } from "../config.js";
import type { DatabasePort } from "../ports.js";
import { DifferingPeers } from "./differing-peers.js";
import { LostWriterRepair } from "./lost-writer-repair.js";
import type { Merge, Merged } from "./merge.js";
import { Offers } from "./offers.js";
import { event, type ReplicaEffect } from "./replica-effect.js";

export class MergePlanner {
  readonly #database: DatabasePort;
  readonly #config: AgentConfig;
  readonly #merge: Merge;
  readonly #lostWriterRepair: LostWriterRepair;
  readonly #differingPeers: DifferingPeers;
  /** A merge has ended, and the versions written meanwhile are still being fetched. */
  #isCatchingUp = false;
  /**
   * A merge only pulls rows. If this replica has rows that peers cannot get by requesting versions, it must therefore
   * ask them to merge it. A busy cluster compares rows too rarely to notice the difference by itself.
   */
  #shouldAskPeersToMerge = false;
  /**
   * In a fork, this database was restored from an old copy, and has reused version numbers for different rows. If one
   * was found before the last restart, the members may not have finished merging.
   */
  #hasForkFromLastRun: boolean;
  /** The peer of the last comparison had the same rows. */
  #lastComparisonAgreed = false;
  /** Tracks versions that peers keep reporting, but that do not arrive. */
  readonly offers: Offers;

  constructor(database: DatabasePort, config: AgentConfig, merge: Merge) {
    this.#database = database;
    this.#config = config;
    this.#merge = merge;
    this.#differingPeers = new DifferingPeers(config);
    this.#lostWriterRepair = new LostWriterRepair(database, config);
    this.#hasForkFromLastRun = database.lineage.forks.size > 0;
    this.offers = new Offers(database);
  }

  /**
   * Whether a merge is copying missing data. No versions are requested meanwhile, as the snapshot has nearly all of
   * them.
   */
  get isCopying(): boolean {
    // `reason` is undefined while no merge is running.
    return this.#merge.reason !== undefined && this.#merge.reason !== "differing";
  }

  /**
   * Handles a peer's report of its versions, and starts a merge if this replica is far behind. The report may omit
   * writers for which both hold the same.
   */
  onHoldings(peer: NodeId, theirs: Holdings, now: Now): ReplicaEffect[] {
    this.#lostWriterRepair.noteWriter(peer, theirs); // A version is lost if even its writer lacks it.
    this.#lostWriterRepair.noteOffer(theirs, now); // The repair waits while a peer can still send such versions.
    this.#merge.noteOrigins(theirs.size); // A merge's timeout grows with the number of writers.

    const missingCount = this.#recordAndCountMissing(theirs, now);
    const { snapshotFromVersions: normalLimit, snapshotAgainFromVersions: limitAfterMerge } = this.#config.gossip;
    if (missingCount <= normalLimit) this.#isCatchingUp = false;
    // A separate limit applies after a merge, so that the versions written meanwhile do not start another at once.
    const limit = this.#isCatchingUp ? limitAfterMerge : normalLimit;
    return missingCount > limit ? this.#merge.begin(peer, "behind", now) : [];
  }

  #recordAndCountMissing(peerVersionsByWriter: Holdings, now: Now): number {
    let missingCount = 0;
    for (const [writer, peerVersions] of peerVersionsByWriter) {
      const isThisDatabase = writer === this.#database.origin;
      if (isThisDatabase) continue;
      const missing = versionsBeyond(peerVersions, this.#database.held.get(writer));
      this.offers.note(writer, missing, now);
      missingCount += missing.size;
    }
    return missingCount;
  }

  /** Records whether a peer has sent a hash of its rows. It does so only if it is complete: it awaits no rows. */
  noteComparable(peer: NodeId, isComparable: boolean): void {
    this.#lostWriterRepair.noteComparable(peer, isComparable);
  }

  /** Records that a peer holds exactly the same versions as this replica. */
  noteEqualHoldings(peer: NodeId): void {
    this.#lostWriterRepair.noteWriter(peer, this.#database.held);
  }

  /** Records whether a peer with the same versions also has the same digest of its rows. */
  noteCompared(peer: NodeId, isEqual: boolean): void {
    this.#lastComparisonAgreed = isEqual;
    if (isEqual) this.#differingPeers.noteEqualRows(peer);
    else this.#differingPeers.add(peer);
  }

  /**
   * Handles a peer's request to be merged. One queued peer is enough, because every member that gains rows asks again.
   */
  onDiffers(peer: NodeId): void {
    if (this.#differingPeers.isEmpty) this.#differingPeers.add(peer);
  }

  /** Records a fork: this replica and the peer have different content under the same version numbers. */
  noteFork(peer: NodeId): void {
    this.#differingPeers.add(peer);
    this.#shouldAskPeersToMerge = true;
    this.#lastComparisonAgreed = false;
    this.#hasForkFromLastRun = false;
  }

  forgetPeer(peer: NodeId): void {
    this.#merge.forgetPeer(peer);
    this.#lostWriterRepair.noteComparable(peer, false);
    this.#differingPeers.delete(peer);
  }

  /**
   * Called once per round of anti-entropy. Continues the running merge, or starts the next one. Throws `store-failed`.
   */
  onRoundDue(peers: readonly NodeId[], now: Now): ReplicaEffect[] {
    const [anyPeer] = peers;
    if (this.#hasForkFromLastRun && anyPeer !== undefined) this.noteFork(anyPeer);
    this.#clearForksIfConverged();
    const isMerging = this.#merge.reason !== undefined;
    const effects = isMerging ? this.#merge.onRoundDue(now) : this.#beginNext(peers, now);
    if (!this.#shouldAskPeersToMerge) return effects;
    this.#shouldAskPeersToMerge = false;
    const mergeRequests = peers.map((to) => ({ kind: "frame", to, frame: { kind: "differs" } }) as const);
    return [...effects, ...mergeRequests];
  }

  /** Throws `store-failed`. */
  onMerged(merged: Merged, now: Now): ReplicaEffect[] {
    this.#isCatchingUp = true;
    const { reason, peer, hasRecovered: hasGainedRows } = merged;
    if (reason === "differing") {
      if (hasGainedRows) this.#shouldAskPeersToMerge = true; // Other peers may lack those rows too.
      this.#differingPeers.pauseAfterMerge(hasGainedRows, now);
      return [];
    }
    // This replica was behind until now. Peers ignore the forked rows of such a replica, because it may have missed
    // deletions that they have since purged. Any fork must therefore be merged again.
    const hasUnresolvedFork = this.#database.lineage.forks.size > 0;
    if (hasUnresolvedFork) this.noteFork(peer);
    if (reason !== "lost-writer") return [];
    this.#lostWriterRepair.onMerged(merged, now);
    return this.#endRepairIfDone();
  }

  /**
   * The database remembers its forks, so that a merge does not treat forked rows as deleted just because the peer lacks
   * them. That is no longer needed once the peers have the same rows.
   */
  #clearForksIfConverged(): void {
    const { lineage } = this.#database;
    const haveRowsConverged = this.#lastComparisonAgreed && this.#differingPeers.isEmpty;
    if (lineage.forks.size > 0 && haveRowsConverged) lineage.setForks(new Map());
  }

  /** Starts the next merge, if one is due. Repairing a lost writer takes priority over peers with different rows. */
  #beginNext(peers: readonly NodeId[], now: Now): ReplicaEffect[] {
    if (this.#database.isComplete) this.#merge.dropInterrupted(); // A complete replica need not resume a merge.
    const repairPeer = this.#lostWriterRepair.nextPeer(peers, now);
    const repairEndEffects = this.#endRepairIfDone();
    if (repairEndEffects.length > 0) return repairEndEffects;
    if (repairPeer !== undefined) return this.#merge.begin(repairPeer, "lost-writer", now);
    const differingPeer = this.#differingPeers.takeDue(now);
    return differingPeer === undefined ? [] : this.#merge.begin(differingPeer, "differing", now);
  }

  /**
   * Called after applying versions that a peer has rebuilt from its current rows. Such versions omit the rows that were
   * overwritten since, so a running lost-writer repair must cover them too.
   */
  noteRebuiltChanges(): void {
    this.#lostWriterRepair.noteRebuiltChanges();
  }

  /** Stops waiting for the lost versions if enough peers have been merged. Otherwise, it returns no effects. */
  #endRepairIfDone(): ReplicaEffect[] {
    const result = this.#lostWriterRepair.takeResult();
    if (result === undefined) return [];
    const { origins: lostWriters } = result;
    const hasRowsWithoutVersions = this.#database.merges.giveUp(lostWriters);
    if (hasRowsWithoutVersions) this.#shouldAskPeersToMerge = true; // Peers can get those rows only by a merge.
    const repairFinished = event({ kind: "restituted", ...result });
    return [repairFinished];
  }
}
