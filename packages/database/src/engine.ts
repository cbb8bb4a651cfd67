/**
 * Builds the engine: the components of a database that hold prepared statements or triggers, and so depend on the
 * schema. After each schema change, `ReplicatedDatabase` builds a new `Engine` from the same `EngineParts`.
 */
import type { HlcClock, OriginId } from "@patina/base";
import type { Database } from "@patina/sqlite";
import { Capture } from "./write/capture.ts";
import { CapturedWrites } from "./write/captured-writes.ts";
import { ChangeLog } from "./log/change-log.ts";
import type { GenerationFence } from "./log/generation-fence.ts";
import type { Digest } from "./log/digest.ts";
import { DroppedNames } from "./rows/dropped-names.ts";
import type { NeedsStamp } from "./rows/pending-row.ts";
import { Eraser } from "./migration/eraser.ts";
import { Extractor } from "./log/extract.ts";
import { tablesOf } from "./tables/hidden.ts";
import { HandoffWrites } from "./write/handoff-writes.ts";
import type { Table } from "./tables/layout.ts";
import type { MoveNotes } from "./tables/moves.ts";
import type { DatabaseLimits } from "./sqlite/limits.ts";
import { LocalWriter } from "./write/local-writer.ts";
import { LogReader } from "./log/log-reader.ts";
import { ObjectWrites } from "./write/object-writes.ts";
import type { Origins } from "./log/origins.ts";
import type { Owners } from "./owners/ownership.ts";
import type { Quarantine } from "./log/quarantine.ts";
import { QuarantineSweep } from "./apply/quarantine-sweep.ts";
import type { RowWatch } from "./apply/change-applier.ts";
import { RemoteApplier } from "./apply/remote-applier.ts";
import { SupersededRows } from "./log/superseded-rows.ts";
import { createTableAccessors, type TableRows, type UnknownData } from "./rows/rows.ts";
import type { Schema } from "./tables/schema.ts";
import type { Drops } from "./tables/schema-history.ts";
import { byName } from "./tables/schema-plan.ts";
import { CheapWrites } from "./sql/cheap-writes.ts";
import { WriteCounter } from "./write/write-counter.ts";
import { SnapshotReader } from "./log/snapshot.ts";
import { StatementCache } from "./write/statement-cache.ts";
import { type SyncState, Transactions } from "./sqlite/transactions.ts";
import { dropTemporaryObjects } from "./sqlite/temporary-objects.ts";
import type { WriteGuard } from "./sqlite/write-guard.ts";

/** The parts of a database that survive a schema change. */
export interface EngineParts {
  /** The connection that runs users' SQL. It has triggers that capture the changed rows. */
  readonly sql: Database;
  /** The connection for all other work, without triggers. Further ones would invalidate each other's page caches. */
  readonly plain: Database;
  /** Replicated rows and values for which this member's schema has no table or column. */
  readonly unknownData: UnknownData;
  /** The version vector: which transactions of each writer (origin) this database has applied. */
  readonly origins: Origins;
  /** Rejects the writes that the last restore reverted. */
  readonly fence: GenerationFence;
  /** Replicated changes that could not be applied. */
  readonly quarantine: Quarantine;
  /** The sums of the row hashes, which replicas compare. */
  readonly digest: Digest;
  readonly clock: HlcClock;
  /** Whether everything committed so far would survive a power loss. */
  readonly sync: SyncState;
  /** The writer id of local writes. It changes if the database turns out to be an old copy. */
  self: OriginId;
  /** Tracks which host owns each row, and the conflicts between hosts that claim the same row. */
  readonly owners: Owners;
  /** The machines that have moved between regions. Their old hosts must not recreate their rows. */
  readonly moves: MoveNotes;
  readonly limits: DatabaseLimits;
  /** Called before each row from a peer is merged, so that a watchdog can name the row if the merge hangs. */
  readonly onRow: RowWatch;
  /** Whether a row needs a new timestamp even if a write changes none of its values. */
  readonly needsStamp: NeedsStamp;
}

/** The state that a database's components share. Do not cache `engine`, because a schema change replaces it. */
export interface DatabaseContext extends EngineParts {
  readonly guard: WriteGuard;
  engine: Engine;
}

