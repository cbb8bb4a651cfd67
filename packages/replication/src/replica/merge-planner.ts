/**
 * Decides when this member merges a peer's snapshot. It handles three reasons for a merge:
 *
 * - `behind`: very many versions are missing here.
 * - `lost-writer`: a dependency will never arrive, so `LostWriterRepair` looks for its rows at the peers.
 * - `differing`: a peer has the same versions, but different rows.
 *
 * One cause of different rows is a fork. A database that had written version 8 is restored from a copy that ends at 7,
 * and writes a different version 8. The database then has rows that its peers lack, and they have rows that it lacks.
 */
import { type Holdings, type NodeId, type Now, Ranges, versionsBeyond } from "@patina/base";
import type { AgentConfig } from "../config.ts";
import type { DatabasePort } from "../ports.ts";
import { LostWriterRepair } from "./lost-writer-repair.ts";
import type { Merge, Merged } from "./merge.ts";
import { Offers } from "./offers.ts";
import { event, type ReplicaEffect } from "./replica-effect.ts";

export class MergePlanner {
  readonly #database: DatabasePort;
  readonly #config: AgentConfig;
  readonly #merge: Merge;
  readonly lostWriterRepair: LostWriterRepair;
  readonly offers: Offers;
  /** A merge has ended, and the versions written meanwhile are still being fetched. */
  #isCatchingUp = false;
  /** What the last merge skipped. Another merge would skip it too, so it does not make this replica far behind. */
  #skippedVersions: Merged["skippedVersions"] = new Map();
  /** The peers to merge because their rows differ, in the order in which they were queued. */
  readonly #differingPeers = new Set<NodeId>();
  /** How many merges in a row have brought no new rows. */
  #fruitlessMerges = 0;
  #pausedUntilMs = -Infinity;
  /** In a busy cluster, peers compare rows too rarely to notice a difference themselves, so they have to be asked. */
  #shouldAskPeersToMerge = false;
  /** Whether the last comparison with any peer found equal rows. A fork counts as repaired only if it did. */
  #lastComparisonAgreed = false;
  /** A restart has interrupted the repair of a fork, and `#advanceForkRepair` has yet to resume it. */
  #hasForkFromLastRun: boolean;

  constructor(database: DatabasePort, config: AgentConfig, merge: Merge) {
    this.#database = database;
    this.#merge = merge;
    this.offers = new Offers(database);
    this.#config = config;
    this.lostWriterRepair = new LostWriterRepair(database, config);
    this.#hasForkFromLastRun = this.#hasRecordedFork;
  }

  /**
   * Handles a peer's report of its versions, and starts a merge at once if this replica is far behind. The report may
   * omit the writers of which both replicas hold the same versions.
   */
  onHoldings(peer: NodeId, theirs: Holdings, now: Now): ReplicaEffect[] {
    this.lostWriterRepair.markLostIfWriterLacks(peer, theirs);
    this.lostWriterRepair.postponeIfPeerCanSupply(theirs, now);
    this.#merge.noteWriterCount(theirs.size);
    return this.#isFarBehind(theirs, now) ? this.#merge.begin(peer, "behind", now) : [];
  }

  /** Continues the running merge, or starts the next one, once per round of anti-entropy. Throws `store-failed`. */
  onRoundDue(peers: readonly NodeId[], now: Now): ReplicaEffect[] {
    this.#advanceForkRepair(peers);
    const effects = this.#isMerging ? this.#merge.onRoundDue(now) : this.#beginNextMerge(peers, now);
    return [...effects, ...this.#takeRequestsTo(peers)];
  }

  /** Starts a `lost-writer` merge if one is due, or else a `differing` merge. */
  #beginNextMerge(peers: readonly NodeId[], now: Now): ReplicaEffect[] {
    // A replica that has become complete in another way need not resume an interrupted merge.
    if (this.#database.isComplete) this.#merge.dropInterrupted();

    // A lost-writer repair merges one peer after another. If no peer is left, the call below marks the repair as done,
    // so check for the repair's end afterwards.
    const repairPeer = this.lostWriterRepair.advanceAndPickPeer(peers, now);
    const repairEndEffects = this.#endLostWriterRepairIfDone();
    if (repairEndEffects.length > 0) return repairEndEffects;
    if (repairPeer !== undefined) return this.#merge.begin(repairPeer, "lost-writer", now);

    const differingPeer = this.#takeDifferingPeer(now);
    return differingPeer === undefined ? [] : this.#merge.begin(differingPeer, "differing", now);
  }

  /** Plans what follows a finished merge. Throws `store-failed`. */
  onMerged(merged: Merged, now: Now): ReplicaEffect[] {
    this.#isCatchingUp = true;
    this.#skippedVersions = merged.skippedVersions;
    this.#updateDifferingAfter(merged, now);
    if (merged.reason !== "lost-writer") return [];
    this.lostWriterRepair.onMerged(merged, now);
    return this.#endLostWriterRepairIfDone();
  }

  /** Stops waiting for the lost versions if enough peers have been merged. Returns an event only in that case. */
  #endLostWriterRepairIfDone(): ReplicaEffect[] {
    const result = this.lostWriterRepair.takeResult();
    if (result === undefined) return [];
    // An interrupted merge may have left rows here without recording their versions. Normal replication sends only
    // recorded versions, so the peers can get those rows only by merging this member.
    const hasRowsWithoutVersions = this.#database.merges.giveUp(result.origins);
    if (hasRowsWithoutVersions) this.#shouldAskPeersToMerge = true;
    return [event({ kind: "restituted", ...result })];
  }

