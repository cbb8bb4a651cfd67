/**
 * Plans the repair of replicas that have the same transaction numbers (versions), but different rows. The remedy is a
 * merge, in which one replica pulls all rows of another. This class queues the peers to pull from, and asks peers to
 * pull from this replica.
 *
 * One cause is a fork. A database that had written version 8 is restored from a copy that ends at 7, and writes a
 * different version 8. It then has rows that its peers lack, and they have rows that it lacks.
 */
import type { NodeId, Now } from "@patina/base";
import type { AgentConfig } from "../config.js";
import type { DatabasePort } from "../ports.js";
import { DifferingPeers } from "./differing-peers.js";
import type { Merged } from "./merge.js";
import type { ReplicaEffect } from "./replica-effect.js";

export class DivergenceRepair {
  readonly #database: DatabasePort;
  /** The queue of peers to pull from. */
  readonly #differingPeers: DifferingPeers;
  #shouldAskPeersToMerge = false;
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

  /** Starts the repair of a fork, in which both sides must pull. */
  noteFork(peer: NodeId): void {
    this.#differingPeers.add(peer);
    this.askPeersToMerge();
    this.#lastComparisonAgreed = false; // Only a later comparison can show that the fork is repaired.
    this.#hasForkFromLastRun = false;
  }

  /** A fork stays on record until it is repaired. Otherwise, a merge would delete the rows that only this side has. */
  get #hasRecordedFork(): boolean {
    return this.#database.lineage.forks.size > 0;
  }

  /** Runs periodically. It resumes an interrupted fork repair, and clears the fork's record once the rows agree. */
  onRound([anyPeer]: readonly NodeId[]): void {
    if (this.#hasForkFromLastRun && anyPeer !== undefined) this.noteFork(anyPeer);
    const haveRowsConverged = this.#lastComparisonAgreed && this.#differingPeers.isEmpty;
    if (this.#hasRecordedFork && haveRowsConverged) this.#database.lineage.setForks(new Map());
  }

  nextPeer(now: Now): NodeId | undefined {
    return this.#differingPeers.takeDue(now);
  }

  /** Called after every merge. Those that this class has planned have the reason `differing`. */
  onMerged({ reason, peer, hasRecovered: hasGainedRows }: Merged, now: Now): void {
    if (reason === "differing") {
      if (hasGainedRows) this.askPeersToMerge(); // Other peers may lack those rows too.
      this.#differingPeers.pauseAfterMerge(hasGainedRows, now);
      return;
    }
    // Any other merge means that this replica was behind. Peers ignore the extra rows of such a replica, which may have
    // missed deletions. They will thus have skipped the fork's rows too, so the repair must start again.
    if (this.#hasRecordedFork) this.noteFork(peer);
  }

  /** Peers have to be asked, because a busy cluster compares rows too rarely to notice a difference by itself. */
  askPeersToMerge(): void {
    this.#shouldAskPeersToMerge = true;
  }

  /** Returns the messages for `askPeersToMerge`, which the peers handle in `onAskedToMerge`. */
  takeRequestsTo(peers: readonly NodeId[]): ReplicaEffect[] {
    if (!this.#shouldAskPeersToMerge) return [];
    this.#shouldAskPeersToMerge = false;
    return peers.map((to) => ({ kind: "frame", to, frame: { kind: "differs" } }) as const);
  }

  /** One queued peer is enough, because every member that gains rows asks again. */
  onAskedToMerge(peer: NodeId): void {
    if (this.#differingPeers.isEmpty) this.#differingPeers.add(peer);
  }

  forgetPeer(peer: NodeId): void {
    this.#differingPeers.delete(peer);
  }
}
