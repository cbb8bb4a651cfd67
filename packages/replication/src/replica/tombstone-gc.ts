/**
 * Decides when the database may purge tombstones, the records that keep old writes from bringing deleted rows back. A
 * tombstone can go once every member has the deletion on disk.
 *
 * Members therefore keep reporting their holdings, a version vector such as "versions 1 to 40 written by database A".
 * A round ends when all members have reported, and `run` then allows the next purge.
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

/** Members report a version only after syncing it to disk, so they get this many sync intervals to report it. */
const SYNCS_PER_ROUND_MAX = 4;

/** The versions that were on disk at one moment. `revision` is a counter that grows whenever the holdings change. */
export interface DurableHoldings {
  readonly revision: number;
  readonly holdings: Holdings;
}

export class TombstoneGc {
  readonly #database: DatabasePort;
  readonly #config: AgentConfig;
  /** Collects the reports, and finds the "stable" versions, whose tombstones are safe to purge. */
  readonly #stability: Stability;
  /** This member's own report. */
  #durable: DurableHoldings | undefined;
  /** Updating that report and ending a round both scan the whole version vector, so each is throttled. */
  readonly #ownReportThrottle: ScanThrottle;
  readonly #roundThrottle: ScanThrottle;
  /** Each member has a copy of the database, with an `OriginId`. This caches the list of those ids as a map by node. */
  #copyOf: { readonly copies: readonly OriginId[]; readonly byNode: ReadonlyMap<NodeId, OriginId> } | undefined;
  /** The peers that are currently downloading all of this member's rows. */
  readonly #snapshotReaders: SnapshotReaders;
  /** The last round's result: each writer's highest stable version (`heads`), and the databases that took part. */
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
    this.#ownReportThrottle = new ScanThrottle(database, config);
    this.#roundThrottle = new ScanThrottle(database, config);
    this.#snapshotReaders = new SnapshotReaders(config);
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
    this.#snapshotReaders.forgetExpired(now);

    if (!this.#isPurgePending) return;
    if (!isSameList(memberDatabaseIds, this.#stable.copies)) {
      // A member that joined after the round may have an older write of a deleted row, so the purge is cancelled.
      this.#isPurgePending = false;
      return;
    }

    // A replica that missed a purged deletion repairs itself by merging a snapshot of a peer's rows. While this member
    // or a peer is doing so, the purge stays pending, and a later call carries it out.
    const isPeerMerging = this.#snapshotReaders.isAnyReading;
    if (isMerging || isPeerMerging || this.#joining.isWaiting) return;
    this.#isPurgePending = false;
    this.#allowPurge(this.#durable.holdings, now);
  }

  #endRoundIfOver(memberDatabaseIds: readonly OriginId[], now: Now): void {
    if (this.#roundThrottle.isTooSoon(now) || !this.#stability.isRoundOver(memberDatabaseIds)) return;
    this.#roundThrottle.noteScan(now);
    const stableHeads = this.#stability.advance(memberDatabaseIds, now);
    if (stableHeads === undefined) return;
    this.#database.deletions.noteCaughtUp(); // A successful round shows that this replica has caught up with everyone.
    this.rounds++;
    this.#stable = { heads: stableHeads, copies: memberDatabaseIds };
    this.#isPurgePending = true;
  }

  #allowPurge(durableHoldings: Holdings, now: Now): void {
    const timestampAgo = (ms: number): Hlc => hlcFromMs(Math.max(0, safeWallMsOf(now) - ms));
    const { tombstoneTtlMs, tombstoneTtlMinMs } = this.#config;
    // Even a stable tombstone is kept for a while. That time is shorter if the database has very many of them.
    const purgeBefore = timestampAgo(tombstoneTtlMs);
    const purgeBeforeIfVeryMany = timestampAgo(tombstoneTtlMinMs);
    const heldAtPurge = headsOf(durableHoldings); // Only recorded with the purge, for later merges.
    this.#database.deletions.noteStable(this.#stable.heads, purgeBefore, purgeBeforeIfVeryMany, heldAtPurge);
  }

  // The reports that make up a round.

  /** A member reports what it holds on disk. The report is ignored if its sender is not in the member table. */
  noteHeld(member: NodeId, holdings: Holdings): void {
    const databaseId = this.#databaseIdOf(member);
    if (databaseId !== undefined) this.#stability.noteHeld(databaseId, holdings);
  }

  /** A member sends an abbreviated report: "I hold the same versions as you, except for these writers". */
  noteHeldExcept(member: NodeId, exceptions: Holdings = new Map()): void {
    const { held } = this.#database;
    // A shortcut: without exceptions, our own holdings can serve as the member's full report. Copying them is cheap
    // only if there are few writers.
    const hasFewWriters = held.size <= this.#config.gossip.wholeOriginsMax;
    if (exceptions.size === 0 && hasFewWriters) return this.noteHeld(member, held.all());
    const databaseId = this.#databaseIdOf(member);
    if (databaseId !== undefined) this.#stability.noteHeldExcept(databaseId, exceptions, held);
  }

  /** The id of a member's database. The cache is rebuilt whenever the member table returns a new array of ids. */
  #databaseIdOf(member: NodeId): OriginId | undefined {
    const copies = this.#database.members.copies();
    if (this.#copyOf?.copies !== copies)
      this.#copyOf = { copies, byNode: new Map(copies.map((copy) => [originNode(copy), copy])) };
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

  /** Pauses purging while a peer reads a snapshot, because a purge would force the peer to restart its merge. */
  noteRead(peer: NodeId, isLastPiece: boolean, now: Now): void {
    if (isLastPiece) return this.#snapshotReaders.onFinished(peer);
    this.#snapshotReaders.onRequest(peer, now);
    this.#database.deletions.pause();
  }
}

function isSameList(a: readonly OriginId[], b: readonly OriginId[]): boolean {
  return a === b || a.join() === b.join();
}
