/**
 * Stores the rows of one authorised local write, for `LocalWriter`, and returns them as a change to send to peers.
 * The write gets the next version (sequence number) of this database's origin (writer id). The steps are:
 *
 * 1. Write each row with its new timestamp (`hlc`) and hash, or write a tombstone if the row is deleted.
 * 2. Append the keys to the change log, from which the version can be rebuilt for a peer that misses it.
 * 3. Update the digest, the sum of all row hashes, and record that this database holds the version.
 * 4. Encode the change. Doing so inside the transaction means that the rows need not be read again to be sent.
 */
import { type Change, type Hlc, type HlcClock, type OriginId, Ranges } from "@patina/base";
import type { Database } from "@patina/sqlite";
import { nextLink } from "../log/hash-chain.js";
import type { ChangeLog } from "../log/change-log.js";
import type { Digest } from "../log/digest.js";
import { noteLink } from "../log/kept-links.js";
import type { Origins } from "../log/origins.js";
import type { Owners } from "../owners/ownership.js";
import type { PendingRow } from "../rows/pending-row.js";
import { encodeBody } from "../rows/body-codec.js";
import { rowHash } from "../rows/row-codec.js";
import { storeDeletion, storeValues } from "./store-pending-row.js";

export interface VersionWriterParts {
  readonly owners: Owners;
  readonly log: ChangeLog;
  readonly origins: Origins;
  readonly digest: Digest;
  readonly clock: HlcClock;
  /** This database's own origin. */
  readonly self: OriginId;
}

/** A deleted or missing row adds nothing to the digest. */
const NO_ROW_HASH = 0n;

export class VersionWriter {
  readonly #parts: VersionWriterParts;

  constructor(parts: VersionWriterParts) {
    this.#parts = parts;
  }

  /** Call it inside a transaction, with at least one row. */
  write(db: Database, pending: readonly PendingRow[], wallMs: number): Change {
    const { origins, owners, clock, self, log } = this.#parts;
    const version = origins.holding(self).head + 1;
    const hlc = clock.tick(wallMs);
    const originIndex = origins.indexOf(self, db); // Tables store this small number instead of the long id.
    // A row has an `hlc` of its own only if the client gave it an explicit timestamp.
    const hashes = pending.map((row) => this.#writeRow(row, row.hlc ?? hlc, originIndex, version));
    for (const row of pending) owners.noteWritten(db, row); // Updates the records of who owns the row.
    const keys = pending.map(({ rows, keyBytes }) => ({ table: rows.table.name, key: keyBytes }));
    log.append(db, originIndex, version, keys);
    // From here on, only the commit itself can fail, so it is safe to update the in-memory state.
    this.#updateDigestAndRowCount(pending, hashes);
    origins.hold(self, Ranges.of(version, version), hlc, db);
    return this.#extendHashChain(db, version, hlc, encodeRows(pending, hlc));
  }

  /** Writes the row with its timestamp, and returns its new hash. */
  #writeRow(row: PendingRow, hlc: Hlc, originIndex: number, version: number): bigint {
    const { rows, keyBytes, epoch, state: encodedValues, values } = row;
    const isDeletion = encodedValues === undefined || values === undefined;
    if (isDeletion) {
      storeDeletion(row, { epoch, hlc, origin: originIndex, version });
      return NO_ROW_HASH;
    }
    const { self } = this.#parts;
    const hash = rowHash(rows.table.name, keyBytes, { epoch, hlc, origin: self, version }, encodedValues);
    storeValues(row, values, { epoch, hlc, origin: originIndex, version, hash });
    // Values that the schema has no column for are kept outside the table. Clear all but those that still apply.
    rows.clearUnknown(keyBytes, row.unknownColumns);
    recordIfAppChanged(row, hlc);
    if (row.hasTombstone) rows.dropTombstone(keyBytes);
    return hash;
  }

  /** `hashes[i]` is the new hash of `pending[i]`. */
  #updateDigestAndRowCount(pending: readonly PendingRow[], hashes: readonly bigint[]): void {
    const { digest, log } = this.#parts;
    pending.forEach(({ rows, keyBytes, before, state }, i) => {
      // This is 1 for a new row, -1 for a deleted one, and otherwise 0.
      log.noteGrowth(Number(state !== undefined) - Number(before !== undefined));
      const hashDifference = (hashes[i] ?? NO_ROW_HASH) - (before?.hash ?? NO_ROW_HASH);
      digest.add(rows.table.name, keyBytes, hashDifference);
    });
  }

  /**
   * Adds the version to this origin's hash chain, by which peers detect a cloned database, and returns the change with
   * its link. If the chain's end is unknown, the change has no link.
   */
  #extendHashChain(db: Database, version: number, hlc: Hlc, body: Uint8Array): Change {
    const { origins, self } = this.#parts;
    const previousLink = origins.link(self);
    const link = previousLink && nextLink(previousLink, { version, hlc, body });
    origins.setLink(self, link);
    if (link === undefined) return { origin: self, version, hlc, body };
    noteLink(db, link);
    return { origin: self, version, hlc, body, chain: link.chain };
  }
}

/**
 * The time of an app's latest change is normally read from its rows. If a row moves from `blog` to `shop`, no row of
 * `blog` shows that change, so its time is recorded separately. A recreated row's old app is in its tombstone.
 */
function recordIfAppChanged(row: PendingRow, hlc: Hlc): void {
  const { rows: tableRows, key, keyBytes, values } = row;
  const isRecreated = row.hasTombstone && tableRows.table.appColumn !== undefined;
  const oldApp = isRecreated ? tableRows.tombstone(keyBytes)?.app : row.appBefore;
  tableRows.noteAppLeft(oldApp, tableRows.appOf(key, values), hlc);
}

/** A row's `epoch` counts its changes of owner, and its `mark` describes the latest. Peers detect conflicts by them. */
function encodeRows(pending: readonly PendingRow[], hlc: Hlc): Uint8Array {
  const changes = pending.map(({ rows, keyBytes, epoch, hlc: explicitHlc, state, appBefore: app, mark }) => {
    return { table: rows.table.name, key: keyBytes, epoch, hlc: explicitHlc ?? hlc, state, app, ...mark };
  });
  return encodeBody(changes, hlc);
}
