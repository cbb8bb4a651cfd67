/**
 * Inspects and edits a restored database file (an image) before any agent opens it. The restore procedures use these
 * functions to merge two images, to correct timestamps from the future, and to carry current state such as tokens and
 * drains over into the restored data.
 *
 * Most edits are ordinary writes, so they can be uploaded as an incremental checkpoint. Merges and corrected timestamps
 * cannot.
 */
import {
  type PurgeRecord,
  heldVersions,
  type Hlc,
  hlcFromMs,
  hlcToMs,
  holdsUpTo,
  NO_HOLDING,
  Ranges,
  type RowWrite,
  type SqlValue,
} from "@patina/base";
import type { OrderKind } from "@patina/endpoints";
import { Database } from "@patina/sqlite";
import { PLACEHOLDER_DB_ID, PLACEHOLDER_NODE_ID } from "./adopt-image.js";
import { type ImageFacts, readFacts } from "./files/image.js";
import { beatenDeletions, lowerStamps } from "./files/lower-stamps.js";
import { refusalOfTrial } from "./migration/trial.js";
import { decodeKey } from "./rows/row-codec.js";
import { ReplicatedDatabase } from "./replicated-database.js";
import { defaultDatabaseLimits } from "./sqlite/limits.js";
import { CHECKPOINTS_TABLE } from "./tables/checkpoint-notes.js";
import { rowsTable } from "./tables/layout.js";
import { MEMBERS_TABLE } from "./tables/members.js";
import { ORDER_RECORDS } from "./records/cluster-records.js";
import type { RestorePolicy } from "./records/kind.js";
import { recordKindOf } from "./records/registry.js";
import { ORDERS } from "./tables/orders.js";
import { parseSchema } from "./tables/schema.js";
import { schemaHistory } from "./tables/schema-history.js";
import { TOKENS } from "./tables/tokens.js";
import { deletionOf } from "./workers/worker-rows.js";

const PART_BYTES = 1 << 20;
const ROWS_AT_ONCE = 5000;

/** The identity and the time under which an edit is written. */
export interface Editor {
  /** A new node id that belongs to no agent. */
  readonly node: string;
  readonly wallMs: number;
}

/** Opens an image for writing. `files` is treated like an agent's schema files, and defaults to the image's schema. */
export function openImage(path: string, node = PLACEHOLDER_NODE_ID, files?: string): ReplicatedDatabase {
  const { cluster: name, generation, schema } = withConnection(path, readFacts);
  const schemaSql = files ?? schema.sql;
  return new ReplicatedDatabase({
    path,
    cluster: { name, generation },
    node,
    newDbId: () => PLACEHOLDER_DB_ID,
    schemaSql,
  });
}

function withDatabase<T>(path: string, work: (database: ReplicatedDatabase) => T, node = PLACEHOLDER_NODE_ID): T {
  const database = openImage(path, node);
  try {
    const result = work(database);
    database.makeDurable();
    return result;
  } finally {
    database.close();
  }
}

function withConnection<T>(path: string, work: (db: Database) => T): T {
  const db = new Database(path, { fileMustExist: true });
  try {
    return work(db);
  } finally {
    db.close();
  }
}

/** Creates an empty database for the cluster `name`. */
export function createImage(path: string, name: string, schemaSql: string): void {
  new ReplicatedDatabase({
    path,
    cluster: { name, generation: 1 },
    node: PLACEHOLDER_NODE_ID,
    newDbId: () => PLACEHOLDER_DB_ID,
    schemaSql,
  }).close();
}

export function hasAppliedSchema(path: string): boolean {
  return withConnection(path, schemaHistory).length > 0;
}

/**
 * Tests a schema that extends the database's own, without changing anything. Returns the reason why the existing rows
 * violate it, or undefined if they do not.
 */
export function trySchema(path: string, sql: string): string | undefined {
  return withConnection(path, (db) => refusalOfTrial(db, parseSchema(sql))?.message);
}

/** Describes the image for a manifest. This reads all tables in order to count their rows. */
export function describeImage(path: string): ImageFacts {
  return withConnection(path, (db) => readFacts(db, "with rows counted"));
}

/** Runs an internal query, and returns the rows as arrays. Never pass it a user's SQL. */
export function queryImage(path: string, sql: string): SqlValue[][] {
  return withConnection(path, (db) => db.prepare(sql).raw().all() as SqlValue[][]);
}

