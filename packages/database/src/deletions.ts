/**
 * Controls the purging of tombstones, the records of deleted rows. A tombstone is always kept while some member may
 * still need it. It then stays for a while if there is room, because incremental checkpoints (backups) and replicas
 * that start from a checkpoint need it. The class also reports what has been purged, and whether this replica may have
 * missed deletions itself.
 *
 * Each writer (origin) numbers its transactions (versions). `Heads` describes a set of transactions: `{a: 7}` means the
 * first seven of the writer `a`.
 */
import type { Heads, Hlc, OriginId } from "@patina/base";
import type { PreparedStatement } from "@patina/sqlite";
import { dropMeta, readMeta } from "./tables/layout.js";
import { rowId } from "./rows/row-codec.js";
import type { DatabaseContext } from "./engine.js";
import { TombstoneCollector } from "./log/tombstone-collector.js";

/** A key in `_patina_meta` that exists from a restore until the replica has caught up with all members. */
export const FROM_CHECKPOINT = "from-checkpoint";

/** No tombstone is older than this cutoff. */
const PURGE_NOTHING: Hlc = 0n;

export class Deletions {
  readonly collector: TombstoneCollector;
  /**
   * While this is set, tombstones are purged only when there are too many, and not because of their age. The backup
   * service sets it while lost writes may still be recovered, since those could bring a deleted row back.
   */
  keepsOldTombstones = false;
  readonly #context: DatabaseContext;
  readonly #readPurgedVersions: PreparedStatement;
  #isFromCheckpoint: boolean;
  /** The cached result of `forgotten`, which is valid until the collector's `revision` changes. */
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
  noteStable(
    /** Every member has these transactions, and every older write that could bring one of their deleted rows back. */
    receivedByAll: Heads,
    usualCutoff: Hlc,
    /** Replaces `usualCutoff` when there are too many tombstones. */
    cutoffIfMany: Hlc,
    /** What this replica itself has received. It is saved with the purge, so that peers can be told later. */
    receivedHere = receivedByAll,
  ): void {
    const { origins, quarantine } = this.#context;
    // A quarantined change could not be applied yet, and a retry must not bring back a row that was deleted since.
    // Neither cutoff may therefore be later than the oldest such change.
    const safeCutoff = quarantine.capAtOldest(this.keepsOldTombstones ? PURGE_NOTHING : usualCutoff);
    const safeCutoffIfMany = quarantine.capAtOldest(cutoffIfMany);
    const localState = { heads: receivedHere, unheld: this.#rowsExemptFromPurge() };
    this.collector.begin(origins.byIndex(receivedByAll), safeCutoff, safeCutoffIfMany, localState);
  }

  /**
   * While this replica copies all rows of a peer, a row can arrive before its transaction counts as received. If that
   * row is deleted, its tombstone must stay, because nothing else shows that this replica ever had the row.
   */
  #rowsExemptFromPurge(): Set<string> {
    const rowsAheadOfTheirTransactions = this.#context.engine.log.unheld();
    return new Set(rowsAheadOfTheirTransactions.map(({ table, key }) => rowId(table, key)));
  }

  /** Whether the number of tombstones has passed half of its limit. */
  areMany(): boolean {
    return this.#context.guard.read(() => this.collector.isHalfFull);
  }

  /** Suspends purging until the next `noteStable`. */
  pause(): void {
    this.collector.pause();
  }

  // `forgotten`, `horizon` and `settled` describe past purges. Suppose that version 9 of the writer `a` deleted
  // a row at 10:00, and that this replica purged the tombstone when it had all of that writer's versions up to 40.

  /**
   * Each writer's latest version with a purged tombstone: `{a: 9}`. This includes the purges of peers whose rows this
   * replica has merged. The same map is returned until more is purged.
   *
   * Peers are told this before they are sent changes. A peer that has missed a purged deletion would keep the row for
   * ever, so it has to merge a full copy of this replica's rows (`merge/merges.ts`).
   */
  forgotten(): Heads {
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
   * The transactions that this replica had received when it purged: `{a: 40}`. If one of them wrote a row that
   * this replica now lacks, a peer can conclude that the row was deleted, rather than never received.
   */
  settled(): Heads {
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
