/** Decides when this member merges all rows of a peer, and of which. `merge.ts` names the reasons. */
import { type Holdings, type NodeId, type Now, versionsBeyond } from "@patina/base";
import type { AgentConfig } from "../config.js";
import type { StorePort } from "../ports.js";
import { LostWriterRepair } from "./lost-writer-repair.js";
import type { Merge, Merged } from "./merge.js";
import { Offers } from "./offers.js";
import { event, type ReplicaEffect } from "./replica-effect.js";

export class MergePlanner {
  readonly #store: StorePort;
  readonly #config: AgentConfig;
  readonly #merge: Merge;
  readonly #repair: LostWriterRepair;
  /** Peers with other rows, in the order in which they are merged. */
  readonly #differing = new Set<NodeId>();
  /** Merges with differing peers that have brought nothing since the last agreement. */
  #fruitless = 0;
  #pausedUntilMs = -Infinity;
  /** A merge has ended, and the versions written meanwhile are still being fetched. */
  #isCatchingUp = false;
  /** This copy has rows that its versions do not explain. A busy cluster compares digests too rarely to notice. */
  #hasNews = false;
  /** An earlier process found a fork, and may have ended before the members had merged. */
  #hasOpenFork: boolean;
  /** The peer of the last comparison had the same rows. */
  #hasAgreed = false;
  readonly offers: Offers;

  constructor(store: StorePort, config: AgentConfig, merge: Merge) {
    this.#store = store;
    this.#config = config;
    this.#merge = merge;
    this.#repair = new LostWriterRepair(store, config);
    this.#hasOpenFork = store.lineage.forks.size > 0;
    this.offers = new Offers(store);
  }

  /** No single versions are requested meanwhile: nearly all of them come with the rows. */
  get isCopying(): boolean {
    return this.#merge.reason !== undefined && this.#merge.reason !== "differing";
  }

  /** A peer reports what it holds, at least where it differs from this copy. */
  onHoldings(peer: NodeId, theirs: Holdings, now: Now): ReplicaEffect[] {
    this.#repair.noteWriter(peer, theirs);
    this.#repair.noteOffer(theirs, now);
    this.#merge.noteOrigins(theirs.size);
    let lacking = 0;
    for (const [origin, holding] of theirs) {
      if (origin === this.#store.origin) continue;
      const versions = versionsBeyond(holding, this.#store.held.get(origin));
      this.offers.note(origin, versions, now);
      lacking += versions.size;
    }
    const { snapshotFromVersions, snapshotAgainFromVersions } = this.#config.gossip;
    if (lacking <= snapshotFromVersions) this.#isCatchingUp = false;
    const isBehind = lacking > (this.#isCatchingUp ? snapshotAgainFromVersions : snapshotFromVersions);
    return isBehind ? this.#merge.begin(peer, "behind", now) : [];
  }

  noteComparable(peer: NodeId, isComparable: boolean): void {
    this.#repair.noteComparable(peer, isComparable);
  }

  /** A peer holds exactly the same versions as this copy. */
  noteEqualHoldings(peer: NodeId): void {
    this.#repair.noteWriter(peer, this.#store.held);
  }

  /** The result of comparing digests at equal versions. */
  noteCompared(peer: NodeId, isEqual: boolean): void {
    this.#hasAgreed = isEqual;
    if (!isEqual) return void this.#differing.add(peer);
    if (this.#differing.delete(peer)) this.#fruitless = 0;
  }

  /** A peer asks to be merged. Every member that gains rows asks again, so one waiting peer is enough. */
  onDiffers(peer: NodeId): void {
    if (this.#differing.size === 0) this.#differing.add(peer);
  }

  /** This copy and the peer have other content under the same version numbers. */
  noteFork(peer: NodeId): void {
    this.#differing.add(peer);
    this.#hasNews = true;
    this.#hasAgreed = false;
    this.#hasOpenFork = false;
  }

  forgetPeer(peer: NodeId): void {
    this.#merge.forgetPeer(peer);
    this.#repair.noteComparable(peer, false);
    this.#differing.delete(peer);
  }

  /** Called once per round of anti-entropy. Throws `store-failed`. */
  onRoundDue(peers: readonly NodeId[], now: Now): ReplicaEffect[] {
    this.#keepForks(peers);
    const effects = this.#merge.reason === undefined ? this.#beginNext(peers, now) : this.#merge.onRoundDue(now);
    if (!this.#hasNews) return effects;
    this.#hasNews = false;
    return [...effects, ...peers.map((to) => ({ kind: "frame", to, frame: { kind: "differs" } }) as const)];
  }

  /** Throws `store-failed`. */
  onMerged(merged: Merged, now: Now): ReplicaEffect[] {
    this.#isCatchingUp = true;
    // Peers take no rows of held versions from a copy that is outdated, so they are asked again.
    if (merged.reason !== "differing" && this.#store.lineage.forks.size > 0) this.noteFork(merged.peer);
    if (merged.reason === "lost-writer") {
      this.#repair.onMerged(merged, now);
      return this.#endRepair();
    }
    if (merged.reason !== "differing") return [];
    const { mergePauseMinMs, mergePauseMaxMs } = this.#config;
    this.#hasNews ||= merged.hasRecovered;
    if (merged.hasRecovered) this.#fruitless = 0;
    const pauseMs = Math.min(mergePauseMaxMs, mergePauseMinMs * 2 ** this.#fruitless);
    if (!merged.hasRecovered && pauseMs < mergePauseMaxMs) this.#fruitless++;
    this.#pausedUntilMs = now.monotonicMs + pauseMs;
    return [];
  }

  /** Once a peer has the rows of both histories, a row that it lacks later was deleted. */
  #keepForks([peer]: readonly NodeId[]): void {
    const { lineage } = this.#store;
    if (this.#hasOpenFork && peer !== undefined) this.noteFork(peer);
    if (lineage.forks.size > 0 && this.#hasAgreed && this.#differing.size === 0) lineage.setForks(new Map());
  }

  #beginNext(peers: readonly NodeId[], now: Now): ReplicaEffect[] {
    if (this.#store.isComplete) this.#merge.dropInterrupted();
    const repairer = this.#repair.nextPeer(peers, now);
    const ended = this.#endRepair();
    if (ended.length > 0) return ended;
    if (repairer !== undefined) return this.#merge.begin(repairer, "lost-writer", now);
    const [peer] = this.#differing;
    if (peer === undefined || now.monotonicMs < this.#pausedUntilMs) return [];
    this.#differing.delete(peer);
    return this.#merge.begin(peer, "differing", now);
  }

  /** See `LostWriterRepair.noteReadBack`. */
  noteReadBack(): void {
    this.#repair.noteReadBack();
  }

  #endRepair(): ReplicaEffect[] {
    const result = this.#repair.takeResult();
    if (result === undefined) return [];
    if (this.#store.merges.giveUp(result.origins)) this.#hasNews = true;
    return [event({ kind: "restituted", ...result })];
  }
}
