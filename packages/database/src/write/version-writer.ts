/**
 * Stores a local write that has passed all its checks, with the metadata that replication needs: who wrote each row,
 * when, and its hash. Returns the write as a change to send to peers.
 */
import { type Change, type Hlc, type HlcClock, type OriginId, Ranges, type SqlValue } from "@patina/base";
import type { Database } from "@patina/sqlite";
import type { ChangeLog } from "../log/change-log.ts";
import type { Digest } from "../log/digest.ts";
import { nextLink } from "../log/hash-chain.ts";
import { noteLink } from "../log/kept-links.ts";
import type { Origins } from "../log/origins.ts";
import type { Owners } from "../owners/ownership.ts";
import { encodeBody } from "../rows/body-codec.ts";
import type { PendingRow } from "../rows/pending-row.ts";
import type { Clock, HashedClock } from "../rows/row-clock.ts";
import { rowHash } from "../rows/row-codec.ts";

export interface VersionWriterParts {
  readonly owners: Owners;
  readonly log: ChangeLog;
  readonly origins: Origins;
  readonly digest: Digest;
  readonly clock: HlcClock;
  /** This database's own origin. */
  readonly self: OriginId;
}

/** The metadata that all rows of one write share. */
interface WriteStamp {
  /** The id of the writing database. Hashes use it, because it is the same on every replica. */
  readonly origin: OriginId;
  /** The small local number that tables store in place of that long id. */
  readonly originIndex: number;
  readonly version: number;
  readonly hlc: Hlc;
}

/** A deleted or missing row adds nothing to the sum of all row hashes. */
const NO_ROW_HASH = 0n;

/** Stores the rows as this database's next version. Call it inside a transaction, with at least one row. */
export function writeVersion(
  parts: VersionWriterParts,
  db: Database,
  pending: readonly PendingRow[],
  wallMs: number,
): Change {
  const { origins, owners, clock, self, log } = parts;
  const version = origins.holding(self).head + 1;
  const hlc = clock.tick(wallMs);
  const originIndex = origins.getOrAssignIndex(self, db);
  const stamp = { origin: self, originIndex, version, hlc };

  const hashes = pending.map((row) => writeRow(row, stamp));
  for (const row of pending) owners.noteWritten(db, row);
  const keys = pending.map((row) => ({ table: tableNameOf(row), key: row.keyBytes }));
  log.append(db, originIndex, version, keys);

  // From here on, only the commit itself can fail, so it is safe to update the in-memory state.
  updateDigestAndRowCount(parts, pending, hashes);
  origins.markHeld(self, Ranges.of(version, version), hlc, db);
  // Encoding the rows now saves reading them again when they are sent.
  const body = encodeRows(pending, hlc);
  const chain = extendHashChain(parts, db, version, hlc, body);
  if (chain === undefined) return { origin: self, version, hlc, body };
  return { origin: self, version, hlc, body, chain };
}

/** Stores or deletes the row, and returns its new hash. */
function writeRow(row: PendingRow, stamp: WriteStamp): bigint {
  const { origin, originIndex, version } = stamp;
  const { rows, keyBytes, epoch, state, values } = row;
  const hlc = row.hlc ?? stamp.hlc;

  const isDeletion = state === undefined || values === undefined;
  if (isDeletion) {
    storeDeletion(row, { epoch, hlc, origin: originIndex, version });
    return NO_ROW_HASH;
  }

  const hash = rowHash(rows.table.name, keyBytes, { epoch, hlc, origin, version }, state);
  storeValues(row, values, { epoch, hlc, origin: originIndex, version, hash });
  rows.resetUnknownData(keyBytes, row.unknownColumns);
  recordIfAppChanged(row, hlc);
  if (row.hasTombstone) rows.dropTombstone(keyBytes);
  return hash;
}

function storeValues({ rows, key, todo }: PendingRow, values: readonly SqlValue[], clock: HashedClock): void {
  const listsChangedColumns = typeof todo === "object";
  if (listsChangedColumns) rows.update(key, todo.update, values, clock);
  else if (todo === "insert") rows.upsert(key, values, clock);
  else rows.setClock(key, clock); // For "stamp", the table already has the values.
}

function storeDeletion({ rows, key, keyBytes, todo, appBefore }: PendingRow, clock: Clock): void {
  if (todo === "delete") rows.delete(key);
  rows.resetUnknownData(keyBytes);
  rows.putTombstone(keyBytes, clock, appBefore);
}

/**
 * Records when a row has left its app. The time of an app's latest change is normally read from the app's rows. But if
 * a row moves from `blog` to `shop`, no remaining row of `blog` has the time of that move.
 */
function recordIfAppChanged(row: PendingRow, hlc: Hlc): void {
  const { rows, key, keyBytes, values } = row;
  // If the row was deleted and is now recreated, only its tombstone names the old app.
  const isRecreated = row.hasTombstone && rows.table.appColumn !== undefined;
  const oldApp = isRecreated ? rows.tombstone(keyBytes)?.app : row.appBefore;
  rows.recordIfRowLeftApp(oldApp, rows.appOf(key, values), hlc);
}

/** Updates the digest, and the log's count of live rows. `hashes[i]` is the new hash of `pending[i]`. */
function updateDigestAndRowCount(
  parts: VersionWriterParts,
  pending: readonly PendingRow[],
  hashes: readonly bigint[],
): void {
  const { digest, log } = parts;
  pending.forEach((row, i) => {
    const existedBefore = row.before !== undefined;
    const existsNow = row.state !== undefined;
    log.noteGrowth(Number(existsNow) - Number(existedBefore));
    const oldHash = row.before?.hash ?? NO_ROW_HASH;
    const newHash = hashes[i] ?? NO_ROW_HASH;
    digest.add(tableNameOf(row), row.keyBytes, newHash - oldHash);
  });
}

/**
 * Hashes the new version together with the previous version's hash, and returns the result. Returns undefined if the
 * previous hash is unknown.
 *
 * If this database is cloned, both copies may write a version 7. Their hashes differ, so peers can detect the clone.
 */
function extendHashChain(
  parts: VersionWriterParts,
  db: Database,
  version: number,
  hlc: Hlc,
  body: Uint8Array,
): bigint | undefined {
  const { origins, self } = parts;
  const previousLink = origins.latestHashLink(self);
  const link = previousLink && nextLink(previousLink, { version, hlc, body });
  origins.setLatestHashLink(self, link); // The next write continues from here.
  if (link === undefined) return undefined;
  noteLink(db, link); // Recent links are kept for comparison with those of peers.
  return link.chain;
}

function tableNameOf(row: PendingRow): string {
  return row.rows.table.name;
}

function encodeRows(pending: readonly PendingRow[], hlc: Hlc): Uint8Array {
  const changes = pending.map((row) => ({
    table: tableNameOf(row),
    key: row.keyBytes,
    epoch: row.epoch,
    hlc: row.hlc ?? hlc,
    state: row.state,
    app: row.appBefore,
    ...row.mark,
  }));
  return encodeBody(changes, hlc);
}
