/**
 * Decides when this member merges a peer, which means copying all of the peer's rows instead of fetching single
 * transactions (versions). This file handles three reasons for a merge, and a helper class watches for each:
 *
 * - `behind`: very many versions are missing here.
 * - `lost-writer`: a peer has sent version 5 without one row, because version 8 overwrites that row. This replica is
 *   "incomplete" until 8 arrives. If 8 is lost together with its writer, only a merge can bring the row.
 * - `differing`: a peer has the same versions, but different rows (divergence).
 */
import type { Holdings, NodeId, Now } from "@patina/base";
import type { AgentConfig } from "../config.js";
import type { DatabasePort } from "../ports.js";
import { DivergenceRepair } from "./divergence-repair.js";
import { FarBehindCheck } from "./far-behind-check.js";
import { LostWriterRepair } from "./lost-writer-repair.js";
import type { Merge, Merged } from "./merge.js";
import { Offers } from "./offers.js";
import { event, type ReplicaEffect } from "./replica-effect.js";

export class MergePlanner {
  readonly #database: DatabasePort;
  readonly #merge: Merge;
  readonly #farBehind: FarBehindCheck;
  readonly #lostWriterRepair: LostWriterRepair;
  readonly #divergenceRepair: DivergenceRepair;
  /** Tracks versions that peers keep reporting, but that do not arrive. */
  readonly offers: Offers;

  constructor(database: DatabasePort, config: AgentConfig, merge: Merge) {
    this.#database = database;
    this.#merge = merge;
    this.offers = new Offers(database);
    this.#farBehind = new FarBehindCheck(database, config, this.offers);
    this.#lostWriterRepair = new LostWriterRepair(database, config);
    this.#divergenceRepair = new DivergenceRepair(database, config);
  }

  /**
   * Handles a peer's report of its versions, and starts a merge at once if this replica is far behind. The report may
   * omit the writers of which both replicas hold the same versions.
   */
  onHoldings(peer: NodeId, theirs: Holdings, now: Now): ReplicaEffect[] {
    this.#lostWriterRepair.markLostIfWriterLacks(peer, theirs);
    this.#lostWriterRepair.postponeIfPeerCanSupply(theirs, now);
    this.#merge.noteWriterCount(theirs.size); // A merge's timeout grows with the number of writers.
    return this.#farBehind.needsSnapshot(theirs, now) ? this.#merge.begin(peer, "behind", now) : [];
  }

  /** Continues the running merge, or starts the next one, once per round of anti-entropy. Throws `store-failed`. */
  onRoundDue(peers: readonly NodeId[], now: Now): ReplicaEffect[] {
    this.#divergenceRepair.onRound(peers);
    const effects = this.#isMerging ? this.#merge.onRoundDue(now) : this.#beginNextMerge(peers, now);
    // Also send any queued requests that ask peers to merge this member's rows.
    return [...effects, ...this.#divergenceRepair.takeRequestsTo(peers)];
  }

  /** Starts a `lost-writer` merge if one is due, or else a `differing` merge. */
  #beginNextMerge(peers: readonly NodeId[], now: Now): ReplicaEffect[] {
    // A replica that has become complete in another way need not resume an interrupted merge.
    if (this.#database.isComplete) this.#merge.dropInterrupted();

    // A lost-writer repair merges one peer after another. If no peer is left, the call below marks the repair as done,
    // so check for the repair's end afterwards.
    const repairPeer = this.#lostWriterRepair.advanceAndPickPeer(peers, now);
    const repairEndEffects = this.#endLostWriterRepairIfDone();
    if (repairEndEffects.length > 0) return repairEndEffects;
    if (repairPeer !== undefined) return this.#merge.begin(repairPeer, "lost-writer", now);

    const differingPeer = this.#divergenceRepair.takeNextPeer(now);
    return differingPeer === undefined ? [] : this.#merge.begin(differingPeer, "differing", now);
  }

  /** Tells the helpers that a merge has finished. Throws `store-failed`. */
  onMerged(merged: Merged, now: Now): ReplicaEffect[] {
    this.#farBehind.onMerged();
    this.#divergenceRepair.onMerged(merged, now);
    if (merged.reason !== "lost-writer") return [];
    this.#lostWriterRepair.onMerged(merged, now);
    return this.#endLostWriterRepairIfDone();
  }

  /** Stops waiting for the lost versions if enough peers have been merged. Returns an event only in that case. */
  #endLostWriterRepairIfDone(): ReplicaEffect[] {
    const result = this.#lostWriterRepair.takeResult();
    if (result === undefined) return [];
    const { origins: lostWriters } = result;
    // An interrupted merge may have left rows here without recording their versions. Normal replication sends only
    // recorded versions, so the peers can get those rows only by merging this member.
    const hasRowsWithoutVersions = this.#database.merges.giveUp(lostWriters);
    if (hasRowsWithoutVersions) this.#divergenceRepair.askPeersToMerge();
    const repairFinished = event({ kind: "restituted", ...result });
    return [repairFinished];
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
    this.#lostWriterRepair.setPeerComplete(peer, false);
    this.#divergenceRepair.forgetPeer(peer);
  }

  // News for the `lost-writer` case.

  /** A complete peer is a good source for the repair. */
  setPeerComplete(peer: NodeId, isComplete: boolean): void {
    this.#lostWriterRepair.setPeerComplete(peer, isComplete);
  }

  /** Handles a peer that holds exactly this replica's versions, and so cannot supply a missing version. */
  noteEqualHoldings(peer: NodeId): void {
    this.#lostWriterRepair.markLostIfWriterLacks(peer, this.#database.held);
  }

  /** Records that more versions have arrived with rows omitted, so the peers merged so far may not be enough. */
  noteRebuiltChanges(): void {
    this.#lostWriterRepair.noteRebuiltChanges();
  }

  // News for the `differing` case.

  noteCompared(peer: NodeId, hasSameRows: boolean): void {
    this.#divergenceRepair.noteCompared(peer, hasSameRows);
  }

  /** Handles a peer's request to be merged. */
  onAskedToMerge(peer: NodeId): void {
    this.#divergenceRepair.onAskedToMerge(peer);
  }

  /** Records that this replica and the peer have different content under the same version numbers. */
  noteFork(peer: NodeId): void {
    this.#divergenceRepair.noteFork(peer);
  }
}
