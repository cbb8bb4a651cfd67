/**
 * Plans the repair of replicas that have the same transaction numbers (versions), but different rows. The remedy is to
 * "merge a peer", which means to pull all of the peer's rows. This class queues the peers to merge, and asks peers to
 * merge this replica.
 *
 * One cause of different rows is a fork. A database that had written version 8 is restored from a copy that ends at 7,
 * and writes a different version 8. The database then has rows that its peers lack, and they have rows that it lacks.
 */
import type { NodeId, Now } from "@patina/base";
import type { AgentConfig } from "../config.js";
import type { DatabasePort } from "../ports.js";
import { DifferingPeers } from "./differing-peers.js";
import type { Merged } from "./merge.js";
import type { ReplicaEffect } from "./replica-effect.js";

export class DivergenceRepair {
  readonly #database: DatabasePort;
  /** The queue of peers to merge. */
  readonly #differingPeers: DifferingPeers;
  #shouldAskPeersToMerge = false;
  /** Whether the last comparison with any peer found equal rows. A fork counts as repaired only if it did. */
  #lastComparisonAgreed = false;
  /** A restart has interrupted the repair of a fork, and `onRound` has yet to resume it. */
  #hasForkFromLastRun: boolean;

  constructor(database: DatabasePort, config: AgentConfig) {
    this.#database = database;
    this.#differingPeers = new DifferingPeers(config);
    this.#hasForkFromLastRun = this.#hasRecordedFork;
  }

  noteCompared(peer: NodeId, hasSameRows: boolean): void {
    this.#lastComparisonAgreed = hasSameRows;
    if (hasSameRows) this.#differingPeers.noteEqualRows(peer);
    else this.#differingPeers.add(peer);
  }

  /** Starts the repair of a fork. Each side lacks rows of the other, so each must merge the other. */
  noteFork(peer: NodeId): void {
    this.#differingPeers.add(peer);
    this.askPeersToMerge();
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

  /** Runs periodically. It resumes an interrupted fork repair, and clears the fork's record once the rows agree. */
  onRound([anyPeer]: readonly NodeId[]): void {
    if (this.#hasForkFromLastRun && anyPeer !== undefined) this.noteFork(anyPeer);
    const haveRowsConverged = this.#lastComparisonAgreed && this.#differingPeers.isEmpty;
    if (this.#hasRecordedFork && haveRowsConverged) this.#database.lineage.setForks(new Map());
  }

  takeNextPeer(now: Now): NodeId | undefined {
    return this.#differingPeers.takeDue(now);
  }

  /** Plans what follows a finished merge. The reason is `differing` if this class asked for the merge. */
  onMerged({ reason, peer, hasRecovered: hasGainedRows }: Merged, now: Now): void {
    if (reason === "differing") {
      if (hasGainedRows) this.askPeersToMerge(); // Other peers may lack those rows too.
      this.#differingPeers.pauseAfterMerge(hasGainedRows, now);
      return;
    }
    // Any other reason means that this replica was behind until now. Peers ignore the extra rows of such a replica,
    // which may merely have missed their deletion. So they may have ignored the fork's rows, and must merge again.
    if (this.#hasRecordedFork) this.noteFork(peer);
  }

  /**
   * Queues a request that the peers merge this replica. In a busy cluster, they compare rows too rarely to notice the
   * difference themselves.
   */
  askPeersToMerge(): void {
    this.#shouldAskPeersToMerge = true;
  }

  /** Returns the messages for `askPeersToMerge`, which the peers handle in `onAskedToMerge`. */
  takeRequestsTo(peers: readonly NodeId[]): ReplicaEffect[] {
    if (!this.#shouldAskPeersToMerge) return [];
    this.#shouldAskPeersToMerge = false;
    return peers.map((to) => ({ kind: "frame", to, frame: { kind: "differs" } }) as const);
  }

  /**
   * Queues a peer that has asked to be merged, unless some peer is queued already. A dropped request does no harm,
   * because every member that gains the rows sends a request of its own.
   */
  onAskedToMerge(peer: NodeId): void {
    if (this.#differingPeers.isEmpty) this.#differingPeers.add(peer);
  }

  forgetPeer(peer: NodeId): void {
    this.#differingPeers.delete(peer);
  }
}
