/** The database as the agent sees it. The agent package is pure, so `store` implements this interface. */
import type {
  ApplyOutcome,
  Change,
  ChangedRow,
  Forgetting,
  ClusterId,
  EmptyVersions,
  Heads,
  HeldVersions,
  Hlc,
  Holdings,
  Lookups,
  NodeId,
  OriginId,
  Ranges,
  RowWrite,
  Write,
  WriteOutcome,
} from "@patina/base";

/** The cluster's list of enlisted members, kept as replicated rows. */
export interface MembersPort {
  /** All enlisted nodes, whether they are up or not. */
  roster(): readonly NodeId[];
  /** The databases that these nodes are enlisted with. */
  copies(): readonly OriginId[];
  /** The enlisted nodes without a recorded departure. Majorities are counted among these. */
  voters(): readonly NodeId[];
  /** The nodes that were evicted and have not enlisted again. */
  evicted(): NodeId[];
  /** The other members no longer wait for this database. */
  readonly isSelfEvicted: boolean;
  /** The node was evicted and has not enlisted again. */
  isNodeEvicted(node: NodeId): boolean;
  /** How and when the node went away. Undefined if it has returned since, or never went. */
  departure(node: NodeId): { readonly how: Departure; readonly hlc: Hlc } | undefined;
  /** The write that enlists this node. Undefined if it is enlisted already. */
  enlistment(): RowWrite | undefined;
  /** The write that evicts a node. Undefined if the node is not enlisted. */
  eviction(node: NodeId): RowWrite | undefined;
  /** The write that records a departure, or without `how` a return. */
  departing(node: NodeId, how: Departure | undefined): RowWrite;
}

export type Departure = "left" | "dead";

/** Tombstones: which deletions are remembered, and which are forgotten. */
export interface DeletionsPort {
  /**
   * All members hold these versions and any older write that they beat. Tombstones of these versions may be forgotten
   * if they are older than `before`, or than `beforeIfMany` when there are very many.
   * `settled` are the versions held when this copy was last complete; by default `heads`.
   */
  noteStable(heads: Heads, before: Hlc, beforeIfMany: Hlc, settled?: Heads): void;
  /** Whether the tombstones approach the number beyond which young ones are forgotten, too. Throws `store-failed`. */
  areMany(): boolean;
  /** Forgets nothing until the next `noteStable`. */
  pause(): void;
  /** See `Forgetting.heads`. It includes what merged peers had forgotten, and stays the same map until more is forgotten. Throws `store-failed`. */
  forgotten(): Heads;
  /** See `Forgetting.horizon`; 0 if nothing is forgotten. Throws `store-failed`. */
  readonly horizon: Hlc;
  /** See `Forgetting.settled`. Throws `store-failed`. */
  settled(): Heads;
  /** Records that this copy has caught up with every member. Throws `store-failed`. */
  noteCaughtUp(): void;
}

/** The store's part in a merge with all rows of a peer (`replica/merge.ts`). Every method may throw `store-failed`. */
export interface MergesPort {
  /** Whether this copy has every row that it committed. A peer would take a row that the disk has lost for deleted. */
  hasAllRows(): boolean;
  /** Drops all marks. */
  reset(): void;
  /** Remembers that the peer has these rows. */
  mark(changes: readonly Change[]): void;
  /** Looks at the next rows, and removes the unmarked ones of these versions that are stamped up to `horizon`. */
  sweep(
    versions: ReadonlyMap<OriginId, Ranges>,
    horizon: Hlc,
    rowsMax: number,
  ): { readonly rows: readonly ChangedRow[]; readonly isDone: boolean };
  /** Holds these versions, and takes over what the peer has forgotten, in one transaction. */
  finish(held: ReadonlyMap<OriginId, Ranges>, forgetting: Forgetting | undefined): void;
  /** Stops waiting for versions of these origins. Returns whether rows stay whose versions are not held. */
  giveUp(origins: readonly OriginId[]): boolean;
}

