/**
 * An agent's database: the cluster's tables in one SQLite file, together with the bookkeeping for replication. This
 * class is the package's facade, and leaves the work to its components. All methods are synchronous and have committed
 * when they return, and callers pass in the time.
 *
 * Each transaction is identified by its _origin_ (the writer) and its _version_ (a sequence number). For example,
 * `commit` stores a client's UPDATE as version 7 of this origin, and returns it as a change. Peers pass that change to
 * `apply`, and then _hold_ version 7. A peer that missed the change asks for it later, and `extract` rebuilds it from
 * the current rows. A peer that is far behind copies all rows instead, with `snapshot` and `join`.
 */
import { existsSync } from "node:fs";
import {
  type ApplyOutcome,
  type Change,
  type ChangedRow,
  type ClusterId,
  type DbId,
  type EmptyVersions,
  type Heads,
  type HeldVersions,
  type Hlc,
  type Holdings,
  holds,
  type LookupBudget,
  originId,
  type OriginId,
  originNode,
  type Ownership,
  type Ranges,
  type SqlValue,
  type Statement,
  type Write,
  type WriteOutcome,
} from "@patina/base";
import type { Database } from "@patina/sqlite";
import { Apps } from "./rows/apps.ts";
import { UnknownRows } from "./rows/unknown-rows.ts";
import { Housekeeping } from "./housekeeping.ts";
import { repairKeys } from "./key-repair/repair-keys.ts";
import { KeyRepair } from "./key-repair/repair-record.ts";
import { loadContext } from "./load-context.ts";
import { CheckpointNotes } from "./tables/checkpoint-notes.ts";
import { Merges } from "./merge/merges.ts";
import { Deletions } from "./deletions.ts";
import type { DatabaseContext, Engine } from "./engine.ts";
import type { Extract } from "./log/extract.ts";
import { UnknownColumns } from "./rows/unknown-columns.ts";
import { adoptDbId, checkCluster, nameDatabase } from "./files/identity.ts";
import { OWN_TABLES } from "./files/image-facts.ts";
import { writeToForceSync, createEngineTables, readMeta } from "./tables/layout.ts";
import { defaultDatabaseLimits } from "./sqlite/limits.ts";
import { Members } from "./tables/members.ts";
import { MoveNotes } from "./tables/moves.ts";
import { WorkerOrders } from "./tables/orders.ts";
import { Registrars } from "./tables/registrars.ts";
import { reloadSystemCaches } from "./tables/system-caches.ts";
import { Workers } from "./tables/workers.ts";
import { Chains } from "./log/kept-links.ts";
import { ActiveSchema } from "./active-schema.ts";
import { SchemaMigrator } from "./migration/adoption.ts";
import { readObject, type StoredObject, tableNamed, tableUnknown } from "./write/object.ts";
import { cannotOpen, openBoth } from "./sqlite/open-database.ts";
import { Lineage } from "./log/lineage.ts";
import { type Owners, ownershipIn } from "./owners/ownership.ts";
import type { QuarantineCursor, QuarantinedChange } from "./log/quarantine.ts";
import { RecentChanges } from "./log/recent-changes.ts";
import { Repairs } from "./repair.ts";
import { parseSchema, type Schema } from "./tables/schema.ts";
import { SCHEMAS_TABLE } from "./tables/schema-history.ts";
import { Schemas } from "./migration/schemas.ts";
import type { SnapshotPiece } from "./log/snapshot.ts";
import type { DatabaseOptions } from "./database-options.ts";
import { totalChanges } from "./sqlite/transactions.ts";
import { WriteGuard } from "./sqlite/write-guard.ts";
import { DroppedRows } from "./workers/dropped-rows.ts";
import { WorkerRows } from "./workers/worker-rows.ts";
import { assertUsable } from "./tables/schema-rules.ts";

export class ReplicatedDatabase {
  readonly cluster: ClusterId;

  // Patina's own tables.
  readonly members: Members;
  readonly checkpoints: CheckpointNotes;
  readonly workers: Workers;
  /** Administrative state, such as drains and removals. */
  readonly orders: WorkerOrders;
  readonly registrars: Registrars;
  /** Machines that moved to or from another region. */
  readonly moves: MoveNotes;
  readonly schemas: Schemas;

  // Users' rows, by app and by worker.
  readonly apps: Apps;
  readonly workerRows: WorkerRows;
  /** The owners of rows, and recorded conflicts between them. */
  readonly owners: Owners;
  /** Deletes the rows of an automatically removed host, and brings them back if it returns. */
  readonly droppedRows: DroppedRows;

