/**
 * Decides when the database may purge tombstones, the records that keep old writes from bringing deleted rows back. A
 * tombstone can go once every member in the member table (every enlisted member) has the deletion on disk.
 *
 * 1. Members report which versions (transactions) they have on disk: peers via `noteHeld`, this one via `noteDurable`.
 * 2. `Replica` calls `run` regularly. When a round of reports is over, `Stability` finds the stable versions, which all
 *    members have. If three members have a writer's versions up to 9, 7 and 8, none after 7 is stable.
 * 3. The database is told to purge up to the stable versions, as soon as no merge is under way in either direction.
 *
 * A merge reads a snapshot of all of a peer's rows. It is how a replica that has missed a purged deletion, such as an
 * evicted one, repairs itself. Each replica has an origin id, and `members.copies()` lists those of enlisted members.
 */
import {
  headsOf,
  type Heads,
  type Hlc,
  hlcFromMs,
  type Holdings,
  type NodeId,
  type Now,
  type OriginId,
  originNode,
  safeWallMsOf,
} from "@patina/base";
import { Stability } from "@patina/gossip";
import type { AgentConfig } from "../config.js";
import { JOINED, type JoinState } from "../joining.js";
import type { DatabasePort } from "../ports.js";

/** After this many disk syncs, every member has reported the versions that any member held before them. */
const SYNCS_PER_ROUND_MAX = 4;

/** The versions that were on disk at one moment. `revision` is a counter that grows whenever the holdings change. */
export interface DurableHoldings {
  readonly revision: number;
  readonly holdings: Holdings;
}

export class TombstoneGc {
  readonly #database: DatabasePort;
  readonly #config: AgentConfig;
  readonly #stability: Stability;
  #durable: DurableHoldings | undefined;
  /**
   * When the holdings were last copied, and when a round of reports last ended. Both operations visit every writer
   * (origin), so they run less often as origins accumulate.
   */
  #holdingsCopiedMs = -Infinity;
  #roundEndedMs = -Infinity;
  /** A cache that maps each enlisted node to the origin id of its replica. */
  #copyOf: { readonly copies: readonly OriginId[]; readonly byNode: ReadonlyMap<NodeId, OriginId> } | undefined;
  /** The peers that are reading a snapshot of this replica, each with the deadline for its next request. */
  readonly #readUntilMs = new Map<NodeId, number>();
  /** The latest stable versions, and the replicas that reported them. */
  #stable: { readonly heads: Heads; readonly copies: readonly OriginId[] } = { heads: new Map(), copies: [] };
  /** Whether `#stable` has yet to be passed to the database. */
  #isPurgePending = false;
  /** Number of rounds since the start that found stable versions. */
  rounds = 0;
  /** An agent that is still joining purges nothing, because every member would then have to merge its rows. */
  readonly #joining: JoinState;

  constructor(database: DatabasePort, config: AgentConfig, joining = JOINED) {
    this.#joining = joining;
    this.#stability = new Stability(SYNCS_PER_ROUND_MAX * config.syncEveryMs);
    this.#database = database;
    this.#config = config;
  }

  /** A member reports what it holds on disk. Reports of members that are not enlisted are ignored. */
  noteHeld(member: NodeId, holdings: Holdings): void {
    const replica = this.#enlistedOrigin(member);
    if (replica !== undefined) this.#stability.noteHeld(replica, holdings);
  }

