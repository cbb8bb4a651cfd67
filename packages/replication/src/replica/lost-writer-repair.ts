/**
 * Decides when to stop waiting for versions whose writer is gone.
 *
 * A peer that reads versions back from its rows leaves out rows that later versions have overwritten, so our rows depend on
 * those later versions (decision 5). If they never arrive, the rows that were left out survive only in other copies. So this
 * member first merges a complete peer that holds all our versions, or else every enlisted member.
 *
 * The lost versions do not count as held afterwards. If their writer returns after all, they arrive like any others.
 */
import {
  coversHeads,
  type Heads,
  gaplessHead,
  heldVersions,
  holdAlso,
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
} from "@patina/base";
import { canHelp } from "@patina/gossip";
import type { AgentConfig } from "../config.js";
import type { StorePort } from "../ports.js";
import { appliedIn, missingDependencies } from "./held.js";
import type { Merged } from "./merge.js";

interface Repair {
  readonly lost: Heads;
  /** Our versions when the loss was noticed. Undefined once further ones may lack rows, until the next peer is chosen. */
  held: Holdings | undefined;
  readonly merged: Set<NodeId>;
  /** No peer is read before this time. */
  nextMs: number;
  /** From this time on, peers are read although they may be incomplete. */
  readonly anyPeerMs: number;
  /** Number of peers chosen so far, so that a silent one is not chosen for ever. */
  turns: number;
  from: "one" | "all" | undefined;
}

export class LostWriterRepair {
  readonly #store: StorePort;
  readonly #config: AgentConfig;
  /** Peers whose last `sum` had a digest, so that they lack no dependency. */
  readonly #comparable = new Set<NodeId>();
  /** By origin, the latest dependency that the origin's own node could not supply. */
  readonly #unsupplied = new Map<OriginId, number>();
  #repair: Repair | undefined;

  constructor(store: StorePort, config: AgentConfig) {
    this.#store = store;
    this.#config = config;
  }

