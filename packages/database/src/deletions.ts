/**
 * A deleted row leaves a _tombstone_, so that an older write that arrives late cannot bring the row back. Tombstones
 * would pile up, so they are purged once every member has received the deletion. If there is room, they stay longer,
 * because incremental checkpoints (backups) and replicas that start from a checkpoint need them too. This class starts
 * the purges, and reports what has been purged, for replicas that have missed a deletion after all.
 *
 * Each writer (origin) numbers its transactions (versions). `Heads` is a set of transactions: `{a: 7}` means the first
 * seven transactions of the writer `a`.
 */
import type { Heads, Hlc, OriginId } from "@patina/base";
import type { PreparedStatement } from "@patina/sqlite";
import { dropMeta, readMeta } from "./tables/layout.ts";
import { rowId } from "./rows/row-codec.ts";
import type { DatabaseContext } from "./engine.ts";
import { TombstoneCollector } from "./log/tombstone-collector.ts";

/** A key in `_patina_meta` that exists from a restore until the replica has caught up with all members. */
export const FROM_CHECKPOINT = "from-checkpoint";

/** No tombstone is older than this cutoff. */
const PURGE_NOTHING: Hlc = 0n;

export class Deletions {
  readonly collector: TombstoneCollector;
  /**
   * Whether old tombstones stay until there are too many. The backup service sets this while lost writes may still be
   * recovered. Without the tombstone, a recovered write could bring a deleted row back.
   */
  keepsOldTombstones = false;
  readonly #context: DatabaseContext;
  readonly #readPurgedVersions: PreparedStatement;
  #isFromCheckpoint: boolean;
  /** The cached result of `latestPurgedVersions`, which is valid until the collector's `revision` changes. */
  #purgedCache: { readonly revision: number; readonly heads: Heads } | undefined;

  constructor(context: DatabaseContext) {
    const { plain, limits } = context;
    this.#context = context;
    this.collector = new TombstoneCollector(plain, limits.deletionsKeptMax);
    this.#readPurgedVersions = plain.prepare("SELECT origin, version FROM _patina_collected").raw();
    this.#isFromCheckpoint = readMeta(plain, FROM_CHECKPOINT) !== undefined;
    // A recreated row must get a later timestamp than its deletion, even if the tombstone has been purged.
    context.clock.observe(this.collector.horizon);
  }

  /** Starts to purge each tombstone whose deletion is in `receivedByAll`, and is older than a cutoff time. */
  startPurge(
    /** The transactions that every member has, along with all older writes that could undo their deletions. */
    receivedByAll: Heads,
    usualCutoff: Hlc,
    /** Replaces `usualCutoff` when there are too many tombstones. */
    cutoffIfMany: Hlc,
    /** The transactions that this replica has. They are only recorded, for `versionsHeldAtPurge`. */
    receivedHere = receivedByAll,
  ): void {
    const { origins, quarantine } = this.#context;
    // A change that could not be applied waits in quarantine for a retry. Suppose that it wrote a row at 9:00, and the
    // row was deleted at 10:00. Only the tombstone stops the retry from bringing the row back. Both cutoffs are
    // therefore capped at the time of the oldest quarantined change.
    const safeCutoff = quarantine.capAtOldest(this.keepsOldTombstones ? PURGE_NOTHING : usualCutoff);
    const safeCutoffIfMany = quarantine.capAtOldest(cutoffIfMany);
    const localState = { heads: receivedHere, unheld: this.#rowsExemptFromPurge() };
    this.collector.begin(origins.byIndex(receivedByAll), safeCutoff, safeCutoffIfMany, localState);
  }

  /**
   * Returns the rows whose tombstones must stay because a full copy from a peer is unfinished. The copy stores rows as
   * they arrive, but records their transactions as received only at the end. If such a row is deleted in between, its
   * tombstone is the only sign that this replica ever had the row.
   */
  #rowsExemptFromPurge(): Set<string> {
    const rowsAheadOfTheirTransactions = this.#context.engine.log.keysOfIncompleteVersions();
    return new Set(rowsAheadOfTheirTransactions.map(({ table, key }) => rowId(table, key)));
  }

  /** Whether the number of tombstones has passed half of its limit. */
  areMany(): boolean {
    return this.#context.guard.read(() => this.collector.isHalfFull);
  }

  /** Suspends purging until the next `startPurge`. */
  pause(): void {
    this.collector.pause();
  }

  // `latestPurgedVersions`, `horizon` and `versionsHeldAtPurge` describe past purges. Suppose that version 9 of the
  // writer `a` deleted a row at 10:00, and that this replica purged the tombstone when it had all of that writer's
  // versions up to 40.

  /**
   * Returns each writer's latest version with a purged tombstone: `{a: 9}`. A peer that lacks version 9 can no longer
   * receive the deletion, and must merge a full copy of this replica's rows instead.
   *
   * The result includes the purges of peers whose rows this replica has merged. The same map is returned until more is
   * purged.
   */
  latestPurgedVersions(): Heads {
    const { revision } = this.collector;
    if (this.#purgedCache?.revision !== revision) this.#purgedCache = { revision, heads: this.#loadPurged() };
    return this.#purgedCache.heads;
  }

  #loadPurged(): Heads {
    const rows = this.#context.guard.read(() => this.#readPurgedVersions.all()) as [origin: number, version: number][];
    return new Map(
      rows.map(([origin, version]): [OriginId, number] => [this.#context.origins.originOf(origin), version]),
    );
  }

  /** The timestamp of the latest purged tombstone: 10:00. This too includes the purges of merged peers. */
  get horizon(): Hlc {
    return this.#context.guard.read(() => this.collector.horizon);
  }

  /**
   * Returns the transactions that this replica had received when it purged: `{a: 40}`. Suppose that a peer has a row
   * from version 5, and this replica lacks the row. This replica did receive version 5, so the row must have been
   * deleted.
   */
  versionsHeldAtPurge(): Heads {
    return this.#context.guard.read(() => this.collector.settled());
  }

  /**
   * Whether this replica started from a checkpoint and has not caught up yet. If so, it may still have rows that all
   * other members have deleted.
   */
  get isFromCheckpoint(): boolean {
    return this.#isFromCheckpoint;
  }

  /**
   * Records that this replica has caught up with every member, and so receives every deletion from now on. Throws
   * `store-busy` or `store-failed`.
   */
  noteCaughtUp(): void {
    if (!this.#isFromCheckpoint) return;
    this.#context.guard.write(() =>
      this.#context.engine.transactions.run("NORMAL", (db) => dropMeta(db, FROM_CHECKPOINT)),
    );
    this.#isFromCheckpoint = false;
  }
}