  // Keeping replicas equal.
  /** Catches up by reading all rows of a peer, instead of single changes. */
  readonly merges: Merges;
  /** Controls the purging of tombstones, and records what has been purged. */
  readonly deletions: Deletions;
  readonly repairs: Repairs;
  /** What remains to be done after this release has repaired an earlier one's damage to tables with equal keys. */
  readonly keyRepair: KeyRepair;
  /** The hash chains over each origin's transactions. They reveal clones that have used the same version numbers. */
  readonly chains: Chains;
  /** Records the address and directory at which this file last ran, and other signs that reveal a copied file. */
  readonly lineage: Lineage;

  /** The connection for users' SQL, with triggers that capture the changed rows. */
  readonly #sql: Database;
  /** The connection for whole objects and replicated changes, without triggers. The two are never used at once. */
  readonly #plain: Database;
  /** Wraps access to the file, and refuses writes after the disk has failed. */
  readonly #guard: WriteGuard;
  /** The replication state that all components share. */
  readonly #context: DatabaseContext;
  /** Switches the file to a new schema, rebuilds `#engine`, and caches the statements of internal queries. */
  readonly #activeSchema: ActiveSchema;
  readonly #housekeeping: Housekeeping;
  readonly #recentChanges: RecentChanges;
  readonly #newDbId: () => DbId;
  /** The value of `writeCount` up to which another thread has synced the file (see `noteFlushed`). */
  #writeCountAtSync: number | undefined;

  /**
   * Opens or creates the file. Throws `data-dir-foreign` for another cluster's file, `schema-invalid` for a new file
   * with an invalid schema, and `store-failed` if SQLite cannot open it.
   */
  constructor(options: DatabaseOptions) {
    const { schemaSql, limits = defaultDatabaseLimits } = options;
    const readSchemaFiles = (): Schema => parseSchema(typeof schemaSql === "string" ? schemaSql : schemaSql());
    // Validate the schema before creating the file. Otherwise, a bad schema would leave an empty file behind. The next
    // start would find that file, and would not restore from a backup.
    if (!existsSync(options.path)) assertUsable(readSchemaFiles());
    const [sql, plain] = openBoth(options.path, limits, options.walAutocheckpointPages ?? 1000);
    this.#sql = sql;
    this.#plain = plain;
    this.#guard = new WriteGuard(options.path, limits.walBytesMax);
    this.#recentChanges = new RecentChanges(limits.recentBytesMax);
    try {
      createEngineTables(sql);
      this.cluster = { name: options.cluster.name, generation: checkCluster(sql, options.cluster, options.path) };

      // Choose the schema, and migrate the file to it. Data that does not fit the schema is kept as "unknown".
      const unknownData = { columns: new UnknownColumns(sql), rows: new UnknownRows(sql) };
      repairKeys(sql, unknownData);
      const previousSchemaSql = readMeta(sql, "schema");
      const migrator = new SchemaMigrator(sql, unknownData);
      const schema = migrator.open(readSchemaFiles);

      // Load this database's identity and the system tables.
      const db = adoptDbId(sql, options.node, options.newDbId);
      this.#newDbId = options.newDbId;
      this.members = new Members(plain, { node: options.node, db });
      this.checkpoints = new CheckpointNotes(plain);
      this.workers = new Workers(plain);
      this.orders = new WorkerOrders(plain);
      this.registrars = new Registrars(plain);
      this.moves = new MoveNotes(plain);

      // Load the state that the remaining components share, such as the clock, the held versions and the digests.
      const context = loadContext(options, schema, {
        sql,
        plain,
        limits,
        unknownData,
        self: originId(options.node, db),
        guard: this.#guard,
        moves: this.moves,
        // This host takes over a row from another host with the same worker name by writing the row again. Such a write
        // needs a new timestamp even if it changes no value.
        needsStamp: (...row) => this.workerRows.isFromOtherHost(...row),
      });
      this.#context = context;
      this.owners = context.owners;

      // Create the components that work on the context.
      this.#activeSchema = new ActiveSchema(context, migrator);
      this.schemas = new Schemas({ db: plain, author: options.node, adoption: migrator, context });
      this.apps = new Apps(context, (text, params) => this.read(text, params));
      this.repairs = new Repairs(context, (rows) => this.#refreshSystemState(rows));
      this.keyRepair = new KeyRepair(context, this.checkpoints);
      this.deletions = new Deletions(context);
      this.workerRows = new WorkerRows(context, this.workers, this.orders);
      this.droppedRows = new DroppedRows(context, this.workerRows, this.workers);
      this.chains = new Chains(context);
      this.lineage = new Lineage(plain, this.#guard, options.place);
      this.merges = new Merges(context, this.deletions.collector, (rows) => this.#refreshSystemState(rows));
      this.#housekeeping = new Housekeeping(context, this.#activeSchema, this.deletions);
      // A new schema may accept changes that could not be applied earlier.
      if (previousSchemaSql !== schema.sql) this.#activeSchema.retryAllQuarantined();
    } catch (thrown) {
      this.close();
      throw cannotOpen(options.path, thrown);
    }
  }

  close(): void {
    this.#plain.close();
    this.#sql.close();
  }

  /** The readers and writers for the current schema. This is a getter, because each schema change replaces them. */
  get #engine(): Engine {
    return this.#context.engine;
  }

  // Local writes.

  /** The origin of local writes: this node with this database. */
  get origin(): OriginId {
    return this.#context.self;
  }

  /**
   * Commits local writes in one durable transaction, and returns an outcome for each write.
   *
   * Throws `store-busy` if nothing was committed and a retry may help. Throws `store-failed` if the file can no longer
   * be written, and so does every later call. Unless the disk was merely full, the failed writes may still have been
   * committed, and only reopening the file shows whether they were.
   */
  commit(writes: readonly Write[], wallMs: number): WriteOutcome[] {
    // If a write changes the schema, `withDropAndAddRecords` adds a row for each dropped name and each added column.
    const outcomes = this.#guard.write(() =>
      this.#engine.writer.commit(this.schemas.withDropAndAddRecords(writes), wallMs),
    );
    for (const outcome of outcomes) {
      if (!outcome.ok || outcome.change === undefined) continue;
      this.#recentChanges.add(outcome.change);
      this.#refreshSystemState(outcome.rows);
    }
    return outcomes;
  }

  /** Refreshes in-memory state after system tables have changed. Returns the rows that a new schema made visible. */
  #refreshSystemState(rows: readonly ChangedRow[]): readonly ChangedRow[] {
    reloadSystemCaches(this, rows);
    return rows.some(({ table }) => table === SCHEMAS_TABLE.name) ? this.#activeSchema.adoptLatest() : [];
  }

