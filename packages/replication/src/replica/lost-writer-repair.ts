/**
 * Decides when to stop waiting for versions (transactions) whose writer is permanently gone, and which peers to merge
 * first. `MergePlanner` runs the merges.
 *
 * A peer that rebuilds old versions from its current rows omits rows that later versions have overwritten. The receiver
 * then depends on those later versions, and is incomplete until they arrive (design decision 5). If they never do, the
 * omitted rows survive only in other replicas. Before it gives up, this member therefore merges all rows of one
 * complete peer that holds all its versions, or else those of every member.
 *
 * The lost versions do not count as held afterwards, so they are replicated as usual if their writer returns after all.
 */
import {
  coversHeads,
  type Heads,
  gaplessHead,
  heldVersions,
  withVersions,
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
import { hasVersionsBeyond } from "@patina/gossip";
import type { AgentConfig } from "../config.js";
import type { DatabasePort } from "../ports.js";
import { appliedIn, missingDependencies } from "./held.js";
import type { Merged } from "./merge.js";

interface Repair {
  /** For each lost writer (origin), the latest version that was needed when the repair began. */
  readonly lost: Heads;
  /**
   * The versions that a complete peer must hold. It is cleared when more rebuilt versions are applied here, and set
   * again when the next peer is chosen.
   */
  held: Holdings | undefined;
  /** The peers whose rows have been merged during this repair. */
  readonly merged: Set<NodeId>;
  /** No peer is read before this time. */
  nextMs: number;
  /** From this time on, peers are read although they may be incomplete. */
  readonly anyPeerMs: number;
  /**
   * How many peers have been chosen so far. It rotates the choice, so that an unresponsive peer is not chosen for ever.
   */
  turns: number;
  /** Set once enough has been merged: either `one` complete peer, or `all` members. */
  from: "one" | "all" | undefined;
}

export class LostWriterRepair {
  readonly #database: DatabasePort;
  readonly #config: AgentConfig;
  /** The peers whose last `sum` frame had a digest, which shows that they are complete. */
  readonly #completePeers = new Set<NodeId>();
  /** By origin, the latest dependency that the origin's own node could not supply. */
  readonly #unsupplied = new Map<OriginId, number>();
  /** The repair in progress. Undefined while no versions count as lost. */
  #repair: Repair | undefined;

  constructor(database: DatabasePort, config: AgentConfig) {
    this.#database = database;
    this.#config = config;
  }

  /** Records whether a peer has sent a digest of its rows, which only a complete replica does. */
  noteComparable(peer: NodeId, isComparable: boolean): void {
    if (!isComparable) return void this.#completePeers.delete(peer);
    // A peer that has just become complete is worth merging again.
    if (!this.#completePeers.has(peer)) this.#repair?.merged.delete(peer);
    this.#completePeers.add(peer);
  }

  /** Postpones the repair if a peer's report shows that it can still send some of the missing versions. */
  noteOffer(theirs: Holdings, now: Now): void {
    const repair = this.#repair;
    if (repair === undefined) return;
    // Release 0.1.0 records a loss as a dependency on `VERSION_MAX`, which no peer can ever supply.
    if (
      [...this.#lostDependencies()].some(([origin, head]) => head !== VERSION_MAX && this.#isOffered(origin, theirs))
    ) {
      repair.nextMs = Math.max(repair.nextMs, now.monotonicMs + this.#config.lostAfterMs);
    }
  }

  /**
   * Checks whether a peer can supply the missing versions that its own node wrote. If not, it is running a different
   * database, so waiting is pointless even if the member table still lists that origin.
   *
   * For example, an interrupted merge may have brought the member row of a clone that was then lost. No other member
   * has that row, so the original never learns that it has to replace it.
   */
  noteWriter(peer: NodeId, theirs: HoldingLookup): void {
    if (this.#database.isComplete) return this.#unsupplied.clear();
    for (const [origin, head] of missingDependencies(this.#database)) {
      if (originNode(origin) !== peer) continue;
      if (this.#isOffered(origin, theirs)) this.#unsupplied.delete(origin);
      else this.#unsupplied.set(origin, head);
    }
  }

  /** Whether the peer holds the first version of this origin that is missing here. */
  #isOffered(origin: OriginId, theirs: HoldingLookup): boolean {
    return holds(theirs.get(origin), gaplessHead(this.#database.held.get(origin)) + 1);
  }

  /**
   * Records that more rebuilt versions were applied. They may omit rows too, so the merged peer must hold them as well.
   */
  noteRebuiltChanges(): void {
    const repair = this.#repair;
    if (repair === undefined) return;
    repair.held = undefined;
    if (repair.from === "one") repair.from = undefined;
  }

  /**
   * Returns the peer to merge now, if any. If no peer is complete, members start at staggered times, so that the later
   * ones can merge a member that has already finished.
   */
  nextPeer(peers: readonly NodeId[], { monotonicMs }: Now): NodeId | undefined {
    const lost = this.#lostDependencies();
    if (lost.size === 0) {
      this.#repair = undefined;
      return undefined;
    }
    const { lostAfterMs, lostWriterRepairEveryMs, gossip } = this.#config;
    const self = originNode(this.#database.origin);
    const rank = peers.filter((peer) => peer < self).length;
    // Start a repair, or start again if more versions have been lost since the current repair began.
    if (this.#repair === undefined || !coversHeads(this.#repair.lost, lost)) {
      const nextMs = monotonicMs + lostAfterMs;
      const anyPeerMs = monotonicMs + rank * lostWriterRepairEveryMs;
      this.#repair = {
        lost,
        held: appliedIn(this.#database),
        merged: new Set(),
        nextMs,
        anyPeerMs,
        turns: 0,
        from: undefined,
      };
    }
    const repair = this.#repair;
    // Wait while other missing versions can still arrive, because they may bring news of the lost writers.
    if (monotonicMs < repair.nextMs || missingDependencies(this.#database).length > lost.size) return undefined;
    const unmergedPeers = peers.filter((peer) => !repair.merged.has(peer)).sort();
    const roster = this.#database.members.roster();
    // No member of a large cluster has streams to all others, so merging √N of the N members has to be enough.
    const hasMergedEnough = roster.length > gossip.directMembersMax && repair.merged.size >= Math.sqrt(roster.length);
    if (
      hasMergedEnough ||
      (unmergedPeers.length === 0 && roster.every((node) => node === self || repair.merged.has(node)))
    )
      repair.from = "all";
    const completePeers = unmergedPeers.filter((peer) => this.#completePeers.has(peer));
    // Incomplete peers are candidates only if no complete peer remains, and this member's staggered start has come.
    const candidates = completePeers.length > 0 || monotonicMs < repair.anyPeerMs ? completePeers : unmergedPeers;
    if (candidates.length === 0) return undefined;
    repair.held ??= appliedIn(this.#database);
    return candidates[(rank + repair.turns++) % candidates.length];
  }

  /**
   * Records a finished merge. `first` is the peer's state at the start of its snapshot, and `unjoined` lists the
   * versions whose rows the merge had to skip.
   */
  onMerged({ peer, first: { holdings, dependencies }, unjoined }: Merged, now: Now): void {
    const repair = this.#repair;
    if (repair === undefined) return;
    // If the merge had to skip rows of a lost writer, wait for those versions to arrive through normal replication.
    const mine = this.#database.holdings();
    const hasSkippedLostRows = [...unjoined].some(
      ([origin, versions]) =>
        repair.lost.has(origin) && !versions.subtract(heldVersions(mine.get(origin) ?? NO_HOLDING)).isEmpty,
    );
    if (hasSkippedLostRows) {
      repair.nextMs = now.monotonicMs + this.#config.lostWriterRepairEveryMs;
      return;
    }
    repair.merged.add(peer);
    // A snapshot reports quarantined versions as missing. The peer still counts as complete if the only dependencies
    // that it lacks are in quarantine here.
    const isComplete = [...dependencies].every(([origin, head]) =>
      holdsUpTo(withVersions(holdings.get(origin) ?? NO_HOLDING, this.#database.quarantinedIn(origin)), head),
    );
    // One complete peer is enough if it also holds every version that was applied here.
    if (isComplete && !hasVersionsBeyond(repair.held ?? appliedIn(this.#database), holdings)) repair.from = "one";
  }

  /** Ends the repair once enough peers have been merged, and returns the origins to stop waiting for. */
  takeResult(): { readonly origins: OriginId[]; readonly from: "one" | "all" } | undefined {
    if (this.#repair?.from === undefined) return undefined;
    const { lost, from } = this.#repair;
    this.#repair = undefined;
    // Give up only on origins that are still lost, and from which no later version is needed than when the repair
    // began.
    const origins = [...this.#lostDependencies()].flatMap(([origin, head]) =>
      head <= (lost.get(origin) ?? 0) ? [origin] : [],
    );
    return origins.length === 0 ? undefined : { origins, from };
  }

  /**
   * The missing dependencies that count as lost, because their origin has left the member table or cannot supply them.
   */
  #lostDependencies(): Heads {
    const { members } = this.#database;
    // A member that has just joined lists only itself in its member table, so every other writer would look lost.
    if (this.#database.isComplete || members.roster().length + members.evicted().length <= 1) return new Map();
    const enlistedOrigins = new Set(members.copies());
    const isAwaited = (origin: OriginId, head: number): boolean =>
      head !== VERSION_MAX && enlistedOrigins.has(origin) && head !== this.#unsupplied.get(origin);
    return new Map(missingDependencies(this.#database).filter(([origin, head]) => !isAwaited(origin, head)));
  }
}