export class Engine {
  readonly schema: Schema;
  /** Commits this agent's own writes. */
  readonly writer: LocalWriter;
  /** Applies the changes that peers send. */
  readonly applier: RemoteApplier;
  /** Reads single transactions, for a peer that lacks them. */
  readonly extractor: Extractor;
  /** Reads all rows for a peer. */
  readonly snapshot: SnapshotReader;
  readonly log: ChangeLog;
  /** Erases the data of dropped tables and columns. */
  readonly eraser: Eraser;
  /** Discards quarantined changes that later writes have superseded. */
  readonly quarantineSweep: QuarantineSweep;
  /** Transactions of the `plain` connection. */
  readonly transactions: Transactions;
  /** Reads and writes each table's rows on the `plain` connection, by table name. Hidden tables are included. */
  readonly rows: ReadonlyMap<string, TableRows>;
  /** Decides whether a user's SQL is cheap enough to run on the main thread. */
  readonly cheap = new CheapWrites((name) => this.findTable(name));
  readonly #tables: ReadonlyMap<string, Table>;

  constructor(schema: Schema, drops: Drops, parts: EngineParts) {
    const { sql: userDb, plain: plainDb, unknownData, origins, quarantine, digest, clock, owners, limits } = parts;
    const { fence, needsStamp, onRow } = parts;
    this.schema = schema;
    // Remove the previous engine's triggers and temporary tables.
    dropTemporaryObjects(userDb);
    dropTemporaryObjects(plainDb);

    // `allTables` includes system tables, and hidden tables, which have left the schema but still have their data.
    const allTables = tablesOf(plainDb, schema);
    const tablesByName = byName(allTables);
    const userTables = schema.tables.flatMap(({ name }) => tablesByName.get(name) ?? []);
    this.#tables = byName(userTables);

    // A prepared statement belongs to one connection, so each connection gets its own set.
    const userAccess = prepareRowsAndTransactions(userDb, allTables, parts);
    const plainAccess = prepareRowsAndTransactions(plainDb, allTables, parts);
    this.rows = plainAccess.rows;
    this.transactions = plainAccess.transactions;
    const statementCache = new StatementCache(userDb, (name) => this.findTable(name), limits);
    const logReader = new LogReader(plainDb, this.rows, unknownData.rows, owners.marks);
    this.log = new ChangeLog(plainDb, logReader, origins);
    const dropped = new DroppedNames(drops);
    // What every write needs, whether it is local or replicated.
    const writeParts = { log: this.log, origins, digest, clock, owners, dropped, limits };

    // A local write consists of whole rows (`objects`), changes of owner (`handoffs`), or users' SQL (`statements`).
    const triggers = new Capture(userDb, userTables, limits.touchesMax);
    this.writer = new LocalWriter({
      ...writeParts,
      captured: userAccess,
      plain: plainAccess,
      objects: new ObjectWrites(clock, origins, needsStamp),
      handoffs: new HandoffWrites(owners),
      statements: new CapturedWrites(triggers, statementCache, origins, userAccess.rows, needsStamp),
      counter: new WriteCounter(userDb, this.cheap),
      moves: parts.moves,
      self: parts.self,
    });

    // Housekeeping.
    const storage = { db: plainDb, rows: this.rows, origins };
    const unknownRows = unknownData.rows;
    this.eraser = new Eraser({ ...storage, unknownData, digest }, drops);
    const supersededRows = new SupersededRows({ ...storage, unknownRows, dropped, rowsMax: limits.transactionRowsMax });
    this.quarantineSweep = new QuarantineSweep({ db: plainDb, supersededRows, origins, quarantine });

    // Replication.
    this.applier = new RemoteApplier({
      ...writeParts,
      ...plainAccess,
      fence,
      onRow,
      db: plainDb,
      unknownRows,
      quarantine,
    });
    this.extractor = new Extractor(logReader, origins, quarantine, fence, supersededRows);
    this.snapshot = new SnapshotReader({ ...storage, unknownData, marks: owners.marks, fence, schemaSql: schema.sql });
  }

  /** The schema's tables by name. */
  get tables(): ReadonlyMap<string, Table> {
    return this.#tables;
  }

  /** Finds a table by name, ignoring case as SQL does. */
  findTable(name: string): Table | undefined {
    const exact = this.#tables.get(name);
    if (exact !== undefined) return exact;
    const lower = name.toLowerCase();
    return [...this.#tables.values()].find((table) => table.name.toLowerCase() === lower);
  }
}

/** Prepares one connection's statements for running transactions, and for reading and writing each table's rows. */
function prepareRowsAndTransactions(db: Database, tables: Table[], parts: EngineParts) {
  const { origins, digest, quarantine, sync, unknownData } = parts;
  // These objects cache tables in memory. A transaction saves the caches on commit, and reloads them on rollback.
  const caches = [origins, digest, quarantine];
  return { transactions: new Transactions(db, caches, sync), rows: createTableAccessors(db, tables, unknownData) };
}
