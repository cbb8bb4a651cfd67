/**
 * Decides when this member merges a snapshot of all of a peer's rows, and from which peer. Members normally exchange
 * individual transactions (versions). A merge is the fallback when this member is far behind, depends on versions whose
 * writer is lost, or has different rows from a peer with the same versions. `merge.ts` carries out the merge.
 */
import { type Holdings, type NodeId, type Now, versionsBeyond } from "@patina/base";
import type { AgentConfig } from "../config.js";
import type { DatabasePort } from "../ports.js";
import { LostWriterRepair } from "./lost-writer-repair.js";
import type { Merge, Merged } from "./merge.js";
import { Offers } from "./offers.js";
import { event, type ReplicaEffect } from "./replica-effect.js";

export class MergePlanner {
  readonly #database: DatabasePort;
  readonly #config: AgentConfig;
  readonly #merge: Merge;
  readonly #repair: LostWriterRepair;
  /** The peers whose rows differ from this replica's, in the order in which they will be merged. */
  readonly #differingPeers = new Set<NodeId>();
  /** How many merges with differing peers in a row have brought no new rows. Each doubles the pause before the next. */
  #fruitlessMerges = 0;
  #pausedUntilMs = -Infinity;
  /** A merge has ended, and the versions written meanwhile are still being fetched. */
  #isCatchingUp = false;
  /**
   * This replica has rows that peers cannot get by requesting versions, so it must ask them to merge it. A busy cluster
   * compares digests too rarely to notice the difference by itself.
   */
  #shouldAskPeersToMerge = false;
  /** A fork (see `noteFork`) was found before the last restart, and the members may not have finished merging. */
  #hasOpenFork: boolean;
  /** The peer of the last comparison had the same rows. */
  #hasAgreed = false;
  /** Tracks versions that peers keep reporting, but that do not arrive. */
  readonly offers: Offers;

