/**
 * Recovers rows that this replica lacks because a writer is permanently gone (design decision 5).
 *
 * Suppose that host A writes a row, and host B overwrites it. Peers keep only current rows, so they then send A's
 * transaction (version) without the row, and this replica is "incomplete" until B's version arrives. If B is destroyed
 * and no peer can send that version, the row may still be in some peer's tables. This replica looks for it by merging
 * peers, which means copying all their rows. One complete peer can be enough. Failing that, it merges all members,
 * or √N of the N members of a large cluster, which also counts as `all`.
 *
 * The caller repeatedly calls `advanceAndPickPeer`, merges that peer, and calls `onMerged`, until `takeResult` ends
 * the repair.
 */
import {
  coversHeads,
  type Heads,
  heldVersions,
  type HoldingLookup,
  type Holdings,
  NO_HOLDING,
  type NodeId,
  type Now,
  type OriginId,
  originNode,
} from "@patina/base";
import type { AgentConfig } from "../config.js";
import type { DatabasePort } from "../ports.js";
import { missingDependencies } from "./held.js";
import { FullCopyCheck } from "./full-copy-check.js";
import { LostVersions } from "./lost-versions.js";
import type { Merged } from "./merge.js";
import { RepairPeerChoice } from "./repair-peer-choice.js";

interface Repair {
  /** For each lost writer (origin), the latest version that was needed when the repair began. */
  readonly lost: Heads;
  /** The peers whose rows have been merged during this repair. */
  readonly merged: Set<NodeId>;
  /** The earliest time at which the next merge may start. */
  notBeforeMs: number;
  readonly peerChoice: RepairPeerChoice;
  /** Decides whether one merged peer had every row that may be missing here. */
  readonly fullCopyCheck: FullCopyCheck;
  /** Set once enough has been merged: either `one` complete peer, or `all` members. */
  finishedWith: "one" | "all" | undefined;
}

export class LostWriterRepair {
  readonly #database: DatabasePort;
  readonly #config: AgentConfig;
  readonly #lostVersions: LostVersions;
  /** The peers that were complete when last seen, which means that they were waiting for no versions. */
  readonly #completePeers = new Set<NodeId>();
  /** The repair in progress. Undefined while no versions count as lost. */
  #repair: Repair | undefined;

  constructor(database: DatabasePort, config: AgentConfig) {
    this.#database = database;
    this.#config = config;
    this.#lostVersions = new LostVersions(database);
  }