/** Merges the other database into `path`, with the same result as replication between two agents. */
export function mergeImages(path: string, otherPath: string): void {
  withDatabase(path, (target) => withDatabase(otherPath, (source) => pullInto(target, source)));
  // The other database's schema files may have added tables or columns, whose rows would otherwise stay hidden.
  const { schema } = withConnection(otherPath, readFacts);
  openImage(path, PLACEHOLDER_NODE_ID, schema.sql).close();
}

/** Gives `target` all changes that only `source` has, including deletions whose tombstones `source` has purged. */
function pullInto(target: ReplicatedDatabase, source: ReplicatedDatabase): void {
  const targetHoldings = new Map(target.holdings());
  const { deletions: sourceDeletions } = source;
  const purgeRecord = {
    heads: sourceDeletions.forgotten(),
    horizon: sourceDeletions.horizon,
    settled: sourceDeletions.settled(),
  };
  const hasMissedPurgedDeletions = [...purgeRecord.heads].some(
    ([origin, version]) => !holdsUpTo(targetHoldings.get(origin) ?? NO_HOLDING, version),
  );
  if (hasMissedPurgedDeletions) applyPurgedDeletions(target, source, purgeRecord);
  pullVersions(target, source, () => true);
  // The target lacks those tombstones too, so it adopts the source's record of what was purged.
  if (hasMissedPurgedDeletions) target.merges.finish(new Map(), purgeRecord);
  while (target.schemas.isErasing) target.maintain(ROWS_AT_ONCE);
}

/** Applies the versions (transactions) that `source` has and `target` lacks, for each wanted origin (writer). */
function pullVersions(
  target: ReplicatedDatabase,
  source: ReplicatedDatabase,
  isWanted: (origin: string) => boolean,
): void {
  const targetHoldings = new Map(target.holdings());
  for (const [origin, holding] of source.holdings()) {
    if (!isWanted(origin)) continue;
    let missingVersions = heldVersions(holding).subtract(heldVersions(targetHoldings.get(origin) ?? NO_HOLDING));
    while (!missingVersions.isEmpty) {
      // Each round copies one batch. `empty` are the versions whose rows have all been overwritten.
      const { changes, empty } = source.extract(origin, missingVersions, PART_BYTES);
      target.apply(changes, empty.isEmpty ? [] : [{ origin, versions: empty }]);
      missingVersions = missingVersions
        .subtract(empty)
        .subtract(Ranges.from(changes.map(({ version }) => [version, version])));
    }
  }
}

/**
 * Copies the changes of selected origins from the other database. `admits` selects them, given each origin's latest
 * timestamp. An origin is skipped if the other database has purged one of its deletions that `path` has not received.
 */
export function mergeOrigins(path: string, otherPath: string, admits: (origin: string, hlc: Hlc) => boolean): void {
  const rows = queryImage(otherPath, "SELECT origin, CAST(hlc AS TEXT) FROM _patina_origins") as [string, string][];
  const admitted = new Set(rows.flatMap(([origin, hlc]) => (admits(origin, BigInt(hlc)) ? origin : [])));
  const pull = (target: ReplicatedDatabase, source: ReplicatedDatabase): void => {
    for (const [origin, version] of source.deletions.forgotten())
      if (!holdsUpTo(target.holdings().get(origin) ?? NO_HOLDING, version)) admitted.delete(origin);
    pullVersions(target, source, (origin) => admitted.has(origin));
    while (target.schemas.isErasing) target.maintain(ROWS_AT_ONCE);
  };
  withDatabase(path, (target) => withDatabase(otherPath, (source) => pull(target, source)));
}

/**
 * Returns the deletions that lost to rows with future timestamps in `path`. They are taken from `soundPath`, a database
 * without such timestamps.
 */
export function deletionsBeatenIn(path: string, soundPath: string, nowMs: number): RowWrite[] {
  return withConnection(path, (db) =>
    withConnection(soundPath, (sound) => beatenDeletions(db, sound, hlcFromMs(nowMs))),
  );
}

/** Lowers all timestamps that are later than the editor's time to that time, and then writes `rows`. */
export function restampImage(path: string, rows: readonly RowWrite[], { node, wallMs }: Editor): void {
  withConnection(path, (db) => lowerStamps(db, hlcFromMs(wallMs)));
  withDatabase(path, (database) => commit(database, wallMs, rows), node);
}

