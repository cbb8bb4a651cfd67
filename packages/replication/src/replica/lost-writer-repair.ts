/**
 * Recovers rows that this replica lacks because a writer is permanently gone.
 *
 * Suppose that host A writes a row, and host B overwrites it. Peers keep only current rows, so they then send A's
 * version without the row, and this replica is "incomplete" until B's version arrives. If B is destroyed and no peer
 * can send that version, the row may still be in some peer's tables. This replica looks for it by merging peers. One
 * complete peer can be enough. Failing that, it merges all members, or √N of the N members of a large cluster, which
 * also counts as `all`.
 *
 * The caller repeatedly calls `advanceAndPickPeer`, merges that peer, and calls `onMerged`, until `takeResult` ends
 * the repair.
 */
import {
  coversHeads,
  gaplessHead,
  type Heads,
  heldVersions,
  type HoldingLookup,
  type Holdings,
  holds,
  holdsUpTo,
  NO_HOLDING,
  type NodeId,
  type Now,
  type OriginId,
  originNode,
  VERSION_MAX,
  withVersions,
} from "@patina/base";
import { hasVersionsBeyond } from "@patina/gossip";
import type { AgentConfig } from "../config.ts";
import type { DatabasePort } from "../ports.ts";
import { appliedHoldings, missingDependencies } from "./held.ts";
import type { SenderState } from "./incoming-snapshot.ts";
import type { Merged } from "./merge.ts";

/** Stored by 0.1.0, which records a loss as a dependency on this version, which no peer can ever supply. */
const LEGACY_LOSS_MARKER = VERSION_MAX;

interface Repair {
  /** For each lost writer, the latest version that was needed when the repair began. */
  readonly lost: Heads;
  /** The peers whose rows have been merged during this repair. */
  readonly merged: Set<NodeId>;
  /** The earliest time at which the next merge may start. */
  notBeforeMs: number;
  /** The time from which an incomplete peer will do. */
  readonly incompletePeersFromMs: number;
  /** Rotates the choice, so that an unresponsive peer is not chosen for ever. */
  choiceCount: number;
  /**
   * The versions that a peer must have had to be enough: those that this replica had before the merge. New writes come
   * with all their rows, so the peer does not need them. Discarded when more versions arrive with rows omitted.
   */
  requiredVersions: Holdings | undefined;
  /** Set once enough has been merged: either `one` complete peer, or `all` members. */
  finishedWith: "one" | "all" | undefined;
}

export class LostWriterRepair {
  readonly #database: DatabasePort;
  readonly #config: AgentConfig;
  /** For each origin whose own node could not supply it, the version that this replica was waiting for at the time. */
  readonly #unsupplied = new Map<OriginId, number>();
  /** The peers that were complete when last seen. */
  readonly #completePeers = new Set<NodeId>();
  /** The repair in progress. Undefined while no versions count as lost. */
  #repair: Repair | undefined;

  constructor(database: DatabasePort, config: AgentConfig) {
    this.#database = database;
    this.#config = config;
  }