  /**
   * Returns the peer to merge now, if any. As side effects, it starts a repair if versions are lost, and marks the
   * repair as finished once no member is left to merge.
   */
  advanceAndPickPeer(peers: readonly NodeId[], { monotonicMs }: Now): NodeId | undefined {
    // 1. Start, continue or cancel the repair, depending on which versions are lost now.
    const lost = this.#lostVersions.find();
    if (lost.size === 0) {
      this.#repair = undefined;
      return undefined;
    }
    const self = originNode(this.#database.origin);
    // Many members may need this repair at once. Each uses its position in the order of node ids (`rank`) to choose a
    // peer and a time, so that they do not all load the same peer.
    const rank = peers.filter((peer) => peer < self).length;
    const repair = this.#continueOrStartRepair(lost, rank, monotonicMs);
    if (monotonicMs < repair.notBeforeMs || this.#awaitsWritersBesides(lost)) return undefined;

    // 2. Choose among the peers that this repair has not merged yet.
    const unmergedPeers = peers.filter((peer) => !repair.merged.has(peer)).sort();
    // Even if no peer was complete, there is nothing more to recover once all have been merged.
    if (this.#hasMergedAllMembers(repair, unmergedPeers, self)) repair.finishedWith = "all";
    const chosen = repair.peerChoice.next(unmergedPeers, this.#completePeers, rank, monotonicMs);
    // Remember this replica's current versions, so that `onMerged` can check that the peer had them all.
    if (chosen !== undefined) repair.fullCopyCheck.beforeMerge();
    return chosen;
  }

  /** Returns the running repair. Starts a new repair if there is none, or if more versions have been lost since. */
  #continueOrStartRepair(lost: Heads, rank: number, nowMs: number): Repair {
    if (this.#repair !== undefined && coversHeads(this.#repair.lost, lost)) return this.#repair;
    this.#repair = {
      lost,
      merged: new Set(),
      notBeforeMs: nowMs + this.#config.lostAfterMs,
      peerChoice: new RepairPeerChoice(this.#config, rank, nowMs),
      fullCopyCheck: new FullCopyCheck(this.#database),
      finishedWith: undefined,
    };
    return this.#repair;
  }

  /**
   * Whether this replica is also waiting for versions that can still arrive. The repair waits for those versions,
   * because they may bring news of the lost writers.
   */
  #awaitsWritersBesides(lost: Heads): boolean {
    const awaitedWriters = missingDependencies(this.#database); // These include the lost writers.
    return awaitedWriters.length > lost.size;
  }

  #hasMergedAllMembers({ merged }: Repair, unmergedPeers: readonly NodeId[], self: NodeId): boolean {
    const roster = this.#database.members.roster();
    // No member of a large cluster has streams to all others, so merging √N of the N members has to be enough.
    const isLargeCluster = roster.length > this.#config.gossip.directMembersMax;
    if (isLargeCluster && merged.size >= Math.sqrt(roster.length)) return true;
    return unmergedPeers.length === 0 && roster.every((node) => node === self || merged.has(node));
  }

  /** Counts a merge, which may finish the repair. */
  onMerged({ peer, first: peerStateAtStart, skippedVersions }: Merged, now: Now): void {
    const repair = this.#repair;
    if (repair === undefined) return;
    // A merge skips rows that are invalid or dated in the future. If a lost writer's rows were among them, the merge
    // does not count, and the repair pauses so that normal replication can bring those rows.
    if (this.#hasSkippedLostRows(repair, skippedVersions)) {
      repair.notBeforeMs = now.monotonicMs + this.#config.lostWriterRepairEveryMs;
      return;
    }
    repair.merged.add(peer);
    // This one peer was enough if it was complete, and had every version that this replica had before the merge.
    if (repair.fullCopyCheck.peerHadAllMissingRows(peerStateAtStart)) repair.finishedWith = "one";
  }

  #hasSkippedLostRows({ lost }: Repair, skippedVersions: Merged["skippedVersions"]): boolean {
    const localHoldings = this.#database.holdings();
    return [...skippedVersions].some(([origin, skipped]) => {
      if (!lost.has(origin)) return false;
      const stillMissing = skipped.subtract(heldVersions(localHoldings.get(origin) ?? NO_HOLDING));
      return !stillMissing.isEmpty;
    });
  }

  /** Ends the repair if enough peers have been merged, and returns the lost writers to stop waiting for. */
  takeResult(): { readonly origins: OriginId[]; readonly from: "one" | "all" } | undefined {
    if (this.#repair?.finishedWith === undefined) return undefined;
    const { lost: lostAtStart, finishedWith } = this.#repair;
    this.#repair = undefined;
    const origins: OriginId[] = [];
    for (const [origin, neededVersion] of this.#lostVersions.find()) {
      // Leave out a writer of which more versions have been lost since the repair began.
      const isCoveredByRepair = neededVersion <= (lostAtStart.get(origin) ?? 0);
      if (isCoveredByRepair) origins.push(origin);
    }
    return origins.length === 0 ? undefined : { origins, from: finishedWith };
  }

  // Normal replication continues during a repair, and reports what it learns through the methods below.

  setPeerComplete(peer: NodeId, isComplete: boolean): void {
    if (!isComplete) return void this.#completePeers.delete(peer);
    // A peer that has just become complete is worth merging again.
    if (!this.#completePeers.has(peer)) this.#repair?.merged.delete(peer);
    this.#completePeers.add(peer);
  }

  /** Postpones the repair if a peer's report shows that it can still send some of the missing versions. */
  postponeIfPeerCanSupply(peerHoldings: Holdings, now: Now): void {
    const repair = this.#repair;
    if (repair === undefined || !this.#lostVersions.isAnyOffered(peerHoldings)) return;
    repair.notBeforeMs = Math.max(repair.notBeforeMs, now.monotonicMs + this.#config.lostAfterMs);
  }

  /** Counts missing versions as lost if this peer wrote them, but no longer has them itself. */
  markLostIfWriterLacks(peer: NodeId, peerHoldings: HoldingLookup): void {
    this.#lostVersions.markLostIfWriterLacks(peer, peerHoldings);
  }

  /**
   * Handles the arrival of more versions without their overwritten rows. If the repair finished after merging one peer,
   * it is reopened, because that peer may have lacked these rows too.
   */
  noteRebuiltChanges(): void {
    const repair = this.#repair;
    if (repair === undefined) return;
    repair.fullCopyCheck.noteMoreRowsOmitted();
    if (repair.finishedWith === "one") repair.finishedWith = undefined;
  }
}
