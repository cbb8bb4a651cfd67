/**
 * Decides when this member merges a snapshot of all of a peer's rows, and from which peer. Members normally exchange
 * individual transactions (versions). `Reconciliation` reports its comparisons with peers here, and this class starts a
 * `Merge` in three cases:
 *
 *   behind        at once, if a peer's report shows that very many versions are missing here
 *   lost-writer   in a later round, if this replica depends on versions whose writer is permanently gone
 *   differing     in a later round, if a peer has the same versions but different rows
 *
 * One cause of different rows is a fork: this database was restored from an old copy, and reused version numbers. A
 * merge only pulls rows, so this member then also sends its peers a `differs` frame, which asks them to merge it.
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
   * This replica has rows that peers cannot get by requesting versions, so it must ask them to merge it. A busy cluster
   * compares digests too rarely to notice the difference by itself.
   */
  #shouldAskPeersToMerge = false;
  /** A fork was found before the last restart, and the members may not have finished merging. */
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
    this.#lostWriterRepair.noteWriter(peer, theirs);
    this.#lostWriterRepair.noteOffer(theirs, now);
    this.#merge.noteOrigins(theirs.size);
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
    this.#resumeOrClearForks(peers);
    const isMerging = this.#merge.reason !== undefined;
    const effects = isMerging ? this.#merge.onRoundDue(now) : this.#beginNext(peers, now);
    if (!this.#shouldAskPeersToMerge) return effects;
    this.#shouldAskPeersToMerge = false;
    return [...effects, ...peers.map((to) => ({ kind: "frame", to, frame: { kind: "differs" } }) as const)];
  }

  /** Throws `store-failed`. */
  onMerged(merged: Merged, now: Now): ReplicaEffect[] {
    this.#isCatchingUp = true;
    // A replica that was behind may have missed deletions that its peers have since purged. The peers ignored its
    // forked rows during that time. Now that it has caught up, they must be asked to merge it again.
    if (merged.reason !== "differing" && this.#database.lineage.forks.size > 0) this.noteFork(merged.peer);
    if (merged.reason === "lost-writer") {
      this.#lostWriterRepair.onMerged(merged, now);
      return this.#endRepairIfDone();
    }
    if (merged.reason !== "differing") return [];
    // If the merge has brought missing rows, other peers may lack them too.
    if (merged.hasRecovered) this.#shouldAskPeersToMerge = true;
    this.#differingPeers.pauseAfterMerge(merged.hasRecovered, now);
    return [];
  }

  /**
   * Resumes an unfinished fork, or clears the record of forks once a peer has the rows of both histories. Until then,
   * the record keeps a merge from treating the forked rows as deleted just because the peer lacks them.
   */
  #resumeOrClearForks([peer]: readonly NodeId[]): void {
    const { lineage } = this.#database;
    if (this.#hasForkFromLastRun && peer !== undefined) this.noteFork(peer);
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
    // `giveUp` returns true if rows remain whose versions are not held. Peers can get those rows only by a merge.
    if (this.#database.merges.giveUp(result.origins)) this.#shouldAskPeersToMerge = true;
    return [event({ kind: "restituted", ...result })];
  }
}
