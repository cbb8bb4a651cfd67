/**
 * Declares `DatabasePort`, through which replication uses the SQLite database. The inherited interfaces read and write
 * rows. This file adds four independent parts: the member table, tombstones, snapshot merges and hash chains.
 *
 * Each database writes under an id, its origin, and numbers its transactions as versions. `Heads` has one version per
 * origin, as in `{ A: 9, B: 4 }`. An `Hlc` is a timestamp. packages/gossip/PROTOCOL.md describes the protocol.
 */
import type { Change, ChangedRow, PurgeRecord, Heads, Hlc, NodeId, OriginId, Ranges, RowWrite } from "@patina/base";
import type { IdentityPort } from "./identity-port.ts";
import type { SnapshotPort } from "./snapshot-port.ts";
import type { VersionsPort } from "./versions-port.ts";

/** The database. Every method is synchronous, so that nothing can interrupt it, and commits before it returns. */
export interface DatabasePort extends IdentityPort, VersionsPort, SnapshotPort {
  readonly members: MembersPort;
  readonly merges: MergesPort;
  readonly deletions: DeletionsPort;
  readonly chains: ChainsPort;
}

/**
 * The cluster's replicated member table. A node passes through three stages:
 *
 * 1. It enlists, by adding itself to the table.
 * 2. It departs, by leaving or dying. It is still enlisted, so the others keep their records of deleted rows for it.
 * 3. It is evicted, and nothing is kept for it any more.
 */
export interface MembersPort {
  /** All enlisted nodes, whether they are up or not. */
  roster(): readonly NodeId[];
  /** The origin id of each enlisted node's database. */
  copies(): readonly OriginId[];
  /** The enlisted nodes without a recorded departure. Majorities are counted among these. */
  voters(): readonly NodeId[];
  /** The nodes that were evicted and have not enlisted again. */
  evicted(): NodeId[];
  /** Whether this database was evicted. */
  readonly isSelfEvicted: boolean;
  /** Whether the node was evicted and has not enlisted again. */
  isNodeEvicted(node: NodeId): boolean;
  /** How and when the node departed. Undefined if it has since returned, or never departed. */
  departure(node: NodeId): { readonly how: Departure; readonly hlc: Hlc } | undefined;
  /** The write that enlists this node. Undefined if it is enlisted already. */
  enlistment(): RowWrite | undefined;
  /** The write that evicts a node. Undefined if the node is not enlisted. */
  eviction(node: NodeId): RowWrite | undefined;
  /** The write that records a node's departure, or its return if `how` is undefined. */
  departing(node: NodeId, how: Departure | undefined): RowWrite;
}

export type Departure = "left" | "dead";

/**
 * Manages tombstones, which are the records of deleted rows. A tombstone stops a late, older write from bringing its
 * row back, and can be purged once every member has received the deletion.
 */
export interface DeletionsPort {
  /** Allows the tombstones that no member needs any more to be purged. */
  startPurge(
    /** The versions that every member holds, together with all the older writes that these versions overwrote. */
    heldByAll: Heads,
    /** A tombstone from `heldByAll` may be purged if it is older than this timestamp. */
    purgeBefore: Hlc,
    /** Replaces `purgeBefore` when there are very many tombstones. */
    purgeBeforeIfMany: Hlc,
    /** The versions that this replica held when it last had no rows missing. Defaults to `heldByAll`. */
    heldWhenLastComplete?: Heads,
  ): void;
  /** Whether the number of tombstones is nearing the limit above which they are purged early. Throws `store-failed`. */
  areMany(): boolean;
  /** Stops purging until the next `startPurge`. */
  pause(): void;
  /** Records that this replica has caught up with every member. Throws `store-failed`. */
  noteCaughtUp(): void;

  // The next three entries describe past purges, and may throw `store-failed`. In their examples, A's version 9 deleted
  // a row at 10:00, and this replica purged the tombstone when it had A's versions up to 40.

  /**
   * Returns the latest versions whose tombstones were purged, here or by a peer whose rows were merged: `{ A: 9 }`. The
   * result stays the same object until more is purged.
   */
  latestPurgedVersions(): Heads;
  /** The timestamp of the newest purged tombstone: 10:00. It is 0 if nothing has been purged. */
  readonly horizon: Hlc;
  /**
   * Returns the versions that this replica held in full when it purged: `{ A: 40 }`. A peer that missed the deletion
   * may still have the row from one of these versions. A merge of that peer skips them, or the row would come back.
   */
  versionsHeldAtPurge(): Heads;
}

/**
 * The database's part in merging a snapshot of all of a peer's rows. Once the peer has purged a tombstone, the only
 * sign of the deletion is that the snapshot lacks the row. The merge therefore marks each row that it receives, and
 * then sweeps away the old, unmarked rows. Every method may throw `store-failed`.
 */
export interface MergesPort {
  /** Whether the disk still has every committed row. If not, a peer would mistake the lost rows for deleted rows. */
  hasAllRows(): boolean;
  /** Drops all marks. */
  reset(): void;
  /** Marks these rows as present in the peer's snapshot. */
  mark(changes: readonly Change[]): void;
  /** Checks the next `rowsMax` rows. Removes the unmarked rows of `versions` that are no newer than `horizon`. */
  sweep(
    versions: ReadonlyMap<OriginId, Ranges>,
    horizon: Hlc,
    rowsMax: number,
  ): { readonly rows: readonly ChangedRow[]; readonly isDone: boolean };
  /** Records the versions as held and adopts the peer's record of purged tombstones, in one transaction. */
  finish(held: ReadonlyMap<OriginId, Ranges>, peerPurge: PurgeRecord | undefined): void;
  /**
   * Stops waiting for the missing versions of permanently lost origins: with 1-3 and 6-9, the gap 4-5 then counts as
   * held. Returns whether the database still has rows from a merge that never reached `finish`.
   */
  giveUp(origins: readonly OriginId[]): boolean;
}

/** Hash chains: each version of an origin has a hash over its content and the hash of the version before it. */
export interface ChainsPort {
  /** The latest version of an origin with a known hash. Undefined if there is none. */
  latest(origin: OriginId): { readonly version: number; readonly chain: bigint } | undefined;
  /** The hash of a version that this database has issued. Undefined if it is too old to be remembered. */
  own(version: number): bigint | undefined;
}
