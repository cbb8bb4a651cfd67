/**
 * An agent's database: the cluster's tables in one SQLite file, together with the bookkeeping for replication. Each
 * transaction is identified by its origin (the writer) and its version (a sequence number), and the database "holds"
 * the versions that it has applied. All methods are synchronous and have committed when they return, and callers pass
 * in the time.
 *
 * For example, `commit` stores a client's UPDATE as version 7 of this origin and returns it as a change, which peers
 * pass to `apply`. For a peer that missed it, `extract` rebuilds version 7 from the current rows. A change that cannot
 * be applied is set aside in the "quarantine". Replicas check that they agree by a "digest", the sum of all row hashes.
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
  HlcClock,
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
import { Apps } from "./rows/apps.js";
import { UnknownRows } from "./rows/unknown-rows.js";
import { GenerationFence } from "./log/generation-fence.js";
import { CheckpointNotes } from "./tables/checkpoint-notes.js";
import { Merges } from "./merge/merges.js";
import { Deletions } from "./deletions.js";
import { Digest } from "./log/digest.js";
import { type DatabaseContext, Engine } from "./engine.js";
import type { Extract } from "./log/extract.js";
import { UnknownColumns } from "./rows/unknown-columns.js";
import { adoptDbId, checkCluster, nameDatabase } from "./files/identity.js";
import { OWN_TABLES } from "./files/image-facts.js";
import { countSync, createEngineTables, readMeta } from "./tables/layout.js";
import { defaultDatabaseLimits } from "./sqlite/limits.js";
import { Members, MEMBERS_TABLE } from "./tables/members.js";
import { MoveNotes, MOVES_TABLE } from "./tables/moves.js";
import { ORDERS, WorkerOrders } from "./tables/orders.js";
import { Registrars } from "./tables/registrars.js";
import { Workers, WORKERS_TABLE_NAME } from "./tables/workers.js";
import { Chains } from "./log/kept-links.js";
import { ActiveSchema } from "./active-schema.js";
import { Adoption } from "./migration/adoption.js";
import { readObject, type StoredObject, tableNamed, tableUnknown } from "./write/object.js";
import { cannotOpen, openBoth } from "./sqlite/open-database.js";
import { Lineage } from "./log/lineage.js";
import { Origins } from "./log/origins.js";
import { Owners, ownershipIn } from "./owners/ownership.js";
import { Quarantine, type QuarantineCursor, type QuarantinedChange } from "./log/quarantine.js";
import { RecentChanges } from "./log/recent-changes.js";
import { Repairs } from "./repair.js";
import { parseSchema, type Schema } from "./tables/schema.js";
import { readDrops, SCHEMAS_TABLE } from "./tables/schema-history.js";
import { Schemas } from "./migration/schemas.js";
import type { SnapshotPiece } from "./log/snapshot.js";
import type { DatabaseOptions } from "./database-options.js";
import { totalChanges } from "./sqlite/transactions.js";
import { WriteGuard } from "./sqlite/write-guard.js";
import { DroppedRows } from "./workers/dropped-rows.js";
import { WorkerRows } from "./workers/worker-rows.js";
import { assertUsable } from "./tables/schema-rules.js";

export class ReplicatedDatabase {
  readonly cluster: ClusterId;
  /** The connection for users' SQL, with triggers that capture the changed rows. */
  readonly #sql: Database;
  /** The connection for whole objects and replicated changes, without triggers. The two are never used at once. */
  readonly #plain: Database;
  readonly #context: DatabaseContext;
  readonly #newDbId: () => DbId;
  /** Wraps access to the file, and refuses writes after the disk has failed. */
  readonly #guard: WriteGuard;
  readonly #recentChanges: RecentChanges;
  readonly members: Members;
  /** The owners of rows, and recorded conflicts between them. */
  readonly owners: Owners;
  readonly schemas: Schemas;
  /** Catches up by reading all rows of a peer, instead of single changes. */
  readonly merges: Merges;
  /** Controls the purging of tombstones, and records what has been purged. */
  readonly deletions: Deletions;
  readonly repairs: Repairs;
  readonly apps: Apps;
  /** The hash chains over each origin's transactions. Together with `lineage`, they detect clones of this database. */
  readonly chains: Chains;
  readonly lineage: Lineage;
  readonly checkpoints: CheckpointNotes;
  readonly workers: Workers;
  /** Administrative state, such as drains and removals. */
  readonly orders: WorkerOrders;
  readonly workerRows: WorkerRows;
  /** Deletes the rows of an automatically removed host, and brings them back if it returns. */
  readonly droppedRows: DroppedRows;
  readonly registrars: Registrars;
  /** Machines that moved to or from another region. */
  readonly moves: MoveNotes;
  readonly #activeSchema: ActiveSchema;
  /** Counts the calls of `maintain`, so that its tasks can take turns. */
  #maintenanceCalls = 0;
  /** The value of `writeMark` up to which another thread has synced the file (see `noteFlushed`). */
  #writeCountAtSync: number | undefined;

  /**
   * Opens or creates the file. Throws `data-dir-foreign` for another cluster's file, `schema-invalid` for a new file
   * with an invalid schema, and `store-failed` if SQLite cannot open it.
   */
  constructor(options: DatabaseOptions) {
    const { schemaSql, limits = defaultDatabaseLimits } = options;
    const readSchemaFiles = (): Schema => parseSchema(typeof schemaSql === "string" ? schemaSql : schemaSql());
    // Validate the schema before creating the file. A leftover empty file would keep the next start from restoring.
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
      const previousSchemaSql = readMeta(sql, "schema");
      const adoption = new Adoption(sql, unknownData);
      const schema = adoption.open(readSchemaFiles);

      // Load this database's identity and the system tables.
      const db = adoptDbId(sql, options.node, options.newDbId);
      this.#newDbId = options.newDbId;
      const self = originId(options.node, db);
      this.members = new Members(plain, { node: options.node, db });
      this.checkpoints = new CheckpointNotes(plain);
      this.workers = new Workers(plain);
      this.orders = new WorkerOrders(plain);
      this.registrars = new Registrars(plain);
      this.moves = new MoveNotes(plain);

      // Load the replication state. The fence rejects the writes that a restore has reverted.
      const sync = { isDurable: false }; // Whether every commit so far has been synced to disk.
      const origins = new Origins(sql);
      const fence = new GenerationFence(sql, origins);
      // New timestamps must exceed all stored ones, and also the floor that the last restore has set.
      const clock = new HlcClock(origins.highWater());
      clock.observe(fence.floor);
      const quarantine = new Quarantine(plain, origins);
      const digest = new Digest(sql);
      const { worker = options.node, onRow = () => undefined } = options;
      this.owners = new Owners(plain, { node: options.node, worker }, origins, limits.conflictsKeptMax);
      // A row from another host with this worker's name gets a new timestamp even if a write changes no value.
      const needsStamp: DatabaseContext["needsStamp"] = (...row) => this.workerRows.isFromOtherHost(...row);

      // Bundle that state as the context, together with the engine, which reads and writes the schema's tables.
      const replication = { self, clock, sync, origins, fence, quarantine, digest };
      const rowHandling = { unknownData, owners: this.owners, moves: this.moves, needsStamp, onRow };
      const engineInputs = { sql, plain, limits, ...replication, ...rowHandling };
      const context = { ...engineInputs, guard: this.#guard, engine: new Engine(schema, readDrops(sql), engineInputs) };
      this.#context = context;

      // Create the components that work on that shared state.
      this.#activeSchema = new ActiveSchema(context, adoption);
      this.schemas = new Schemas({ db: plain, author: options.node, adoption, context });
      this.apps = new Apps(context, (text, params) => this.read(text, params));
      this.repairs = new Repairs(context, (rows) => this.#refreshSystemState(rows));
      this.deletions = new Deletions(context);
      this.workerRows = new WorkerRows(context, this.workers, this.orders);
      this.droppedRows = new DroppedRows(context, this.workerRows, this.workers);
      this.chains = new Chains(context);
      this.lineage = new Lineage(plain, this.#guard, options.place);
      this.merges = new Merges(context, this.deletions.collector, (rows) => this.#refreshSystemState(rows));
      // A new schema may accept changes that are in quarantine.
      if (previousSchemaSql !== schema.sql) this.#activeSchema.retryAll();
    } catch (thrown) {
      this.close();
      throw cannotOpen(options.path, thrown);
    }
  }

  /** The readers and writers that depend on the schema. `#activeSchema.rebuild()` replaces them. */
  get #engine(): Engine {
    return this.#context.engine;
  }

  /** The origin of local writes: this node with this database. */
  get origin(): OriginId {
    return this.#context.self;
  }

  /** Tells whether and how the disk has failed. */
  get disk(): Pick<WriteGuard, "trouble" | "failure" | "isOfDisk" | "giveUp"> {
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
   * Writes the write-ahead log back to the database, and truncates it. After a failed sync, pages of the log may exist
   * only in the kernel's cache, and a power failure would then lose all later commits too. Throws like `commit`.
   */
  emptyLog(): void {
    this.#guard.write(() => this.#plain.pragma("wal_checkpoint(TRUNCATE)"));
  }

  /**
   * Switches to a new database id, and thus a new origin. The old origin's versions are kept like those of any other
   * writer. Throws like `commit`.
   */
  renew(): void {
    const node = originNode(this.origin);
    const id = this.#newDbId();
    const rename = (db: Database): void => {
      nameDatabase(db, node, id);
      this.lineage.notePlace(db);
    };
    this.#guard.write(() => this.#engine.transactions.run("FULL", rename));
    this.#context.self = originId(node, id);
    this.members.rename(id);
    this.#activeSchema.rebuild();
  }

  /**
   * Commits local writes in one durable transaction, and returns an outcome for each.
   *
   * Throws `store-busy` if nothing was committed and a retry may help. Throws `store-failed` if the file can no longer
   * be written, and every later call then throws the same error. In that case, unless the disk was merely full, only
   * reopening the file shows whether the writes were committed.
   */
  commit(writes: readonly Write[], wallMs: number): WriteOutcome[] {
    const outcomes = this.#guard.write(() => this.#engine.writer.commit(this.schemas.withRecords(writes), wallMs));
    for (const outcome of outcomes) {
      if (!outcome.ok || outcome.change === undefined) continue;
      this.#recentChanges.add(outcome.change);
      this.#refreshSystemState(outcome.rows);
    }
    return outcomes;
  }

  /**
   * Whether these statements are simple enough for `commit` to limit their cost while they run. `commit` does so only
   * for a write that has a deadline (`Write.isLate`). It runs any other write to the end, however costly.
   */
  isCountable(statements: readonly Statement[]): boolean {
    return this.#engine.cheap.includes(statements);
  }

  /**
   * Merges changes of other origins, and marks them as held in the same transaction. `empties` are versions whose rows
   * have all been overwritten. The sender omits overwritten rows, so this database is incomplete until it also holds
   * the versions that overwrote them, which `dependencies` cover. Throws like `commit`.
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

  /** Merges a piece of a peer's snapshot and marks nothing as held. Throws like `commit`. */
  join(changes: readonly Change[], dependencies: Heads): ApplyOutcome {
    const outcome = this.#guard.write(() => this.#engine.applier.join(changes, dependencies));
    return this.#finishApply(outcome);
  }

  /** Reads the next piece of a snapshot of all rows, of about `bytesMax` bytes. Throws `store-failed`. */
  snapshot(after: Uint8Array | undefined, bytesMax: number): SnapshotPiece {
    return this.#guard.read(() => this.#engine.snapshot.piece(after, bytesMax));
  }

  /**
   * Syncs replicated changes to disk. Until then, a power failure can lose them together with the record of holding
   * them, so that they are fetched again. Call it before telling peers what is held. Throws like `commit`.
   */
  makeDurable(): void {
    const { sync, plain } = this.#context;
    if (sync.isDurable) return;
    this.#guard.write(() => {
      // Unless another thread has already synced every write, force a sync by committing a dummy write.
      if (this.#writeCountAtSync === this.writeMark) sync.isDurable = true;
      else this.#engine.transactions.run("FULL", () => countSync(plain));
    });
  }

  /** A counter that increases with every write to the file. */
  get writeMark(): number {
    return totalChanges(this.#plain) + totalChanges(this.#sql);
  }

  /**
   * Records that another thread has synced the write-ahead log. `writeCount` is the value of `writeMark` when that sync
   * began. If nothing has been written since, `makeDurable` can skip its own sync.
   */
  noteFlushed(writeCount: number): void {
    this.#writeCountAtSync = writeCount;
  }

  get isDurable(): boolean {
    return this.#context.sync.isDurable;
  }

  get held(): HeldVersions {
    return this.#context.origins.held;
  }

  holdings(): Holdings {
    return this.#context.origins.holdings();
  }

  /**
   * Rebuilds those of the `wanted` versions that the database holds, oldest first. It stops at about `bytesMax` bytes,
   * or when the budget of row `lookups` is used up. Throws `store-failed` if the rows cannot be read.
   */
  extract(origin: OriginId, wanted: Ranges, bytesMax: number, lookups?: LookupBudget): Extract {
    const recent = (version: number): Change | undefined => this.#recentChanges.get(origin, version);
    const { extractor, transactions } = this.#engine;
    return this.#guard.read(() =>
      transactions.read(() => extractor.extract(origin, wanted, bytesMax, recent, lookups)),
    );
  }

  /**
   * The digest of the cluster's data, 64 hex digits. It leaves out members and checkpoints, since a restore changes
   * them.
   */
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

  /** Whether the database holds every version that its rows depend on. If not, it may lack rows that nobody deleted. */
  get isComplete(): boolean {
    return this.#context.origins.isComplete;
  }

  /**
   * Returns each origin's latest version that the database holds or depends on. A peer that receives changes rebuilt
   * from these rows inherits these dependencies.
   */
  dependencies(): Heads {
    return this.#context.origins.dependencies();
  }

  tableDigests(): Record<string, string> {
    return Object.fromEntries(this.#context.digest.tables());
  }

  /** The latest timestamp that this database has issued or seen. */
  highWater(): Hlc {
    return this.#context.clock.high;
  }

  columns(table: string): string[] {
    return [...this.#activeSchema.columns(table)];
  }

  /** Runs an internal query, and returns the rows as arrays. Never pass a user's SQL, which could block this thread. */
  read(sql: string, params: readonly SqlValue[] = []): SqlValue[][] {
    return this.#activeSchema.statement(sql).all(...params) as SqlValue[][];
  }

  /** Like `read`, but lazy. The caller must not use the database until it has stopped iterating. */
  rows(sql: string, params: readonly SqlValue[]): Iterable<SqlValue[]> {
    return this.#activeSchema.statement(sql).iterate(...params) as Iterable<SqlValue[]>;
  }

  /**
   * Does one batch of housekeeping that is short enough for the main thread, and returns false if there was nothing to
   * do. Call it regularly, or the log, the tombstones and the quarantine keep growing. Throws like `commit`.
   */
  maintain(keysMax: number): boolean {
    this.#activeSchema.adoptIfPostponed();
    const { eraser, quarantineSweep, log, transactions } = this.#engine;
    // Erasing the data of dropped tables and columns has priority. Otherwise the tombstone collector takes turns with
    // the log's cleanup, because the collector keeps revisiting tombstones that must stay.
    const candidates = eraser.isDue ? [eraser] : [this.deletions.collector, log].filter(({ isDue }) => isDue);
    const taskInTurn = candidates[this.#maintenanceCalls++ % candidates.length];
    // The quarantine is always due under a flood of writes, so it runs beside the others, not in turn.
    const isQuarantineDue = quarantineSweep.isDue;
    if (taskInTurn === undefined && !isQuarantineDue) return false;
    const runBatch = (): void => {
      taskInTurn?.sweep(keysMax);
      if (isQuarantineDue) quarantineSweep.sweep(keysMax);
    };
    this.#guard.write(() => transactions.run("NORMAL", runBatch));
    if (eraser.hasErasedTable) this.#activeSchema.rebuild();
    return true;
  }

  /** Refreshes in-memory state after system tables have changed. Returns the rows that a new schema made visible. */
  #refreshSystemState(rows: readonly ChangedRow[]): readonly ChangedRow[] {
    for (const { table, key } of rows) {
      if (table === MEMBERS_TABLE.name) this.members.reload(String(key[0]));
      else if (table === WORKERS_TABLE_NAME) this.workers.reload(String(key[0]));
      else if (table === ORDERS.table) this.orders.reload(String(key[0]));
    }
    const moved = rows.filter(({ table }) => table === MOVES_TABLE.name);
    if (moved.length > 0) this.moves.reload(moved.map(({ key }) => key));
    return rows.some(({ table }) => table === SCHEMAS_TABLE.name) ? this.#activeSchema.adoptLatest() : [];
  }

  /** The object of `table` with this key, given by column name. Throws `table-unknown` and `bad-request`. */
  readObject(table: string, key: Readonly<Record<string, SqlValue>>): StoredObject | undefined {
    return readObject(tableNamed(table, this.#engine.rows), this.#context.origins, key);
  }

  /** The digest of each bucket that has rows, by its number. Throws `table-unknown`. */
  bucketDigests(table: string): Record<number, string> {
    const { digest } = this.#context;
    // A table that the schema lacks can still have replicated rows, and then appears in the digest.
    const isKnownTable = this.#engine.rows.has(table) || digest.tables().some(([name]) => name === table);
    if (!isKnownTable) throw tableUnknown(table, this.#engine.rows);
    return digest.bucketsWithRows(table);
  }

  /** The owner of a row and the epoch in which it became the owner; undefined if there is no such row. */
  ownership(table: string, key: readonly SqlValue[]): Ownership | undefined {
    return ownershipIn(this.#engine.rows.get(table), key);
  }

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
    const { outcome, next } = this.#activeSchema.retrySome(after);
    return { outcome: this.#finishApply(outcome), next };
  }

  /**
   * Deletes a quarantined change for good: this member then holds an empty version. Its rows differ from those of
   * members that applied the change, and a comparison of digests shows it. False if the change is not in quarantine.
   * Throws like `apply`.
   */
  discardQuarantined(change: QuarantineCursor): boolean {
    const { quarantine } = this.#context;
    return this.#guard.write(() => this.#engine.transactions.run("FULL", () => quarantine.discard(change)));
  }

  /** Completes an outcome with the rows that a new schema made visible, and with unreported conflicts. */
  #finishApply(outcome: ApplyOutcome): ApplyOutcome {
    const newlyVisibleRows = this.#refreshSystemState(outcome.rows);
    const conflicts = [...outcome.conflicts, ...this.owners.unreported.splice(0)];
    return {
      ...outcome,
      rows: newlyVisibleRows.length === 0 ? outcome.rows : [...outcome.rows, ...newlyVisibleRows],
      conflicts,
    };
  }

  close(): void {
    this.#plain.close();
    this.#sql.close();
  }
}