  get #isMerging(): boolean {
    return this.#merge.reason !== undefined;
  }

  /** Whether a running merge is bringing nearly all missing versions, so that none need be requested separately. */
  get isMergingMissingVersions(): boolean {
    return this.#isMerging && this.#merge.reason !== "differing";
  }

  forgetPeer(peer: NodeId): void {
    this.#merge.forgetPeer(peer);
    this.lostWriterRepair.setPeerComplete(peer, false);
    this.#differingPeers.delete(peer);
  }

  // Merging because this replica is far behind.

  #isFarBehind(theirs: Holdings, now: Now): boolean {
    const missingCount = this.#recordAndCountMissing(theirs, now);
    const { snapshotFromVersions, snapshotAgainFromVersions } = this.#config.gossip;
    if (missingCount <= snapshotFromVersions) this.#isCatchingUp = false;
    // A separate limit applies after a merge, so that the versions written meanwhile do not start another at once.
    const limit = this.#isCatchingUp ? snapshotAgainFromVersions : snapshotFromVersions;
    return missingCount > limit;
  }

  #recordAndCountMissing(peerVersionsByWriter: Holdings, now: Now): number {
    let missingCount = 0;
    for (const [writer, peerVersions] of peerVersionsByWriter) {
      const isThisDatabase = writer === this.#database.origin;
      if (isThisDatabase) continue;
      const missing = versionsBeyond(peerVersions, this.#database.held.get(writer));
      this.offers.note(writer, missing, now);
      missingCount += missing.subtract(this.#skippedVersions.get(writer) ?? Ranges.empty).size;
    }
    return missingCount;
  }

  // Merging because rows differ.

  noteCompared(peer: NodeId, hasSameRows: boolean): void {
    this.#lastComparisonAgreed = hasSameRows;
    if (!hasSameRows) return void this.#differingPeers.add(peer);
    const wasQueued = this.#differingPeers.delete(peer);
    if (wasQueued) this.#fruitlessMerges = 0;
  }

  /** Starts the repair of a fork. Each side lacks rows of the other, so each must merge the other. */
  noteFork(peer: NodeId): void {
    this.#differingPeers.add(peer);
    this.#shouldAskPeersToMerge = true;
    this.#lastComparisonAgreed = false; // Only a later comparison can show that the fork is repaired.
    this.#hasForkFromLastRun = false;
  }

  /**
   * Whether the database has a record of an unrepaired fork. The record keeps a merge from mistaking the rows that only
   * this replica has for rows that the peer has deleted.
   */
  get #hasRecordedFork(): boolean {
    return this.#database.lineage.forks.size > 0;
  }

  /** Resumes an interrupted fork repair, and clears the fork's record once the rows agree. */
  #advanceForkRepair([anyPeer]: readonly NodeId[]): void {
    if (this.#hasForkFromLastRun && anyPeer !== undefined) this.noteFork(anyPeer);
    const haveRowsConverged = this.#lastComparisonAgreed && this.#differingPeers.size === 0;
    if (this.#hasRecordedFork && haveRowsConverged) this.#database.lineage.setForks(new Map());
  }

  /** Takes the peer that has waited longest, unless the pause is still running. */
  #takeDifferingPeer(now: Now): NodeId | undefined {
    const [peer] = this.#differingPeers;
    if (peer === undefined || now.monotonicMs < this.#pausedUntilMs) return undefined;
    this.#differingPeers.delete(peer);
    return peer;
  }

  #updateDifferingAfter({ reason, peer, hasRecovered }: Merged, now: Now): void {
    if (reason === "differing") {
      if (hasRecovered) this.#shouldAskPeersToMerge = true; // Other peers may lack those rows too.
      this.#pauseAfterMerge(hasRecovered, now);
      return;
    }
    // Any other reason means that this replica was behind until now. Peers ignore the extra rows of such a replica,
    // which may merely have missed their deletion. So they may have ignored the fork's rows, and must merge again.
    if (this.#hasRecordedFork) this.noteFork(peer);
  }

  /** Merges are costly, so the pause doubles while they bring no new rows: by default from 2 s up to ten minutes. */
  #pauseAfterMerge(hasRecoveredRows: boolean, now: Now): void {
    const { mergePauseMinMs, mergePauseMaxMs } = this.#config;
    if (hasRecoveredRows) this.#fruitlessMerges = 0;
    const pauseMs = Math.min(mergePauseMaxMs, mergePauseMinMs * 2 ** this.#fruitlessMerges);
    if (!hasRecoveredRows && pauseMs < mergePauseMaxMs) this.#fruitlessMerges++;
    this.#pausedUntilMs = now.monotonicMs + pauseMs;
  }

  /** Returns the requests to merge this replica, which the peers handle in `onAskedToMerge`. */
  #takeRequestsTo(peers: readonly NodeId[]): ReplicaEffect[] {
    if (!this.#shouldAskPeersToMerge) return [];
    this.#shouldAskPeersToMerge = false;
    return peers.map((to) => ({ kind: "frame", to, frame: { kind: "differs" } }) as const);
  }

  /**
   * Queues a peer that has asked to be merged, unless some peer is queued already. A dropped request does no harm,
   * because every member that gains the rows sends a request of its own.
   */
  onAskedToMerge(peer: NodeId): void {
    if (this.#differingPeers.size === 0) this.#differingPeers.add(peer);
  }
}
