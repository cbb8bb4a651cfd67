/**
 * Decides when the database may purge tombstones, the records that keep old writes from bringing deleted rows back. A
 * deletion must first be "stable": every member has it on disk, along with any write made before the deletion arrived.
 *
 * Members therefore keep reporting their holdings, a version vector such as "versions 1 to 40 written by database A".
 * A round ends when all members have reported. If it finds stable versions, a purge is pending until `run` starts or
 * cancels it. Reports are counted by database id (`OriginId`), so a member with a new database has to report again.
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
import { ScanThrottle } from "./scan-throttle.js";
import { SnapshotReaders } from "./snapshot-readers.js";

/** How long members get to report a version, in disk-sync intervals. They report it only after syncing it to disk. */
const SYNCS_PER_ROUND_MAX = 4;

/** The versions that were on disk at one moment. `revision` is a counter that grows whenever the holdings change. */
export interface DurableHoldings {
  readonly revision: number;
  readonly holdings: Holdings;
}

export class TombstoneGc {
  readonly #database: DatabasePort;
  readonly #config: AgentConfig;
  /** Collects the reports, and finds the stable versions. */
  readonly #stability: Stability;
  /** This member's own report: the versions that it has on disk. */
  #durable: DurableHoldings | undefined;
  /** Limits how often `#durable` is updated, because each update scans the whole version vector. */
  readonly #ownReportThrottle: ScanThrottle;
  /** Limits how often a round ends, because ending a round also scans the whole version vector. */
  readonly #roundThrottle: ScanThrottle;
  /** A cache for `#databaseIdOf`. `copies` lists the members' database ids, and `byNode` indexes that list. */
  #copyOf: { readonly copies: readonly OriginId[]; readonly byNode: ReadonlyMap<NodeId, OriginId> } | undefined;
  /** The peers that are currently merging a snapshot, which has all of this member's rows. */
  readonly #snapshotReaders: SnapshotReaders;
  /** The last round's result: each writer's highest stable version (`heads`), and the members' database ids then. */
  #stable: { readonly heads: Heads; readonly copies: readonly OriginId[] } = { heads: new Map(), copies: [] };
  /** Whether `#stable` has yet to be passed to the database. */
  #isPurgePending = false;
  /** Number of rounds since the start that found stable versions. */
  rounds = 0;
  /** Says whether this agent is still joining. A purge at that time would force every member to merge its rows. */
  readonly #joining: JoinState;

  constructor(database: DatabasePort, config: AgentConfig, joining = JOINED) {
    this.#joining = joining;
    this.#stability = new Stability(SYNCS_PER_ROUND_MAX * config.syncEveryMs);
    this.#database = database;
    this.#config = config;
    this.#ownReportThrottle = new ScanThrottle(database, config);
    this.#roundThrottle = new ScanThrottle(database, config);
    this.#snapshotReaders = new SnapshotReaders(config);
  }

  /**
   * Ends the round if all members have reported, and tells the database which tombstones it may purge. Call it
   * regularly. `isMerging` says whether this member is merging a snapshot of a peer's rows.
   */
  run(now: Now, isMerging = false): void {
    if (this.#durable === undefined) return; // No round can end without this member's own report.
    const self = originNode(this.#database.origin);
    this.noteHeld(self, this.#durable.holdings);
    const memberDatabaseIds = this.#database.members.copies();
    this.#endRoundIfOver(memberDatabaseIds, now);
    this.#snapshotReaders.forgetExpired(now);

    if (!this.#isPurgePending) return;
    if (!isSameList(memberDatabaseIds, this.#stable.copies)) {
      // The members have changed since the round. A new member may hold an old write of a deleted row, and without the
      // tombstone, that write would bring the row back. Cancel the purge.
      this.#isPurgePending = false;
      return;
    }

    // Leave the purge to a later call while this member is merging a peer's snapshot, or a peer is merging this
    // member's snapshot, or this member is still joining.
    const isPeerMerging = this.#snapshotReaders.isAnyReading;
    if (isMerging || isPeerMerging || this.#joining.isWaiting) return;
    this.#isPurgePending = false;
    this.#startPurge(this.#durable.holdings, now);
  }

  #endRoundIfOver(memberDatabaseIds: readonly OriginId[], now: Now): void {
    if (this.#roundThrottle.isTooSoon(now) || !this.#stability.isRoundOver(memberDatabaseIds)) return;
    this.#roundThrottle.noteScan(now);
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
    if (this.#durable?.revision === held.revision || this.#ownReportThrottle.isTooSoon(now)) return;
    this.#durable = { revision: held.revision, holdings: held.all() };
    this.#ownReportThrottle.noteScan(now);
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
    if (isLastPiece) return this.#snapshotReaders.onFinished(peer);
    this.#snapshotReaders.onRequest(peer, now);
    this.#database.deletions.pause();
  }
}

function isSameList(a: readonly OriginId[], b: readonly OriginId[]): boolean {
  return a === b || a.join() === b.join();
}