  constructor(database: DatabasePort, config: AgentConfig, merge: Merge) {
    this.#database = database;
    this.#config = config;
    this.#merge = merge;
    this.#repair = new LostWriterRepair(database, config);
    this.#hasOpenFork = database.lineage.forks.size > 0;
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
    this.#repair.noteWriter(peer, theirs);
    this.#repair.noteOffer(theirs, now);
    this.#merge.noteOrigins(theirs.size);
    let missingCount = 0;
    for (const [origin, holding] of theirs) {
      if (origin === this.#database.origin) continue;
      const versions = versionsBeyond(holding, this.#database.held.get(origin));
      this.offers.note(origin, versions, now);
      missingCount += versions.size;
    }
    const { snapshotFromVersions, snapshotAgainFromVersions } = this.#config.gossip;
    if (missingCount <= snapshotFromVersions) this.#isCatchingUp = false;
    // A separate threshold applies after a merge, so that the versions written meanwhile do not start another at once.
    const isBehind = missingCount > (this.#isCatchingUp ? snapshotAgainFromVersions : snapshotFromVersions);
    return isBehind ? this.#merge.begin(peer, "behind", now) : [];
  }

  /** Records whether a peer has sent a digest of its rows, which only a complete replica does. */
  noteComparable(peer: NodeId, isComparable: boolean): void {
    this.#repair.noteComparable(peer, isComparable);
  }

  /** Records that a peer holds exactly the same versions as this replica. */
  noteEqualHoldings(peer: NodeId): void {
    this.#repair.noteWriter(peer, this.#database.held);
  }

  /** Records whether a peer with the same versions also has the same digest of its rows. */
  noteCompared(peer: NodeId, isEqual: boolean): void {
    this.#hasAgreed = isEqual;
    if (!isEqual) return void this.#differingPeers.add(peer);
    if (this.#differingPeers.delete(peer)) this.#fruitlessMerges = 0;
  }

  /**
   * Handles a peer's request to be merged. One queued peer is enough, because every member that gains rows asks again.
   */
  onDiffers(peer: NodeId): void {
    if (this.#differingPeers.size === 0) this.#differingPeers.add(peer);
  }

  /** Records a fork: this replica and the peer have different content under the same version numbers. */
  noteFork(peer: NodeId): void {
    this.#differingPeers.add(peer);
    this.#shouldAskPeersToMerge = true;
    this.#hasAgreed = false;
    this.#hasOpenFork = false;
  }

  forgetPeer(peer: NodeId): void {
    this.#merge.forgetPeer(peer);
    this.#repair.noteComparable(peer, false);
    this.#differingPeers.delete(peer);
  }

  /**
   * Called once per round of anti-entropy. Continues the running merge, or starts the next one. Throws `store-failed`.
   */
  onRoundDue(peers: readonly NodeId[], now: Now): ReplicaEffect[] {
    this.#updateForks(peers);
    const effects = this.#merge.reason === undefined ? this.#beginNext(peers, now) : this.#merge.onRoundDue(now);
    if (!this.#shouldAskPeersToMerge) return effects;
    this.#shouldAskPeersToMerge = false;
    return [...effects, ...peers.map((to) => ({ kind: "frame", to, frame: { kind: "differs" } }) as const)];
  }

  /** Throws `store-failed`. */
  onMerged(merged: Merged, now: Now): ReplicaEffect[] {
    this.#isCatchingUp = true;
    // While this replica was missing purged deletions, peers ignored its forked rows, so ask them to merge again.
    if (merged.reason !== "differing" && this.#database.lineage.forks.size > 0) this.noteFork(merged.peer);
    if (merged.reason === "lost-writer") {
      this.#repair.onMerged(merged, now);
      return this.#endRepair();
    }
    if (merged.reason !== "differing") return [];
    const { mergePauseMinMs, mergePauseMaxMs } = this.#config;
    // `hasRecovered` means that the merge brought missing rows, which other peers may lack too.
    this.#shouldAskPeersToMerge ||= merged.hasRecovered;
    if (merged.hasRecovered) this.#fruitlessMerges = 0;
    const pauseMs = Math.min(mergePauseMaxMs, mergePauseMinMs * 2 ** this.#fruitlessMerges);
    if (!merged.hasRecovered && pauseMs < mergePauseMaxMs) this.#fruitlessMerges++;
    this.#pausedUntilMs = now.monotonicMs + pauseMs;
    return [];
  }

  /**
   * Resumes an unfinished fork, or clears the record of forks once a peer has the rows of both histories. From then on,
   * a row that the peer lacks must have been deleted.
   */
  #updateForks([peer]: readonly NodeId[]): void {
    const { lineage } = this.#database;
    if (this.#hasOpenFork && peer !== undefined) this.noteFork(peer);
    if (lineage.forks.size > 0 && this.#hasAgreed && this.#differingPeers.size === 0) lineage.setForks(new Map());
  }

  /** Starts the next merge, if one is due. Repairing a lost writer takes priority over peers with different rows. */
  #beginNext(peers: readonly NodeId[], now: Now): ReplicaEffect[] {
    if (this.#database.isComplete) this.#merge.dropInterrupted();
    const repairPeer = this.#repair.nextPeer(peers, now);
    const repairEndEffects = this.#endRepair();
    if (repairEndEffects.length > 0) return repairEndEffects;
    if (repairPeer !== undefined) return this.#merge.begin(repairPeer, "lost-writer", now);
    const [peer] = this.#differingPeers;
    if (peer === undefined || now.monotonicMs < this.#pausedUntilMs) return [];
    this.#differingPeers.delete(peer);
    return this.#merge.begin(peer, "differing", now);
  }

  /** See `LostWriterRepair.noteRebuiltChanges`. */
  noteRebuiltChanges(): void {
    this.#repair.noteRebuiltChanges();
  }

  /** Stops waiting for the lost versions if enough peers have been merged. Otherwise, it returns no effects. */
  #endRepair(): ReplicaEffect[] {
    const result = this.#repair.takeResult();
    if (result === undefined) return [];
    // `giveUp` returns true if rows remain whose versions are not held. Peers can get those rows only by a merge.
    if (this.#database.merges.giveUp(result.origins)) this.#shouldAskPeersToMerge = true;
    return [event({ kind: "restituted", ...result })];
  }
}