/**
 * Removes the rows that the source has deleted but no longer has tombstones for. A row must have been deleted if the
 * source holds the version that wrote it, but lacks the row.
 */
function applyPurgedDeletions(
  target: ReplicatedDatabase,
  source: ReplicatedDatabase,
  { settled, horizon }: PurgeRecord,
): void {
  // First mark every row that the source still has.
  let after: Uint8Array | undefined;
  do {
    const { changes, next } = source.snapshot(after, PART_BYTES);
    target.merges.mark(changes);
    after = next;
  } while (after !== undefined);
  // Then sweep away the unmarked rows, but only of versions that the source had applied when it purged.
  const versions = new Map(
    [...source.holdings()].map(([origin, holding]) => {
      const applied = heldVersions(holding).subtract(source.quarantinedIn(origin));
      return [origin, applied.intersect(Ranges.of(1, settled.get(origin) ?? 0))];
    }),
  );
  for (let isDone = false; !isDone;) ({ isDone } = target.merges.sweep(versions, horizon, ROWS_AT_ONCE));
}

/** The cluster's current state, which a restore carries over into the next generation. */
export interface CarriedOverState extends Editor {
  /** The nodes that remain members. The next generation does not wait for any other node. */
  readonly members: ReadonlySet<string>;
  /** The rows of all valid tokens; undefined to keep those of the image. */
  readonly tokens: readonly RowWrite["values"][] | undefined;
  /** The rows of the current drains and removals, or undefined to keep those in the image. */
  readonly orders?: readonly RowWrite["values"][] | undefined;
  /** The rows of the current event log, including the event for this restore. */
  readonly events?: readonly RowWrite[];
  /** Set if the image is copied to another object store, which lacks the checkpoints that the image refers to. */
  readonly isCopy: boolean;
}

/**
 * Replaces the records that must not go back in time with the data. For example, a token that was revoked after the
 * checkpoint must stay revoked. Returns the origin of these writes.
 */
export function prepareNextGeneration(path: string, state: CarriedOverState): string {
  const { members, tokens, orders, events = [], isCopy, node: editor, wallMs } = state;
  const edit = (database: ReplicatedDatabase): string => {
    const tokenHashesInImage = new Map(
      database.read(`SELECT id, hash FROM ${TOKENS.rows}`).map(([id, hash]) => [String(id), hash]),
    );
    const validTokenIds =
      tokens === undefined ? tokenHashesInImage : new Set(tokens.map((token) => String(token["id"])));
    const newOrChangedTokens = (tokens ?? []).filter(
      (token) => tokenHashesInImage.get(String(token["id"])) !== token["hash"],
    );
    const absentNodes = isCopy ? [] : database.members.voters().filter((node) => !members.has(node));
    // For each restore policy, a test of whether the record with a given key is kept. Among the tables below, only the
    // token table uses the last two policies.
    const stays: Record<RestorePolicy, (key: string) => boolean> = {
      "as-checkpointed": () => true,
      "in-same-store": () => !isCopy,
      "if-running": (node) => members.has(node),
      deleted: () => false,
      present: (id) => validTokenIds.has(id),
      "in-any-copy": (id) => validTokenIds.has(id),
    };
    const obsoleteRecords = (table: string, column: string, policyOfUnknownKinds: RestorePolicy): RowWrite[] =>
      deletions(
        database,
        table,
        column,
        (key) => !stays[recordKindOf(table, key)?.restore ?? policyOfUnknownKinds](key),
      );
    commit(database, wallMs, [
      ...obsoleteRecords(MEMBERS_TABLE.name, "node", "deleted"),
      ...obsoleteRecords(CHECKPOINTS_TABLE.name, "level", "in-same-store"),
      ...obsoleteRecords(TOKENS.table, "id", "present"),
      ...newOrChangedTokens.map((values) => ({ table: TOKENS.table, values })),
      ...(orders === undefined ? [] : cancellationsOfOrders(database, wallMs)),
      ...(orders ?? []).map((values) => ({ table: ORDERS.table, values })),
    ]);
    // This is a second commit, because the removed workers are looked up in the orders that were just written.
    commit(database, wallMs, [
      ...absentNodes.map((node) => database.members.dropping(node)),
      ...deletionsForRemovedWorkers(database),
      ...events,
    ]);
    return database.origin;
  };
  return withDatabase(path, edit, editor);
}