  /** Like `noteHeld`, for a member that holds the same versions as this one, except for the `listed` origins. */
  noteHeldExcept(member: NodeId, listed: Holdings = new Map()): void {
    const { held } = this.#database;
    // With few origins, it is cheap enough to record a full copy of the holdings.
    if (listed.size === 0 && held.size <= this.#config.gossip.wholeOriginsMax) return this.noteHeld(member, held.all());
    const replica = this.#enlistedOrigin(member);
    if (replica !== undefined) this.#stability.noteHeldExcept(replica, listed, held);
  }

  /** The origin id of a member's replica (its copy of the data). Undefined if the member is not enlisted. */
  #enlistedOrigin(member: NodeId): OriginId | undefined {
    const copies = this.#database.members.copies();
    if (this.#copyOf?.copies !== copies)
      this.#copyOf = { copies, byNode: new Map(copies.map((copy) => [originNode(copy), copy])) };
    return this.#copyOf.byNode.get(member);
  }

  /** Call it when all versions that this replica holds are on disk, and it lacks none that they depend on. */
  noteDurable(now: Now): void {
    const { held } = this.#database;
    if (this.#durable?.revision === held.revision || this.#isThrottled(this.#holdingsCopiedMs, now)) return;
    this.#durable = { revision: held.revision, holdings: held.all() };
    this.#holdingsCopiedMs = now.monotonicMs;
  }

  /**
   * Whether it is too soon to repeat an operation that ran at `sinceMs`. Each origin beyond `wholeOriginsMax` lengthens
   * the pause, so a cluster with fewer origins is never throttled.
   */
  #isThrottled(sinceMs: number, { monotonicMs }: Now): boolean {
    const { restPerOriginMs, gossip } = this.#config;
    const excessOrigins = this.#database.held.size - gossip.wholeOriginsMax;
    return monotonicMs - sinceMs < excessOrigins * restPerOriginMs;
  }

  /**
   * The versions that `noteDurable` last recorded. In a busy cluster, the latest versions are never on disk yet, so
   * these are reported to other members instead.
   */
  get durable(): DurableHoldings | undefined {
    return this.#durable;
  }

  /** Pauses purging while a peer reads a snapshot, because a purge would force the peer to restart its merge. */
  noteRead(peer: NodeId, isLastPiece: boolean, { monotonicMs }: Now): void {
    if (isLastPiece) return void this.#readUntilMs.delete(peer);
    const { mergeRetriesMax, gossip } = this.#config;
    this.#readUntilMs.set(peer, monotonicMs + (mergeRetriesMax + 1) * gossip.wantTimeoutMs);
    this.#database.deletions.pause();
  }

  /**
   * Tells the database which tombstones it may purge. If a merge delays that, the result is kept, so no new round of
   * reports is needed afterwards.
   */
  run(now: Now, isMerging = false): void {
    if (this.#durable === undefined) return;
    this.noteHeld(originNode(this.#database.origin), this.#durable.holdings);
    const replicas = this.#database.members.copies();
    this.#endRoundIfOver(replicas, now);
    // Stop waiting for peers that have abandoned their snapshot.
    for (const [peer, untilMs] of this.#readUntilMs) if (untilMs <= now.monotonicMs) this.#readUntilMs.delete(peer);
    if (!this.#isPurgePending) return;
    const haveSameMembers = replicas === this.#stable.copies || replicas.join() === this.#stable.copies.join();
    if (!haveSameMembers) {
      // Discard the result, because a new member may have an older write of a deleted row.
      this.#isPurgePending = false;
      return;
    }
    const isAnyMergeRunning = isMerging || this.#readUntilMs.size > 0;
    if (isAnyMergeRunning || this.#joining.isWaiting) return;
    this.#isPurgePending = false;
    this.#allowPurge(this.#durable.holdings, now);
  }

  #endRoundIfOver(replicas: readonly OriginId[], now: Now): void {
    if (this.#isThrottled(this.#roundEndedMs, now) || !this.#stability.isRoundOver(replicas)) return;
    this.#roundEndedMs = now.monotonicMs;
    const stableHeads = this.#stability.advance(replicas, now);
    if (stableHeads === undefined) return;
    this.#database.deletions.noteCaughtUp(); // A successful round shows that this replica has caught up with everyone.
    this.rounds++;
    this.#stable = { heads: stableHeads, copies: replicas };
    this.#isPurgePending = true;
  }

  #allowPurge(durableHoldings: Holdings, now: Now): void {
    const timestampAgo = (ms: number): Hlc => hlcFromMs(Math.max(0, safeWallMsOf(now) - ms));
    const { tombstoneTtlMs, tombstoneTtlMinMs } = this.#config;
    // Stable tombstones are purged after the normal TTL, or after the minimum TTL if there are very many.
    this.#database.deletions.noteStable(
      this.#stable.heads,
      timestampAgo(tombstoneTtlMs),
      timestampAgo(tombstoneTtlMinMs),
      headsOf(durableHoldings),
    );
  }
}
