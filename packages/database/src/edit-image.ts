/**
 * Inspects and edits a restored database file (an image) before any agent opens it. The restore procedures use these
 * functions to merge two images, to correct timestamps from the future, and to carry current state such as tokens and
 * drains over into the restored data.
 *
 * Most edits are ordinary writes, so they can be uploaded as an incremental checkpoint. Merges and corrected timestamps
 * cannot.
 */
import {
  type Forgetting,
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
import { NO_DB, NOBODY } from "./adopt-image.js";
import { type ImageFacts, readFacts } from "./files/image.js";
import { beatenDeletions, lowerStamps } from "./files/lower-stamps.js";
import { refusalOfTrial } from "./migration/trial.js";
import { decodeKey } from "./rows/row-codec.js";
import { SqliteStore } from "./replicated-database.js";
import { defaultStoreLimits } from "./sqlite/limits.js";
import { CHECKPOINTS_TABLE } from "./tables/checkpoint-notes.js";
import { rowsTable } from "./tables/layout.js";
import { MEMBERS_TABLE } from "./tables/members.js";
import { ORDER_RECORDS } from "./records/cluster-records.js";
import type { Fate } from "./records/kind.js";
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
export function openImage(path: string, node = NOBODY, files?: string): SqliteStore {
  const { cluster: name, generation, schema } = reading(path, readFacts);
  const schemaSql = files ?? schema.sql;
  return new SqliteStore({ path, cluster: { name, generation }, node, newDbId: () => NO_DB, schemaSql });
}

function withStore<T>(path: string, work: (store: SqliteStore) => T, node = NOBODY): T {
  const store = openImage(path, node);
  try {
    const result = work(store);
    store.makeDurable();
    return result;
  } finally {
    store.close();
  }
}

function reading<T>(path: string, work: (db: Database) => T): T {
  const db = new Database(path, { fileMustExist: true });
  try {
    return work(db);
  } finally {
    db.close();
  }
}

/** Creates an empty database for the cluster `name`. */
export function createImage(path: string, name: string, schemaSql: string): void {
  new SqliteStore({ path, cluster: { name, generation: 1 }, node: NOBODY, newDbId: () => NO_DB, schemaSql }).close();
}

export function hasAppliedSchema(path: string): boolean {
  return reading(path, schemaHistory).length > 0;
}

/**
 * Tests a schema that extends the database's own, without changing anything. Returns the reason why the existing rows
 * violate it, or undefined if they do not.
 */
export function trySchema(path: string, sql: string): string | undefined {
  return reading(path, (db) => refusalOfTrial(db, parseSchema(sql))?.message);
}

/** Describes the image for a manifest. This reads all tables in order to count their rows. */
export function describeImage(path: string): ImageFacts {
  return reading(path, (db) => readFacts(db, "with rows counted"));
}

/** Runs an internal query, and returns the rows as arrays. Never pass it a user's SQL. */
export function queryImage(path: string, sql: string): SqlValue[][] {
  return reading(path, (db) => db.prepare(sql).raw().all() as SqlValue[][]);
}

/** Merges the other database into `path`, with the same result as replication between two agents. */
export function mergeImages(path: string, otherPath: string): void {
  withStore(path, (target) => withStore(otherPath, (source) => pullInto(target, source)));
  // The other database's schema files may have added tables or columns, whose rows would otherwise stay hidden.
  const { schema } = reading(otherPath, readFacts);
  openImage(path, NOBODY, schema.sql).close();
}

function pullInto(target: SqliteStore, source: SqliteStore): void {
  const held = new Map(target.holdings());
  const { deletions: known } = source;
  const forgetting = { heads: known.forgotten(), horizon: known.horizon, settled: known.settled() };
  const isMissed = [...forgetting.heads].some(
    ([origin, version]) => !holdsUpTo(held.get(origin) ?? NO_HOLDING, version),
  );
  if (isMissed) removeForgotten(target, source, forgetting);
  pullVersions(target, source, () => true);
  if (isMissed) target.merges.finish(new Map(), forgetting);
  while (target.schemas.isErasing) target.maintain(ROWS_AT_ONCE);
}

function pullVersions(target: SqliteStore, source: SqliteStore, isWanted: (origin: string) => boolean): void {
  const held = new Map(target.holdings());
  for (const [origin, holding] of source.holdings()) {
    if (!isWanted(origin)) continue;
    let wanted = heldVersions(holding).subtract(heldVersions(held.get(origin) ?? NO_HOLDING));
    while (!wanted.isEmpty) {
      const { changes, empty } = source.extract(origin, wanted, PART_BYTES);
      target.apply(changes, empty.isEmpty ? [] : [{ origin, versions: empty }]);
      wanted = wanted.subtract(empty).subtract(Ranges.from(changes.map(({ version }) => [version, version])));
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
  const pull = (target: SqliteStore, source: SqliteStore): void => {
    for (const [origin, version] of source.deletions.forgotten())
      if (!holdsUpTo(target.holdings().get(origin) ?? NO_HOLDING, version)) admitted.delete(origin);
    pullVersions(target, source, (origin) => admitted.has(origin));
    while (target.schemas.isErasing) target.maintain(ROWS_AT_ONCE);
  };
  withStore(path, (target) => withStore(otherPath, (source) => pull(target, source)));
}

/** Returns the deletions that `soundPath` has, but that lost to rows with future timestamps in `path`. */
export function deletionsBeatenIn(path: string, soundPath: string, nowMs: number): RowWrite[] {
  return reading(path, (db) => reading(soundPath, (sound) => beatenDeletions(db, sound, hlcFromMs(nowMs))));
}

/** Lowers all timestamps that are later than the editor's time to that time, and then writes `rows`. */
export function restampImage(path: string, rows: readonly RowWrite[], { node, wallMs }: Editor): void {
  reading(path, (db) => lowerStamps(db, hlcFromMs(wallMs)));
  withStore(path, (store) => commit(store, wallMs, rows), node);
}

/**
 * Removes the rows that the source has deleted but no longer has tombstones for. A row must have been deleted if the
 * source holds the version that wrote it, but lacks the row.
 */
function removeForgotten(target: SqliteStore, source: SqliteStore, { settled, horizon }: Forgetting): void {
  let after: Uint8Array | undefined;
  do {
    const { changes, next } = source.snapshot(after, PART_BYTES);
    target.merges.mark(changes);
    after = next;
  } while (after !== undefined);
  const versions = new Map(
    [...source.holdings()].map(([origin, holding]) => {
      const applied = heldVersions(holding).subtract(source.quarantinedIn(origin));
      return [origin, applied.intersect(Ranges.of(1, settled.get(origin) ?? 0))];
    }),
  );
  for (let isDone = false; !isDone;) ({ isDone } = target.merges.sweep(versions, horizon, ROWS_AT_ONCE));
}

/** The cluster's current state, which a restore carries over into the next generation. */
export interface Succession extends Editor {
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
export function prepareSuccession(path: string, succession: Succession): string {
  const { members, tokens, orders, events = [], isCopy, node: editor, wallMs } = succession;
  const edit = (store: SqliteStore): string => {
    const had = new Map(store.read(`SELECT id, hash FROM ${TOKENS.rows}`).map(([id, hash]) => [String(id), hash]));
    const valid = tokens === undefined ? had : new Set(tokens.map((token) => String(token["id"])));
    const added = (tokens ?? []).filter((token) => had.get(String(token["id"])) !== token["hash"]);
    const dropped = isCopy ? [] : store.members.voters().filter((node) => !members.has(node));
    const stays: Record<Fate, (key: string) => boolean> = {
      "as-checkpointed": () => true,
      "in-same-store": () => !isCopy,
      "if-running": (node) => members.has(node),
      deleted: () => false,
      present: (id) => valid.has(id),
      "in-any-copy": (id) => valid.has(id),
    };
    const ended = (table: string, column: string, unknown: Fate): RowWrite[] =>
      deletions(store, table, column, (key) => !stays[recordKindOf(table, key)?.restore ?? unknown](key));
    commit(store, wallMs, [
      ...ended(MEMBERS_TABLE.name, "node", "deleted"),
      ...ended(CHECKPOINTS_TABLE.name, "level", "in-same-store"),
      ...ended(TOKENS.table, "id", "present"),
      ...added.map((values) => ({ table: TOKENS.table, values })),
      ...(orders === undefined ? [] : liftings(store, wallMs)),
      ...(orders ?? []).map((values) => ({ table: ORDERS.table, values })),
    ]);
    commit(store, wallMs, [...dropped.map((node) => store.members.dropping(node)), ...rowsOfRemoved(store), ...events]);
    return store.origin;
  };
  return withStore(path, edit, editor);
}

/** Returns the ids of the revoked tokens for which the database still has a tombstone. */
export function revokedIn(path: string): ReadonlySet<string> {
  const keys = queryImage(path, `SELECT key FROM _patina_tombstones WHERE tbl = '${TOKENS.table}'`);
  return new Set(keys.map(([key]) => String(decodeKey(key as Uint8Array, defaultStoreLimits.rowBytesMax)[0])));
}

/** Copies the rows with these ids from the other database's token table, unless `path` already has them. */
export function copyTokens(path: string, otherPath: string, ids: ReadonlySet<string>, { node, wallMs }: Editor): void {
  const had = new Set(queryImage(path, `SELECT id FROM ${TOKENS.rows}`).map(String));
  const sql = `SELECT id, name, scope, hash, expires FROM ${TOKENS.rows}`;
  const rows = reading(otherPath, (db) => db.prepare(sql).safeIntegers(true).all() as RowWrite["values"][])
    .filter(({ id }) => ids.has(String(id)) && !had.has(String(id)))
    .map((values) => ({ table: TOKENS.table, values }));
  if (rows.length > 0) withStore(path, (store) => commit(store, wallMs, rows), node);
}

export function revokeIn(path: string, tokens: ReadonlySet<string>, { node, wallMs }: Editor): void {
  const isRevoked = (id: string): boolean => tokens.has(id);
  const edit = (store: SqliteStore): void => commit(store, wallMs, deletions(store, TOKENS.table, "id", isRevoked));
  if (tokens.size > 0) withStore(path, edit, node);
}

/**
 * Returns deletions for the rows of removed workers. Their machines would otherwise count as healthy again as soon as a
 * new host took the worker's name.
 */
function rowsOfRemoved(store: SqliteStore): RowWrite[] {
  return [...store.orders.all()].flatMap(([worker, { removal }]) =>
    removal === undefined
      ? []
      : store.workerRows
          .of(worker)
          .filter(({ hlc }) => hlcToMs(hlc) <= removal.atMs)
          .map(deletionOf),
  );
}

/** Returns the writes that cancel all administrative state in the image, such as drains and removals. */
function liftings({ orders }: SqliteStore, wallMs: number): RowWrite[] {
  return [...orders.all()].flatMap(([worker, given]) =>
    (Object.keys(given) as OrderKind[]).map((kind) => orders.lifting(worker, kind, wallMs)),
  );
}

function keysIn(store: SqliteStore, table: string, key: string): string[] {
  return store.read(`SELECT ${key} FROM ${rowsTable(table)}`).map(([value]) => String(value));
}

function deletions(store: SqliteStore, table: string, key: string, isGone: (value: string) => boolean): RowWrite[] {
  return keysIn(store, table, key).flatMap((value) =>
    isGone(value) ? [{ table, values: { [key]: value }, deleted: true }] : [],
  );
}

function commit(store: SqliteStore, wallMs: number, rows: readonly RowWrite[]): void {
  for (let at = 0; at < rows.length; at += ROWS_AT_ONCE) {
    const [outcome] = store.commit([{ kind: "rows", rows: rows.slice(at, at + ROWS_AT_ONCE) }], wallMs);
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
  if (
    !hasOrders ||
    queryImage(path, `SELECT 1 FROM ${ORDERS.rows} WHERE ${ORDER_RECORDS.drop.key.sql} LIMIT 1`).length === 0
  )
    return;
  reading(formerPath, (former) => withStore(path, (store) => store.droppedRows.keepFrom(former)));
}