  noteComparable(peer: NodeId, isComparable: boolean): void {
    if (!isComparable) return void this.#comparable.delete(peer);
    if (!this.#comparable.has(peer)) this.#repair?.merged.delete(peer); // It has become complete since.
    this.#comparable.add(peer);
  }

  /** Versions are not lost while a peer can send them. */
  noteOffer(theirs: Holdings, now: Now): void {
    const repair = this.#repair;
    if (repair === undefined) return;
    // An earlier release marks a loss with a version that never arrives, however many others do.
    if ([...this.#lost()].some(([origin, head]) => head !== VERSION_MAX && this.#isOffered(origin, theirs))) {
      repair.nextMs = Math.max(repair.nextMs, now.monotonicMs + this.#config.lostAfterMs);
    }
  }

  /**
   * Notes what a peer holds. If it cannot supply versions of its own node, it is running another database, so waiting for them
   * is pointless even if that origin is enlisted here. For example, an interrupted merge may have brought the enlistment of a clone that
   * was then lost. No other member has that row, so the original never learns that it has to enlist again.
   */
  noteWriter(peer: NodeId, theirs: HoldingLookup): void {
    if (this.#store.isComplete) return this.#unsupplied.clear();
    for (const [origin, head] of missingDependencies(this.#store)) {
      if (originNode(origin) !== peer) continue;
      if (this.#isOffered(origin, theirs)) this.#unsupplied.delete(origin);
      else this.#unsupplied.set(origin, head);
    }
  }

  #isOffered(origin: OriginId, theirs: HoldingLookup): boolean {
    return holds(theirs.get(origin), gaplessHead(this.#store.held.get(origin)) + 1);
  }

  /** Versions were applied that a peer had read back from its rows. They may lack rows as well, so a complete peer has to hold them. */
  noteReadBack(): void {
    const repair = this.#repair;
    if (repair === undefined) return;
    repair.held = undefined;
    if (repair.from === "one") repair.from = undefined;
  }

  /** The peer to merge now, if any. Members take turns, so that later ones find an earlier one complete. */
  nextPeer(peers: readonly NodeId[], { monotonicMs }: Now): NodeId | undefined {
    const lost = this.#lost();
    if (lost.size === 0) return (this.#repair = undefined);
    const { lostAfterMs, lostWriterRepairEveryMs, gossip } = this.#config;
    const self = originNode(this.#store.origin);
    const rank = peers.filter((peer) => peer < self).length;
    if (this.#repair === undefined || !coversHeads(this.#repair.lost, lost)) {
      const [nextMs, anyPeerMs] = [monotonicMs + lostAfterMs, monotonicMs + rank * lostWriterRepairEveryMs];
      this.#repair = {
        lost,
        held: appliedIn(this.#store),
        merged: new Set(),
        nextMs,
        anyPeerMs,
        turns: 0,
        from: undefined,
      };
    }
    const repair = this.#repair;
    // Versions of an enlisted writer can still arrive, and may bring news of the others.
    if (monotonicMs < repair.nextMs || missingDependencies(this.#store).length > lost.size) return undefined;
    const left = peers.filter((peer) => !repair.merged.has(peer)).sort();
    const roster = this.#store.members.roster();
    // No member of a large cluster has streams to all others.
    const isEnough = roster.length > gossip.directMembersMax && repair.merged.size >= Math.sqrt(roster.length);
    if (isEnough || (left.length === 0 && roster.every((node) => node === self || repair.merged.has(node))))
      repair.from = "all";
    const complete = left.filter((peer) => this.#comparable.has(peer));
    const chosen = complete.length > 0 || monotonicMs < repair.anyPeerMs ? complete : left;
    if (chosen.length === 0) return undefined;
    repair.held ??= appliedIn(this.#store);
    return chosen[(rank + repair.turns++) % chosen.length];
  }

  onMerged({ peer, first: { holdings, dependencies }, unjoined }: Merged, now: Now): void {
    const repair = this.#repair;
    if (repair === undefined) return;
    // Rows that could not be merged yet must arrive as versions first.
    const mine = this.#store.holdings();
    if (
      [...unjoined].some(
        ([origin, versions]) =>
          repair.lost.has(origin) && !versions.subtract(heldVersions(mine.get(origin) ?? NO_HOLDING)).isEmpty,
      )
    ) {
      repair.nextMs = now.monotonicMs + this.#config.lostWriterRepairEveryMs;
      return;
    }
    repair.merged.add(peer);
    // A peer reports versions in quarantine as missing.
    const isComplete = [...dependencies].every(([origin, head]) =>
      holdsUpTo(holdAlso(holdings.get(origin) ?? NO_HOLDING, this.#store.quarantinedIn(origin)), head),
    );
    if (isComplete && !canHelp(repair.held ?? appliedIn(this.#store), holdings)) repair.from = "one";
  }

  /** The origins to give up, once enough peers are merged. */
  takeResult(): { readonly origins: OriginId[]; readonly from: "one" | "all" } | undefined {
    if (this.#repair?.from === undefined) return undefined;
    const { lost, from } = this.#repair;
    this.#repair = undefined;
    const origins = [...this.#lost()].flatMap(([origin, head]) => (head <= (lost.get(origin) ?? 0) ? [origin] : []));
    return origins.length === 0 ? undefined : { origins, from };
  }

  /** The missing dependencies on databases that the cluster does not wait for. */
  #lost(): Heads {
    const { members } = this.#store;
    // A member that has just joined knows only itself until it hears of the others.
    if (this.#store.isComplete || members.roster().length + members.evicted().length <= 1) return new Map();
    const copies = new Set(members.copies());
    const isAwaited = (origin: OriginId, head: number): boolean =>
      head !== VERSION_MAX && copies.has(origin) && head !== this.#unsupplied.get(origin);
    return new Map(missingDependencies(this.#store).filter(([origin, head]) => !isAwaited(origin, head)));
  }
}
