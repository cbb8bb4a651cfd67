/**
 * Decides when the database may purge tombstones. A deletion must first be "stable": every member has it on disk, along
 * with any write made before the deletion arrived.
 *
 * Members therefore keep reporting their holdings. A round ends when all members have reported. If it finds stable
 * versions, a purge is pending until `run` starts or cancels it. Reports are counted by database id (`OriginId`), so a
 * member with a new database has to report again.
 */
import {
  type Heads,
  headsOf,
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
import type { AgentConfig } from "../config.ts";
import { JOINED, type JoinState } from "../joining.ts";
import type { DatabasePort } from "../ports.ts";

/** How long members get to report a version, in disk-sync intervals. They report it only after syncing it to disk. */
const SYNCS_PER_ROUND_MAX = 4;

/** The versions that were on disk at one moment. */
export interface DurableHoldings {
  readonly revision: number;
  readonly holdings: Holdings;
}

export class TombstoneGc {
  readonly #database: DatabasePort;
  readonly #config: AgentConfig;
  readonly #stability: Stability;
  /** This member's own report: the versions that it has on disk. */
  #durable: DurableHoldings | undefined;
  #ownReportMs = -Infinity;
  #roundEndedMs = -Infinity;
  /** A cache for `#databaseIdOf`. `copies` lists the members' database ids, and `byNode` indexes that list. */
  #copyOf: { readonly copies: readonly OriginId[]; readonly byNode: ReadonlyMap<NodeId, OriginId> } | undefined;
  /** The peers that are downloading this replica's snapshot, each with the deadline for its next request. */
  readonly #readUntilMs = new Map<NodeId, number>();
  /** The last round's result: each writer's highest stable version (`heads`), and the members' database ids then. */
  #stable: { readonly heads: Heads; readonly copies: readonly OriginId[] } = { heads: new Map(), copies: [] };
  /** Whether `#stable` has yet to be passed to the database. */
  #isPurgePending = false;
  /** Number of rounds since the start that found stable versions. */
  rounds = 0;
  /** A purge while this agent is joining would force every member to merge its rows. */
  readonly #joining: JoinState;

  constructor(database: DatabasePort, config: AgentConfig, joining = JOINED) {
    this.#joining = joining;
    this.#stability = new Stability(SYNCS_PER_ROUND_MAX * config.syncEveryMs);
    this.#database = database;
    this.#config = config;
  }

  /**
   * Ends the round if all members have reported, and tells the database which tombstones it may purge. Call it
   * regularly.
   */
  run(now: Now, isMerging = false): void {
    if (this.#durable === undefined) return; // No round can end without this member's own report.
    const self = originNode(this.#database.origin);
    this.noteHeld(self, this.#durable.holdings);
    const memberDatabaseIds = this.#database.members.copies();
    this.#endRoundIfOver(memberDatabaseIds, now);
    for (const [peer, untilMs] of this.#readUntilMs) if (untilMs <= now.monotonicMs) this.#readUntilMs.delete(peer);

    if (!this.#isPurgePending) return;
    if (!isSameList(memberDatabaseIds, this.#stable.copies)) {
      // The members have changed since the round. A new member may hold an old write of a deleted row, and without the
      // tombstone, that write would bring the row back. Cancel the purge.
      this.#isPurgePending = false;
      return;
    }

    const isPeerMerging = this.#readUntilMs.size > 0;
    if (isMerging || isPeerMerging || this.#joining.isWaiting) return;
    this.#isPurgePending = false;
    this.#startPurge(this.#durable.holdings, now);
  }

  #endRoundIfOver(memberDatabaseIds: readonly OriginId[], now: Now): void {
    if (this.#isTooSoonToScan(this.#roundEndedMs, now) || !this.#stability.isRoundOver(memberDatabaseIds)) return;
    this.#roundEndedMs = now.monotonicMs;
    const stableHeads = this.#stability.tryEndRound(memberDatabaseIds, now);
    if (stableHeads === undefined) return;
    this.#database.deletions.noteCaughtUp(); // A successful round shows that this replica has caught up with everyone.
    this.rounds++;
    this.#stable = { heads: stableHeads, copies: memberDatabaseIds };
    this.#isPurgePending = true;
  }

  #startPurge(durableHoldings: Holdings, now: Now): void {
    const timestampAgo = (ms: number): Hlc => hlcFromMs(Math.max(0, safeWallMsOf(now) - ms));
    const { tombstoneTtlMs, tombstoneTtlMinMs } = this.#config;
    // Even a stable tombstone is kept for a while. That time is shorter if the database has very many of them.
    const purgeBefore = timestampAgo(tombstoneTtlMs);
    const purgeBeforeIfVeryMany = timestampAgo(tombstoneTtlMinMs);
    const heldAtPurge = headsOf(durableHoldings); // Only recorded with the purge, for later merges.
    this.#database.deletions.startPurge(this.#stable.heads, purgeBefore, purgeBeforeIfVeryMany, heldAtPurge);
  }

  /**
   * Updating this member's report and ending a round both scan every origin that the cluster has ever had, so they get
   * slower as hosts are replaced. Each origin beyond `wholeOriginsMax` adds `restPerOriginMs` to the pause.
   */
  #isTooSoonToScan(lastScanMs: number, { monotonicMs }: Now): boolean {
    const { restPerOriginMs, gossip } = this.#config;
    const excessOrigins = this.#database.held.size - gossip.wholeOriginsMax;
    return monotonicMs - lastScanMs < excessOrigins * restPerOriginMs;
  }

  // The reports that make up a round.

  /** Records a member's report of what it holds on disk. Ignores a sender that is not in the member table. */
  noteHeld(member: NodeId, holdings: Holdings): void {
    const databaseId = this.#databaseIdOf(member);
    if (databaseId !== undefined) this.#stability.recordFullReport(databaseId, holdings);
  }

  /** Records a member's short report: "I hold the same versions as you, except for these writers." */
  noteSameHoldingsExcept(member: NodeId, exceptions: Holdings = new Map()): void {
    const { held } = this.#database;
    // Without exceptions, the member's holdings equal this member's, so a copy of those can serve as a full report.
    // Take this shortcut only if there are few writers, because the copy is expensive otherwise.
    const hasFewWriters = held.size <= this.#config.gossip.wholeOriginsMax;
    if (exceptions.size === 0 && hasFewWriters) return this.noteHeld(member, held.all());
    const databaseId = this.#databaseIdOf(member);
    if (databaseId !== undefined) this.#stability.recordPartialReport(databaseId, exceptions, held);
  }

  /** The id of a member's database. The cache is rebuilt whenever the member table returns a new array of ids. */
  #databaseIdOf(member: NodeId): OriginId | undefined {
    const databaseIds = this.#database.members.copies();
    if (this.#copyOf?.copies !== databaseIds)
      this.#copyOf = { copies: databaseIds, byNode: new Map(databaseIds.map((id) => [originNode(id), id])) };
    return this.#copyOf.byNode.get(member);
  }

  /** Updates this member's own report. Call it when its versions, and all that they depend on, are on disk. */
  noteDurable(now: Now): void {
    const { held } = this.#database;
    if (this.#durable?.revision === held.revision || this.#isTooSoonToScan(this.#ownReportMs, now)) return;
    this.#durable = { revision: held.revision, holdings: held.all() };
    this.#ownReportMs = now.monotonicMs;
  }

  /**
   * The versions that `noteDurable` last recorded. In a busy cluster, the latest versions are never on disk yet, so
   * these are reported to other members instead.
   */
  get durable(): DurableHoldings | undefined {
    return this.#durable;
  }

  /** Call it for each piece of a snapshot that a peer fetches. A purge would force the peer to restart its merge. */
  pauseUntilLastPiece(peer: NodeId, isLastPiece: boolean, now: Now): void {
    if (isLastPiece) return void this.#readUntilMs.delete(peer);
    // A peer that stays silent for as long as all its retries would take has abandoned its download.
    const { mergeRetriesMax, gossip } = this.#config;
    this.#readUntilMs.set(peer, now.monotonicMs + (mergeRetriesMax + 1) * gossip.wantTimeoutMs);
    this.#database.deletions.pause();
  }
}

function isSameList(a: readonly OriginId[], b: readonly OriginId[]): boolean {
  return a === b || a.join() === b.join();
}