/** Hash chains: each version of an origin has a hash over its content and the hash of the version before it. */
export interface ChainsPort {
  /** The latest version of an origin with a known hash. Undefined if there is none. */
  latest(origin: OriginId): { readonly version: number; readonly chain: bigint } | undefined;
  /** The hash of a version that this database has issued. Undefined if it is too old to be remembered. */
  own(version: number): bigint | undefined;
}

/** What a database remembers about other copies of itself. Every member may throw `store-failed`. */
export interface LineagePort {
  /** The present id was given at another address or in another directory, where a copy may still use it. */
  readonly hasMoved: boolean;
  /** At this start, the checkpoint store had later versions of the present id, or did not answer. */
  readonly storeDoubt?: "old-copy" | "unconfirmed" | undefined;
  /** Per earlier id of this database, the version after which peers may hold other content under its numbers. */
  readonly forks: Heads;
  /** The next durable commit puts them on disk. */
  setForks(forks: Heads): void;
}

/** All methods are synchronous, so that a step runs to completion. Their results are committed when they return. */
export interface StorePort {
  /** The id under which this database issues versions. */
  readonly origin: OriginId;
  /**
   * Issues later versions under a new id, because another copy of this database may have issued the next ones. Throws
   * `store-failed`.
   */
  renew(): void;
  readonly chains: ChainsPort;
  readonly lineage: LineagePort;
  readonly cluster: ClusterId;
  /**
   * Commits all writes in one durable transaction and returns one outcome per write. Throws `store-failed` if nothing
   * was committed.
   */
  commit(writes: readonly Write[], wallMs: number): WriteOutcome[];
  /**
   * Merges the changes and marks their versions as held, in one transaction. Throws `store-failed` if nothing was
   * committed. `dependencies` are versions that a peer's rows relied on when it read these changes back from them. The
   * peer's answer lacks rows that later versions of others had overwritten, so this state is complete only once those
   * versions are held, too.
   */
  apply(changes: readonly Change[], empties: readonly EmptyVersions[], dependencies: Heads): ApplyOutcome;
  /** True while every `commit` and `apply` would fail, as on a full disk. */
  readonly refusesWrites?: boolean;
  /** Whether all versions that the rows here depend on are held. */
  readonly isComplete: boolean;
  /**
   * Per origin, the latest version that the rows here may depend on, held or not. It accompanies everything that is
   * read back from these rows.
   */
  dependencies(): Heads;
  readonly held: HeldVersions;
  /** All of `held`. That takes longer with every origin, so it is not for work that each change or frame causes. */
  holdings(): Holdings;
  /** The latest timestamp issued or observed. */
  highWater(): Hlc;
  /** The content of the `wanted` versions that are held, oldest first, about `bytesMax` of it, or less if `lookups` run out. */
  extract(
    origin: OriginId,
    wanted: Ranges,
    bytesMax: number,
    lookups?: Lookups,
  ): { readonly changes: readonly Change[]; readonly empty: Ranges };
  /**
   * One piece of all rows, grouped by the version that wrote them, starting at a cursor. Merging all pieces gives the
   * effect of every version held when the first was read, or of versions that have overwritten it. Versions in
   * quarantine are left out. An invalid cursor starts from the beginning.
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
  /** Versions of an origin that are held but could not be applied. */
  quarantinedIn(origin: OriginId): Ranges;
  /**
   * Digest of all rows, 64 hex digits. Copies that hold the same versions must have the same digest. Undefined while
   * the rows may differ for a known reason: a dependency is missing, or a change is in quarantine.
   */
  comparableDigest(): string | undefined;
  /** Digest of the cluster's data as it is now. */
  digest(): string;
  readonly members: MembersPort;
  readonly merges: MergesPort;
  readonly deletions: DeletionsPort;
  /** Whether everything that is held would survive a power loss. */
  readonly isDurable: boolean;
  /** Syncs everything that is held to disk, before other members are told of it. Throws `store-failed`. */
  makeDurable(): void;
}