  /**
   * Whether a user's statements are safe to run on the main thread. They must be simple enough for `commit` to count
   * their rows and bytes, and to abort them at a limit. It counts only if the write has a deadline (`Write.isLate`).
   */
  canRunOnMainThread(statements: readonly Statement[]): boolean {
    return this.#engine.cheap.isCheap(statements);
  }

  /**
   * Switches to a new database id, and thus a new origin, so that a cloned or outdated file does not reuse version
   * numbers. The old origin's versions are kept like those of any other writer. Throws like `commit`.
   */
  renew(): void {
    const node = originNode(this.origin);
    const id = this.#newDbId();
    const rename = (db: Database): void => {
      nameDatabase(db, node, id);
      this.lineage.recordLocation(db); // A copy of the file can then be recognised by its different location.
    };
    // "FULL" is SQLite's `synchronous` mode in which a commit waits for the disk.
    this.#guard.write(() => this.#engine.transactions.run("FULL", rename));
    this.#context.self = originId(node, id);
    this.members.setOwnDbId(id);
    this.#activeSchema.rebuild();
  }

  // Local reads.

  /** Runs an internal query, and returns the rows as arrays. Never pass a user's SQL, which could block this thread. */
  read(sql: string, params: readonly SqlValue[] = []): SqlValue[][] {
    return this.#activeSchema.statement(sql).all(...params) as SqlValue[][];
  }

  /** Like `read`, but lazy. The caller must not use the database until it has stopped iterating. */
  rows(sql: string, params: readonly SqlValue[]): Iterable<SqlValue[]> {
    return this.#activeSchema.statement(sql).iterate(...params) as Iterable<SqlValue[]>;
  }

