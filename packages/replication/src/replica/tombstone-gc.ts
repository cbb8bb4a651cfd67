/**
 * Decides when the database may purge tombstones, the records that keep old writes from bringing deleted rows back. A
 * tombstone can go once every member in the member table has the deletion on disk.
 *
 * Each member's database (replica) has an id, its origin, under which it numbers its transactions (versions). Its
 * holdings say which versions it has from each origin, and its heads are just the highest numbers.
 *
 * 1. Members report their holdings on disk: peers via `noteHeld`, this one via `noteDurable`.
 * 2. `run` is called regularly. When all members have reported, a round ends, and `Stability` finds the versions that
 *    are safe to purge (stable). If three members have an origin's versions up to 9, 7 and 8, none after 7 is stable.
 * 3. The database is told to purge up to the stable versions. This waits while this replica or a peer is downloading a
 *    snapshot of the other's rows (a merge), which is how a replica that missed a purged deletion repairs itself.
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
  /** The origin ids in the member table (`copies`), indexed by node. Rebuilt when the database returns a new array. */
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

  /** A member reports what it holds on disk. The report is ignored if its sender is not in the member table. */
  noteHeld(member: NodeId, holdings: Holdings): void {
    const replica = this.#originOfMember(member);
    if (replica !== undefined) this.#stability.noteHeld(replica, holdings);
  }

  /** Like `noteHeld`, for a member that holds the same versions as this one, except for the `listed` origins. */
  noteHeldExcept(member: NodeId, listed: Holdings = new Map()): void {
    const { held } = this.#database;
    // With few origins, it is cheap enough to record a full copy of the holdings.
    const hasFewOrigins = held.size <= this.#config.gossip.wholeOriginsMax;
    if (listed.size === 0 && hasFewOrigins) return this.noteHeld(member, held.all());
    const replica = this.#originOfMember(member);
    if (replica !== undefined) this.#stability.noteHeldExcept(replica, listed, held);
  }

  /** The origin id of a member's replica (its copy of the data), if the member table has one. */
  #originOfMember(member: NodeId): OriginId | undefined {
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
    const allAttemptsMs = (mergeRetriesMax + 1) * gossip.wantTimeoutMs;
    this.#readUntilMs.set(peer, monotonicMs + allAttemptsMs);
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
    this.#forgetExpiredReaders(now);
    // A member that joined after the round may have an older write of a deleted row, so the round's result is void.
    if (this.#isPurgePending && !isSameList(replicas, this.#stable.copies)) this.#isPurgePending = false;
    if (!this.#isPurgePending) return;

    const isPeerMerging = this.#readUntilMs.size > 0;
    if (isMerging || isPeerMerging || this.#joining.isWaiting) return;
    this.#isPurgePending = false;
    this.#allowPurge(this.#durable.holdings, now);
  }

  /** Stops waiting for peers that have abandoned their snapshot. */
  #forgetExpiredReaders(now: Now): void {
    for (const [peer, untilMs] of this.#readUntilMs) if (untilMs <= now.monotonicMs) this.#readUntilMs.delete(peer);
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
    const purgeBefore = timestampAgo(tombstoneTtlMs);
    const purgeBeforeIfVeryMany = timestampAgo(tombstoneTtlMinMs);
    const heldAtPurge = headsOf(durableHoldings); // Only recorded with the purge, for later merges.
    this.#database.deletions.noteStable(this.#stable.heads, purgeBefore, purgeBeforeIfVeryMany, heldAtPurge);
  }
}

function isSameList(a: readonly OriginId[], b: readonly OriginId[]): boolean {
  return a === b || a.join() === b.join();
}
