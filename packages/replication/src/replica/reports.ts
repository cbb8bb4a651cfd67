/**
 * Builds the reports in which this member tells a peer which versions it has. The peer uses them in two ways:
 *
 * - To fetch what it lacks, the peer needs this member's current versions.
 * - To purge a tombstone, the peer must know that every member has the deletion on disk, so it needs a report with the
 *   flag `isDurable`. A busy member's current versions are never all on disk. Such a member therefore sends a second
 *   report, of the versions that it had at its last fsync.
 */
import { type NodeId, type Now, truncateToMaxGaps } from "@patina/base";
import { type Frame, NOT_COMPARABLE, RecentOrigins, type Report } from "@patina/gossip";
import type { AgentConfig } from "../config.ts";
import type { DatabasePort } from "../ports.ts";
import type { ReplicaEffect } from "./replica-effect.ts";
import type { DurableHoldings, TombstoneGc } from "./tombstone-gc.ts";

/** Flags a report that the peer may answer with a report of its own. */
export const INVITING_REPLY = { isReply: false } as const;
/** Flags a report that the peer must not answer. */
export const AS_REPLY = { isReply: true } as const;

/** A report of the last fsync is flagged as a reply, so that the peer sends nothing in return. */
const FSYNC_FLAGS: Report = { isReply: true, isDurable: true };

export class Reports {
  readonly #database: DatabasePort;
  readonly #config: AgentConfig;
  readonly #tombstoneGc: TombstoneGc;
  readonly #recentOrigins: RecentOrigins;
  /** For each peer, the database's revision at the last fsync that was reported to that peer. */
  readonly #reportedRevisions = new Map<NodeId, number>();

  constructor(database: DatabasePort, config: AgentConfig, tombstoneGc: TombstoneGc) {
    this.#database = database;
    this.#config = config;
    this.#tombstoneGc = tombstoneGc;
    this.#recentOrigins = new RecentOrigins(database.held, config.gossip);
  }

  /** Builds the smallest report: a hash of the current versions, and the digest. */
  sendHashes(to: NodeId, { isReply }: Pick<Report, "isReply">): ReplicaEffect {
    const database = this.#database;
    const digest = database.comparableDigest() ?? NOT_COMPARABLE;
    const holdingsHash = database.held.hash();
    return frameTo(to, { kind: "sum", holdingsHash, digest, isReply, isDurable: this.#isAllOnDisk });
  }

  sendCurrentVersions(to: NodeId, { isReply }: Pick<Report, "isReply">): ReplicaEffect {
    return frameTo(to, this.#shortListIfPossible({ isReply, isDurable: this.#isAllOnDisk }));
  }

  /** Lists the versions at the last fsync, unless the peer already has that list. */
  sendDurableVersionsIfNew(to: NodeId): ReplicaEffect[] {
    const lastFsync = this.#tombstoneGc.durable;
    if (lastFsync === undefined || this.#reportedRevisions.get(to) === lastFsync.revision) return [];
    this.#reportedRevisions.set(to, lastFsync.revision);
    return [frameTo(to, this.#shortListIfPossible(FSYNC_FLAGS, lastFsync))];
  }

  /** Sends a full list to a peer for which a short list was not enough. `original` has the short list's flags. */
  repeatInFull(to: NodeId, original: Report): ReplicaEffect[] {
    const current = frameTo(to, this.#fullList({ isReply: original.isReply, isDurable: this.#isAllOnDisk }));
    if (!original.isDurable || this.#isAllOnDisk) return [current];
    // The short list was flagged as durable, but `current` is not. The peer needs a durable list to purge tombstones,
    // so it also gets the versions at the last fsync.
    const lastFsync = this.#tombstoneGc.durable;
    return lastFsync === undefined ? [current] : [current, frameTo(to, this.#fullList(FSYNC_FLAGS, lastFsync))];
  }

  /** A short list has only the recently active origins, and a hash of the rest. */
  #shortListIfPossible(flags: Report, atLastFsync?: DurableHoldings): Frame {
    const recent = this.#recentOrigins.shortReport(atLastFsync);
    return recent === undefined ? this.#fullList(flags, atLastFsync) : { kind: "recent", ...recent, ...flags };
  }

  #fullList(flags: Report, atLastFsync?: DurableHoldings): Frame {
    const allVersions = atLastFsync?.holdings ?? this.#database.holdings();
    // A peer accepts only `spansMax` gaps in an origin's versions, so any versions beyond them are left out.
    const holdings = truncateToMaxGaps(allVersions, this.#config.gossip.spansMax);
    return { kind: "holdings", holdings, ...flags };
  }

  /** Whether the current versions are on disk, with none of their rows still missing. */
  get #isAllOnDisk(): boolean {
    return this.#database.isDurable && this.#database.isComplete;
  }

  /** Call it regularly, so that writers that have gone idle leave the short list. */
  onRound(now: Now): void {
    this.#recentOrigins.startNewPeriodIfDue(now);
  }

  forgetPeer(peer: NodeId): void {
    this.#reportedRevisions.delete(peer);
  }
}

function frameTo(to: NodeId, frame: Frame): ReplicaEffect {
  return { kind: "frame", to, frame };
}