/** Returns the ids of the revoked tokens for which the database still has a tombstone. */
export function revokedIn(path: string): ReadonlySet<string> {
  const keys = queryImage(path, `SELECT key FROM _patina_tombstones WHERE tbl = '${TOKENS.table}'`);
  return new Set(keys.map(([key]) => String(decodeKey(key as Uint8Array, defaultDatabaseLimits.rowBytesMax)[0])));
}

/** Copies the rows with these ids from the other database's token table, unless `path` already has them. */
export function copyTokens(path: string, otherPath: string, ids: ReadonlySet<string>, { node, wallMs }: Editor): void {
  const existing = new Set(queryImage(path, `SELECT id FROM ${TOKENS.rows}`).map(String));
  const sql = `SELECT id, name, scope, hash, expires FROM ${TOKENS.rows}`;
  const rows = withConnection(otherPath, (db) => db.prepare(sql).safeIntegers(true).all() as RowWrite["values"][])
    .filter(({ id }) => ids.has(String(id)) && !existing.has(String(id)))
    .map((values) => ({ table: TOKENS.table, values }));
  if (rows.length > 0) withDatabase(path, (database) => commit(database, wallMs, rows), node);
}

/** Deletes the tokens with these ids from the image. */
export function revokeIn(path: string, tokens: ReadonlySet<string>, { node, wallMs }: Editor): void {
  const isRevoked = (id: string): boolean => tokens.has(id);
  const edit = (database: ReplicatedDatabase): void =>
    commit(database, wallMs, deletions(database, TOKENS.table, "id", isRevoked));
  if (tokens.size > 0) withDatabase(path, edit, node);
}

/**
 * Returns deletions for the rows of removed workers. Their machines would otherwise count as healthy again as soon as a
 * new host took the worker's name.
 */
function deletionsForRemovedWorkers(database: ReplicatedDatabase): RowWrite[] {
  return [...database.orders.all()].flatMap(([worker, { removal }]) =>
    removal === undefined
      ? []
      : database.workerRows
          .of(worker)
          .filter(({ hlc }) => hlcToMs(hlc) <= removal.atMs)
          .map(deletionOf),
  );
}

/** Returns the writes that cancel all administrative state in the image, such as drains and removals. */
function cancellationsOfOrders({ orders }: ReplicatedDatabase, wallMs: number): RowWrite[] {
  return [...orders.all()].flatMap(([worker, given]) =>
    (Object.keys(given) as OrderKind[]).map((kind) => orders.lifting(worker, kind, wallMs)),
  );
}

function keysIn(database: ReplicatedDatabase, table: string, key: string): string[] {
  return database.read(`SELECT ${key} FROM ${rowsTable(table)}`).map(([value]) => String(value));
}

/** Returns a deletion for each row whose value in the key column `key` satisfies `isGone`. */
function deletions(
  database: ReplicatedDatabase,
  table: string,
  key: string,
  isGone: (value: string) => boolean,
): RowWrite[] {
  return keysIn(database, table, key).flatMap((value) =>
    isGone(value) ? [{ table, values: { [key]: value }, deleted: true }] : [],
  );
}

function commit(database: ReplicatedDatabase, wallMs: number, rows: readonly RowWrite[]): void {
  for (let at = 0; at < rows.length; at += ROWS_AT_ONCE) {
    const [outcome] = database.commit([{ kind: "rows", rows: rows.slice(at, at + ROWS_AT_ONCE) }], wallMs);
    if (outcome?.ok === false) throw outcome.error;
  }
}

/**
 * Handles a restored image in which this host's rows were dropped by an automatic removal. The rows are saved from the
 * host's previous database, `formerPath`, so that its agent can rewrite them.
 */
export function keepDroppedRows(path: string, formerPath: string): void {
  const hasOrders =
    queryImage(path, `SELECT 1 FROM sqlite_schema WHERE name = '${rowsTable(ORDERS.table)}'`).length > 0;
  if (!hasOrders) return;
  const hasDropRecords =
    queryImage(path, `SELECT 1 FROM ${ORDERS.rows} WHERE ${ORDER_RECORDS.drop.key.sql} LIMIT 1`).length > 0;
  if (!hasDropRecords) return;
  withConnection(formerPath, (former) => withDatabase(path, (database) => database.droppedRows.keepFrom(former)));
}
