/**
 * Declares `DatabasePort`, through which replication uses the database, followed by its parts. This package does no
 * I/O, so the `database` package implements them with SQLite. ops/guide/inside/replication.md describes the protocol.
 *
 * Each database writes under an id, its origin, and numbers its transactions as versions. A replica "holds" the
 * versions that it has received. `Heads` has one version per origin, as in `{ A: 9, B: 4 }`. An `Hlc` is a timestamp.
 */
import type {
  ApplyOutcome,
  Change,
  ChangedRow,
  PurgeRecord,
  ClusterId,
  EmptyVersions,
  Heads,
  HeldVersions,
  Hlc,
  Holdings,
  LookupBudget,
  NodeId,
  OriginId,
  Ranges,
  RowWrite,
  Write,
  WriteOutcome,
} from "@patina/base";

/** All methods are synchronous, so that a step runs to completion. Their results are committed when they return. */
export interface DatabasePort {
  /** The id under which this database issues versions. */
  readonly origin: OriginId;
  /**
   * Switches to a new origin id, because another copy of this database may already have used the next version numbers.
   * Throws `store-failed`.
   */
  renew(): void;
  readonly cluster: ClusterId;

  /** The versions that this replica has received and recorded. */
  readonly held: HeldVersions;
  /**
   * A copy of all of `held`. Its cost grows with the number of origins, so do not call it for every change or frame.
   */
  holdings(): Holdings;
  /** The held versions of an origin that could not be applied, and were set aside ("in quarantine"). */
  quarantinedIn(origin: OriginId): Ranges;
  /**
   * Changes for peers are rebuilt from the current rows. If version 9 has overwritten a row of version 5, version 5 is
   * sent without that row, so the receiver depends on getting version 9 too. This returns each origin's latest version
   * that the rows here may depend on, whether held or not. The result is sent with all rebuilt changes.
   */
  dependencies(): Heads;
  /** Whether all dependencies are held. */
  readonly isComplete: boolean;

  /**
   * Commits all writes in one durable transaction and returns one outcome per write. Throws `store-failed` if nothing
   * was committed.
   */
  commit(writes: readonly Write[], wallMs: number): WriteOutcome[];
  /**
   * Applies the changes and records their versions as held, in one transaction. Throws `store-failed` if nothing was
   * committed. `empties` are versions that come without rows, because all their rows have been overwritten.
   * `dependencies` is the sender's result of `dependencies()`.
   */
  apply(changes: readonly Change[], empties: readonly EmptyVersions[], dependencies: Heads): ApplyOutcome;
  /** True while every `commit` and `apply` would fail, as on a full disk. */
  readonly refusesWrites?: boolean;
  /** The latest timestamp issued or observed. */
  highWater(): Hlc;
  /**
   * Reads the held versions among `wanted`, oldest first. It stops after about `bytesMax`, or when `lookups` runs out.
   */
  extract(
    origin: OriginId,
    wanted: Ranges,
    bytesMax: number,
    lookups?: LookupBudget,
  ): { readonly changes: readonly Change[]; readonly empty: Ranges };
  /**
   * Reads one piece of a snapshot, starting at the cursor `after`, or at the beginning if that is invalid. Rows are
   * grouped by the version that wrote them. Together, the pieces contain the effect of every version that was held when
   * the first piece was read, unless a later version has overwritten it. Versions in quarantine are left out.
   */
  snapshot(
    after: Uint8Array | undefined,
    bytesMax: number,
  ): { readonly changes: readonly Change[]; readonly next: Uint8Array | undefined };
  /**
   * Merges a piece of a peer's snapshot without marking any version as held. `dependencies` are those of the peer's
   * rows. Changes that cannot be merged are returned as quarantined and not stored.
   */
  join(changes: readonly Change[], dependencies: Heads): ApplyOutcome;
  /**
   * The digest of all rows, as 64 hex digits. Replicas that hold the same versions must have the same digest. It is
   * undefined while the rows may differ for a known reason: a dependency is missing, or a change is in quarantine.
   */
  comparableDigest(): string | undefined;
  /** Digest of the cluster's data as it is now. */
  digest(): string;
  /** Whether everything that is held would survive a power loss. */
  readonly isDurable: boolean;
  /** Syncs everything that is held to disk, before other members are told of it. Throws `store-failed`. */
  makeDurable(): void;