  /**
   * Returns the peer to merge now, if any. As side effects, it starts a repair if versions are lost, and marks the
   * repair as finished once no member is left to merge.
   */
  advanceAndPickPeer(peers: readonly NodeId[], { monotonicMs }: Now): NodeId | undefined {
    // 1. Start, continue or cancel the repair, depending on which versions are lost now.
    const lost = this.#findLost();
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
    const chosen = this.#choosePeer(repair, unmergedPeers, rank, monotonicMs);
    if (chosen !== undefined) repair.requiredVersions ??= appliedHoldings(this.#database);
    return chosen;
  }

  /**
   * Lists each origin with lost versions, and the latest version that is needed from it. A missing dependency counts as
   * lost if the member table no longer lists its origin, or if the node that wrote it cannot supply it.
   */
  #findLost(): Heads {
    const { members } = this.#database;
    if (this.#database.isComplete) return new Map();
    // A member that has just joined lists only itself in its member table, so every other writer would look lost.
    const knownNodeCount = members.roster().length + members.evicted().length;
    if (knownNodeCount <= 1) return new Map();
    const memberOrigins = new Set(members.copies());
    const isLost = (origin: OriginId, version: number): boolean => {
      if (version === LEGACY_LOSS_MARKER) return true;
      const isWriterGone = !memberOrigins.has(origin);
      // An entry of `#unsupplied` is outdated if this replica now waits for a different version.
      return isWriterGone || version === this.#unsupplied.get(origin);
    };
    return new Map(missingDependencies(this.#database).filter(([origin, version]) => isLost(origin, version)));
  }

  /** Returns the running repair. Starts a new repair if there is none, or if more versions have been lost since. */
  #continueOrStartRepair(lost: Heads, rank: number, nowMs: number): Repair {
    if (this.#repair !== undefined && coversHeads(this.#repair.lost, lost)) return this.#repair;
    this.#repair = {
      lost,
      merged: new Set(),
      notBeforeMs: nowMs + this.#config.lostAfterMs,
      // If no peer is complete, members start one after another, so that later ones can copy one that has finished.
      incompletePeersFromMs: nowMs + rank * this.#config.lostWriterRepairEveryMs,
      choiceCount: 0,
      requiredVersions: appliedHoldings(this.#database),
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

  /** Prefers a complete peer, because one complete peer can be enough. */
  #choosePeer(repair: Repair, peers: readonly NodeId[], rank: number, nowMs: number): NodeId | undefined {
    const completePeers = peers.filter((peer) => this.#completePeers.has(peer));
    const acceptsIncompletePeers = completePeers.length === 0 && nowMs >= repair.incompletePeersFromMs;
    const candidates = acceptsIncompletePeers ? peers : completePeers;
    if (candidates.length === 0) return undefined;
    const choice = candidates[(rank + repair.choiceCount) % candidates.length];
    repair.choiceCount++;
    return choice;
  }

  /** Counts a merge, which may finish the repair. */
  onMerged({ peer, senderAtStart, skippedVersions }: Merged, now: Now): void {
    const repair = this.#repair;
    if (repair === undefined) return;
    // A merge skips rows that are invalid or dated in the future. If a lost writer's rows were among them, the merge
    // does not count, and the repair pauses so that normal replication can bring those rows.
    if (this.#hasSkippedLostRows(repair, skippedVersions)) {
      repair.notBeforeMs = now.monotonicMs + this.#config.lostWriterRepairEveryMs;
      return;
    }
    repair.merged.add(peer);
    if (this.#peerHadAllMissingRows(repair, senderAtStart)) repair.finishedWith = "one";
  }

  #hasSkippedLostRows({ lost }: Repair, skippedVersions: Merged["skippedVersions"]): boolean {
    const localHoldings = this.#database.holdings();
    return [...skippedVersions].some(([origin, skipped]) => {
      if (!lost.has(origin)) return false;
      const stillMissing = skipped.subtract(heldVersions(localHoldings.get(origin) ?? NO_HOLDING));
      return !stillMissing.isEmpty;
    });
  }

  /**
   * This replica cannot tell which rows it lacks. It can only check that the merged peer had every version that is
   * here, and was not itself waiting for a version.
   */
  #peerHadAllMissingRows({ requiredVersions }: Repair, peer: SenderState): boolean {
    if (!this.#lackedNoRows(peer)) return false;
    // If `requiredVersions` was discarded during the merge, require every version that is here now.
    const ourVersions = requiredVersions ?? appliedHoldings(this.#database);
    return !hasVersionsBeyond(ourVersions, peer.holdings);
  }

  /** Whether the peer had received every version that it depends on. */
  #lackedNoRows({ holdings, dependencies }: SenderState): boolean {
    return [...dependencies].every(([origin, version]) => {
      // The peer may lack a version because its database rejected it. Excuse the versions that were rejected here too.
      const rejectedHere = this.#database.quarantinedIn(origin);
      const heldOrExcused = withVersions(holdings.get(origin) ?? NO_HOLDING, rejectedHere);
      return holdsUpTo(heldOrExcused, version);
    });
  }

  /** Ends the repair if enough peers have been merged, and returns the lost writers to stop waiting for. */
  takeResult(): { readonly origins: OriginId[]; readonly from: "one" | "all" } | undefined {
    if (this.#repair?.finishedWith === undefined) return undefined;
    const { lost, finishedWith } = this.#repair;
    this.#repair = undefined;
    const origins: OriginId[] = [];
    for (const [origin, neededVersion] of this.#findLost()) {
      // Leave out a writer of which more versions have been lost since the repair began.
      const isCoveredByRepair = neededVersion <= (lost.get(origin) ?? 0);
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
    if (repair === undefined || !this.#isAnyOffered(peerHoldings)) return;
    repair.notBeforeMs = Math.max(repair.notBeforeMs, now.monotonicMs + this.#config.lostAfterMs);
  }

  /** Whether a peer can send some of the lost versions after all. */
  #isAnyOffered(peerHoldings: HoldingLookup): boolean {
    return [...this.#findLost()].some(
      ([origin, version]) => version !== LEGACY_LOSS_MARKER && this.#hasFirstMissingVersion(peerHoldings, origin),
    );
  }

  /**
   * Counts an awaited version as lost if it was written under the peer's node id, but the peer cannot supply it. The
   * peer must then be running a different database.
   *
   * The member table may never show this loss. Suppose that a short-lived clone of the peer enters its own origin in
   * the table, and only this replica receives the entry. The real peer never sees the entry, and so never corrects it.
   */
  markLostIfWriterLacks(peer: NodeId, peerHoldings: HoldingLookup): void {
    if (this.#database.isComplete) return this.#unsupplied.clear();
    for (const [origin, version] of missingDependencies(this.#database)) {
      if (originNode(origin) !== peer) continue;
      if (this.#hasFirstMissingVersion(peerHoldings, origin)) this.#unsupplied.delete(origin);
      else this.#unsupplied.set(origin, version);
    }
  }

  #hasFirstMissingVersion(peerHoldings: HoldingLookup, origin: OriginId): boolean {
    const firstMissingVersion = gaplessHead(this.#database.held.get(origin)) + 1; // With 1-4 and 9 here, this is 5.
    return holds(peerHoldings.get(origin), firstMissingVersion);
  }

  /**
   * Handles the arrival of more versions without their overwritten rows. If the repair finished after merging one peer,
   * it is reopened, because that peer may have lacked these rows too.
   */
  noteRebuiltChanges(): void {
    const repair = this.#repair;
    if (repair === undefined) return;
    repair.requiredVersions = undefined;
    if (repair.finishedWith === "one") repair.finishedWith = undefined;
  }
}