  columns(table: string): string[] {
    return [...this.#activeSchema.columns(table)];
  }

  /** Reads one row by its primary key, given by column name. Throws `table-unknown` and `bad-request`. */
  readObject(table: string, key: Readonly<Record<string, SqlValue>>): StoredObject | undefined {
    return readObject(tableNamed(table, this.#engine.rows), this.#context.origins, key);
  }

  /** The owner of a row and the epoch in which it became the owner; undefined if there is no such row. */
  ownership(table: string, key: readonly SqlValue[]): Ownership | undefined {
    return ownershipIn(this.#engine.rows.get(table), key);
  }

  // Receiving changes from peers.

  /**
   * Merges changes of other origins, and marks them as held in the same transaction. Throws like `commit`.
   *
   * A sender omits overwritten rows. If version 9 has overwritten all rows of version 7, then 7 arrives in `empties`,
   * and `dependencies` says that this database is incomplete until it also holds 9.
   */
  apply(
    changes: readonly Change[],
    empties: readonly EmptyVersions[] = [],
    dependencies: Heads = new Map(),
  ): ApplyOutcome {
    const { origins } = this.#context;
    const newChanges = changes.filter(({ origin, version }) => !holds(origins.holding(origin), version));
    const outcome = this.#guard.write(() => this.#engine.applier.apply(changes, empties, dependencies));
    this.#recentChanges.addApplied(newChanges, outcome);
    return this.#finishApply(outcome);
  }

  /** Like `apply`, but for a piece of a peer's snapshot of all rows. It marks no version as held. */
  join(changes: readonly Change[], dependencies: Heads): ApplyOutcome {
    const outcome = this.#guard.write(() => this.#engine.applier.applySnapshotPiece(changes, dependencies));
    return this.#finishApply(outcome);
  }

  /** Adds the effects of schema changes to an outcome: newly visible rows, and conflicts found in retried changes. */
  #finishApply(outcome: ApplyOutcome): ApplyOutcome {
    const newlyVisibleRows = this.#refreshSystemState(outcome.rows);
    const conflicts = [...outcome.conflicts, ...this.owners.unreported.splice(0)];
    return {
      ...outcome,
      rows: newlyVisibleRows.length === 0 ? outcome.rows : [...outcome.rows, ...newlyVisibleRows],
      conflicts,
    };
  }

  /** Whether the database holds every version that its rows depend on. If not, it may lack rows that nobody deleted. */
  get isComplete(): boolean {
    return this.#context.origins.isComplete;
  }

  // Sending changes to peers.

  /** The versions that this database holds of each origin. This is a live view, whereas `holdings` returns a copy. */
  get held(): HeldVersions {
    return this.#context.origins.held;
  }

  holdings(): Holdings {
    return this.#context.origins.holdings();
  }

  /** The latest timestamp that this database has issued or seen. */
  highWater(): Hlc {
    return this.#context.clock.high;
  }

  /**
   * Rebuilds held versions from the current rows, oldest first, for a peer that missed them. It stops at about
   * `bytesMax` bytes, or when the budget of row `lookups` is used up. Throws `store-failed` if the rows cannot be read.
   */
  extract(origin: OriginId, wanted: Ranges, bytesMax: number, lookups?: LookupBudget): Extract {
    const recent = (version: number): Change | undefined => this.#recentChanges.get(origin, version);
    const { extractor, transactions } = this.#engine;
    return this.#guard.read(() =>
      transactions.read(() => extractor.extract(origin, wanted, bytesMax, recent, lookups)),
    );
  }

  /** Reads the next piece of a snapshot of all rows, of about `bytesMax` bytes. Throws `store-failed`. */
  snapshot(after: Uint8Array | undefined, bytesMax: number): SnapshotPiece {
    return this.#guard.read(() => this.#engine.snapshot.piece(after, bytesMax));
  }

  /**
   * Returns each origin's latest version that this database holds or depends on. Any of these versions may have
   * overwritten rows that `extract` therefore omits, so the receiving peer is incomplete until it holds them too.
   */
  dependencies(): Heads {
    return this.#context.origins.dependencies();
  }

  // The quarantine, where a received change waits if it cannot be applied.

  /** An origin's versions that are held but could not be applied. */
  quarantinedIn(origin: OriginId): Ranges {
    return this.#context.quarantine.versions(origin);
  }

  quarantinedCount(): number {
    return this.#context.quarantine.count;
  }

  quarantined(after: QuarantineCursor | undefined, limit: number): QuarantinedChange[] {
    return this.#context.quarantine.list(after, limit);
  }

  /** Retries a few quarantined changes in one transaction. `next` is undefined at the end. Throws like `apply`. */
  retryQuarantined(after: QuarantineCursor | undefined): { outcome: ApplyOutcome; next: QuarantineCursor | undefined } {
    const { outcome, next } = this.#activeSchema.retrySomeQuarantined(after);
    return { outcome: this.#finishApply(outcome), next };
  }

  /**
   * Deletes a quarantined change for good, or returns false if the change is not in quarantine. The version still
   * counts as held, so this member's rows and digest will differ from those of members that applied the change. Throws
   * like `apply`.
   */
  discardQuarantined(change: QuarantineCursor): boolean {
    const { quarantine } = this.#context;
    return this.#guard.write(() => this.#engine.transactions.run("FULL", () => quarantine.discard(change)));
  }

  // Digests, which are sums of row hashes. Replicas compare them to check that they agree.

  /** Returns the data's digest as 64 hex digits. It omits members and checkpoints, which a restore changes. */
  digest(): string {
    return this.#context.digest.total(OWN_TABLES).toString("hex");
  }

  /**
   * Returns the digest of all tables, which must be equal on members that hold the same versions. Returns undefined
   * while it may legitimately differ: a dependency is missing, a change is in quarantine, or dropped data is being
   * erased.
   */
  comparableDigest(): string | undefined {
    const hasAppliedEverything = this.isComplete && this.quarantinedCount() === 0;
    if (!hasAppliedEverything || !this.#engine.eraser.isDone) return undefined;
    return this.#context.digest.total().toString("hex");
  }

  tableDigests(): Record<string, string> {
    return Object.fromEntries(this.#context.digest.tables());
  }

  /** The digest of each bucket that has rows, by its number. Throws `table-unknown`. */
  bucketDigests(table: string): Record<number, string> {
    const { digest } = this.#context;
    // A table that the schema lacks can still have replicated rows, and then appears in the digest.
    const isKnownTable = this.#engine.rows.has(table) || digest.tables().some(([name]) => name === table);
    if (!isKnownTable) throw tableUnknown(table, this.#engine.rows);
    return digest.bucketsWithRows(table);
  }

  // Syncing to disk.

  get isDurable(): boolean {
    return this.#context.sync.isDurable;
  }

  /** A counter that increases with every write to the file. */
  get writeCount(): number {
    return totalChanges(this.#plain) + totalChanges(this.#sql);
  }

  /**
   * Records that another thread has synced the write-ahead log. Pass the value that `writeCount` had when that sync
   * began. If nothing has been written since, `makeDurable` can skip its own sync.
   */
  noteFlushed(writeCount: number): void {
    this.#writeCountAtSync = writeCount;
  }

  /**
   * Syncs replicated changes to disk. Call it before telling peers which versions are held. A power failure can lose an
   * unsynced change, but then also loses the record of holding it, so the change is fetched again. Throws like
   * `commit`.
   */
  makeDurable(): void {
    const { sync, plain } = this.#context;
    if (sync.isDurable) return;
    this.#guard.write(() => {
      // Unless another thread has already synced every write, force a sync by committing a dummy write.
      if (this.#writeCountAtSync === this.writeCount) sync.isDurable = true;
      else this.#engine.transactions.run("FULL", () => writeToForceSync(plain));
    });
  }

  // Housekeeping and disk failures.

  /**
   * Does one batch of housekeeping that is short enough for the main thread, and returns false if there was nothing to
   * do. Call it regularly, or the log, the tombstones and the quarantine keep growing. Throws like `commit`.
   */
  maintain(keysMax: number): boolean {
    return this.#housekeeping.runBatch(keysMax);
  }

  /** Tells whether and how the disk has failed. */
  get disk(): Pick<WriteGuard, "trouble" | "failure" | "isCausedByDiskFailure" | "refuseWritesUntilReopen"> {
    return this.#guard;
  }

  get refusesWrites(): boolean {
    return this.#guard.failure !== undefined;
  }

  /**
   * Accepts writes again after a full disk. The engine is rebuilt, because its maintenance tasks may remember progress
   * that was rolled back.
   */
  resume(): void {
    if (this.#guard.resume()) this.#activeSchema.rebuild();
  }

  /**
   * Copies the write-ahead log into the database, and truncates the log. This is needed after a failed sync, when some
   * pages of the log may exist only in the kernel's cache. A power failure would lose those pages, and with them all
   * later commits in the log. Throws like `commit`.
   */
  truncateWal(): void {
    this.#guard.write(() => this.#plain.pragma("wal_checkpoint(TRUNCATE)"));
  }
}