  readonly members: MembersPort;
  readonly merges: MergesPort;
  readonly deletions: DeletionsPort;
  readonly chains: ChainsPort;
  readonly lineage: LineagePort;
}

/**
 * The cluster's replicated member table. A node enlists by adding itself, and stays enlisted until it is evicted, even
 * if it departs (leaves or dies). The others keep their records of deleted rows (tombstones) for every enlisted node.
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
  /** Whether this database was evicted, so that the other members no longer keep tombstones for it. */
  readonly isSelfEvicted: boolean;
  /** The node was evicted and has not enlisted again. */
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

/** Manages tombstones, which are the records of deleted rows. A deletion is forgotten once its tombstone is purged. */
export interface DeletionsPort {
  /**
   * Allows the tombstones that no member needs any more to be purged.
   */
  noteStable(
    /** Every member holds these versions, and any older write that they replaced. */
    heldByAll: Heads,
    /** The tombstones of those versions may be purged if they are older than this. */
    purgeBefore: Hlc,
    /** Replaces `purgeBefore` when there are very many tombstones. */
    purgeBeforeIfMany: Hlc,
    /** What this replica held when it last had all its dependencies. The default is `heldByAll`. */
    heldWhenLastComplete?: Heads,
  ): void;
  /** Whether the number of tombstones is nearing the limit above which they are purged early. Throws `store-failed`. */
  areMany(): boolean;
  /** Stops purging until the next `noteStable`. */
  pause(): void;
  /**
   * For each origin, the latest version whose tombstones were purged here or by a merged peer. It returns the same map
   * object until more is purged. Throws `store-failed`.
   */
  forgotten(): Heads;
  /** The latest timestamp of any purged tombstone, or 0 if there is none. Throws `store-failed`. */
  readonly horizon: Hlc;
  /** The versions that this replica held in full when it purged tombstones. Throws `store-failed`. */
  settled(): Heads;
  /** Records that this replica has caught up with every member. Throws `store-failed`. */
  noteCaughtUp(): void;
}

/**
 * The database's part in merging a snapshot of all of a peer's rows (`replica/merge.ts`). Once the peer has purged a
 * tombstone, the only sign of that deletion is that the snapshot lacks the row. The merge therefore marks each row that
 * it receives, and then sweeps away the unmarked rows that are old enough to have had their tombstones purged.
 * Every method may throw `store-failed`.
 */
export interface MergesPort {
  /** Whether this replica still has every row that it committed. A merging peer would treat a lost row as deleted. */
  hasAllRows(): boolean;
  /** Drops all marks. */
  reset(): void;
  /** Marks these rows as present in the peer's snapshot. */
  mark(changes: readonly Change[]): void;
  /**
   * Checks the next `rowsMax` rows, and removes unmarked rows of the given versions with a timestamp up to `horizon`.
   */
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

/** What a database knows about clones and other copies of itself. Every access may throw `store-failed`. */
export interface LineagePort {
  /**
   * The current origin id was created at another address or in another directory, where a copy may still be using it.
   */
  readonly hasMoved: boolean;
  /**
   * The result of checking this database against the object store at startup. It is `old-copy` if the checkpoints have
   * later versions of the current origin, and `unconfirmed` if the store did not respond.
   */
  readonly storeDoubt?: "old-copy" | "unconfirmed" | undefined;
  /** For each earlier origin id of this database, the version after which peers may hold different content. */
  readonly forks: Heads;
  /** Replaces `forks`. The next durable commit writes the new value to disk. */
  setForks(forks: Heads): void;
}
