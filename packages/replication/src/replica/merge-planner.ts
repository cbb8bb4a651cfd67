/**
 * Decides when this member copies (merges) all of a peer's rows, instead of exchanging single transactions (versions).
 * There are three reasons. Each has its own helper, to which this class passes the news from peers.
 *
 * - `behind`: very many versions are missing here. This merge starts at once, and the others in a later round.
 * - `lost-writer`: a peer has sent version 5 without one row, because version 8 overwrites it. This replica now awaits
 *   that row. If version 8 is lost together with its writer, only a merge can bring the row.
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

  /** Handles a peer's report of its versions. The report may omit writers for which both hold the same. */
  onHoldings(peer: NodeId, theirs: Holdings, now: Now): ReplicaEffect[] {
    this.#lostWriterRepair.noteWriter(peer, theirs); // A version is lost if even its writer lacks it.
    this.#lostWriterRepair.noteOffer(theirs, now); // The repair waits while a peer can still send such versions.
    this.#merge.noteOrigins(theirs.size); // A merge's timeout grows with the number of writers.
    return this.#farBehind.needsSnapshot(theirs, now) ? this.#merge.begin(peer, "behind", now) : [];
  }

  /** Continues the running merge, or starts the next one, once per round of anti-entropy. Throws `store-failed`. */
  onRoundDue(peers: readonly NodeId[], now: Now): ReplicaEffect[] {
    this.#divergenceRepair.onRound(peers);
    const effects = this.#isMerging ? this.#merge.onRoundDue(now) : this.#beginNextMerge(peers, now);
    // Also send any queued requests that ask peers to merge this member's rows.
    return [...effects, ...this.#divergenceRepair.takeRequestsTo(peers)];
  }

  /** Repairing a lost writer takes priority over peers with different rows. */
  #beginNextMerge(peers: readonly NodeId[], now: Now): ReplicaEffect[] {
    // If this replica no longer awaits any rows, an interrupted merge need not be resumed.
    if (this.#database.isComplete) this.#merge.dropInterrupted();

    // A lost-writer repair merges one peer after another. If `nextPeer` finds none left, it marks the repair as done.
    const repairPeer = this.#lostWriterRepair.nextPeer(peers, now);
    const repairEndEffects = this.#endLostWriterRepairIfDone();
    if (repairEndEffects.length > 0) return repairEndEffects;
    if (repairPeer !== undefined) return this.#merge.begin(repairPeer, "lost-writer", now);

    const differingPeer = this.#divergenceRepair.nextPeer(now);
    return differingPeer === undefined ? [] : this.#merge.begin(differingPeer, "differing", now);
  }

  /** Throws `store-failed`. */
  onMerged(merged: Merged, now: Now): ReplicaEffect[] {
    this.#farBehind.onMerged();
    this.#divergenceRepair.onMerged(merged, now);
    if (merged.reason !== "lost-writer") return [];
    this.#lostWriterRepair.onMerged(merged, now);
    return this.#endLostWriterRepairIfDone();
  }

  /** Gives up waiting for the lost versions if enough peers have been merged. Otherwise, it returns no effects. */
  #endLostWriterRepairIfDone(): ReplicaEffect[] {
    const result = this.#lostWriterRepair.takeResult();
    if (result === undefined) return [];
    const { origins: lostWriters } = result;
    // An interrupted merge may have left rows here whose versions were never recorded. Normal replication cannot pass
    // those rows on, so the peers have to merge them from this member.
    const hasRowsWithoutVersions = this.#database.merges.giveUp(lostWriters);
    if (hasRowsWithoutVersions) this.#divergenceRepair.askPeersToMerge();
    const repairFinished = event({ kind: "restituted", ...result });
    return [repairFinished];
  }

  get #isMerging(): boolean {
    return this.#merge.reason !== undefined;
  }

  /** Whether a merge is copying missing data. No versions are requested meanwhile, as the snapshot has nearly all. */
  get isCopying(): boolean {
    return this.#isMerging && this.#merge.reason !== "differing";
  }

  forgetPeer(peer: NodeId): void {
    this.#merge.forgetPeer(peer);
    this.#lostWriterRepair.noteComparable(peer, false);
    this.#divergenceRepair.forgetPeer(peer);
  }

  // News for the `lost-writer` case.

  /** "Comparable" means that the peer awaits no overwritten rows itself, so it is a good source for the repair. */
  noteComparable(peer: NodeId, isComparable: boolean): void {
    this.#lostWriterRepair.noteComparable(peer, isComparable);
  }

  /** The peer holds exactly the same versions as this replica, so it cannot supply the missing ones. */
  noteEqualHoldings(peer: NodeId): void {
    this.#lostWriterRepair.noteWriter(peer, this.#database.held);
  }

  /** More versions have arrived without their overwritten rows, so the peers merged so far may no longer be enough. */
  noteRebuiltChanges(): void {
    this.#lostWriterRepair.noteRebuiltChanges();
  }

  // News for the `differing` case.

  noteCompared(peer: NodeId, hasSameRows: boolean): void {
    this.#divergenceRepair.noteCompared(peer, hasSameRows);
  }

  /** The peer asks this member to merge its rows. */
  onDiffers(peer: NodeId): void {
    this.#divergenceRepair.onAskedToMerge(peer);
  }

  /** This replica and the peer have different content under the same version numbers. */
  noteFork(peer: NodeId): void {
    this.#divergenceRepair.noteFork(peer);
  }
}
