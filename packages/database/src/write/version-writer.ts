/**
 * Stores a local write that has passed all its checks, and returns it as a change to send to peers. Each database
 * has a writer id, its "origin", and numbers its writes 1, 2, 3 and so on. That number is the write's "version".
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
import { NO_ROW_HASH, writeRow } from "./write-row.js";

export interface VersionWriterParts {
  /** Records which worker owns each row. */
  readonly owners: Owners;
  /** Lists the keys that each version wrote, so that the version can be rebuilt for a peer that misses it. */
  readonly log: ChangeLog;
  /** Tracks which versions of each origin this database holds. */
  readonly origins: Origins;
  /** The sum of all row hashes, by which replicas are compared. */
  readonly digest: Digest;
  /** A hybrid logical clock. Its timestamps are called `hlc`. */
  readonly clock: HlcClock;
  /** This database's own origin. */
  readonly self: OriginId;
}

export class VersionWriter {
  readonly #parts: VersionWriterParts;

  constructor(parts: VersionWriterParts) {
    this.#parts = parts;
  }

  /** Stores the rows as this database's next version. Call it inside a transaction, with at least one row. */
  write(db: Database, pending: readonly PendingRow[], wallMs: number): Change {
    const { origins, owners, clock, self, log } = this.#parts;
    const version = origins.holding(self).head + 1;
    const hlc = clock.tick(wallMs);
    const originIndex = origins.getOrAssignIndex(self, db);
    const stamp = { origin: self, originIndex, version, hlc };

    const hashes = pending.map((row) => writeRow(row, stamp));
    for (const row of pending) owners.noteWritten(db, row);
    const keys = pending.map((row) => ({ table: tableNameOf(row), key: row.keyBytes }));
    log.append(db, originIndex, version, keys);

    // From here on, only the commit itself can fail, so it is safe to update the in-memory state.
    this.#updateDigestAndRowCount(pending, hashes);
    origins.markHeld(self, Ranges.of(version, version), hlc, db);
    // Encoding the rows now saves reading them again when they are sent.
    const body = encodeRows(pending, hlc);
    const chain = this.#extendHashChain(db, version, hlc, body);
    if (chain === undefined) return { origin: self, version, hlc, body };
    return { origin: self, version, hlc, body, chain };
  }

  /** Updates the digest, and the log's count of live rows. `hashes[i]` is the new hash of `pending[i]`. */
  #updateDigestAndRowCount(pending: readonly PendingRow[], hashes: readonly bigint[]): void {
    const { digest, log } = this.#parts;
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
   * previous hash is unknown. A "link" pairs a version number with its hash (`chain`).
   *
   * If this database is cloned, both copies may write a version 7. Their hashes differ, so peers can detect the clone.
   */
  #extendHashChain(db: Database, version: number, hlc: Hlc, body: Uint8Array): bigint | undefined {
    const { origins, self } = this.#parts;
    const previousLink = origins.latestHashLink(self);
    const link = previousLink && nextLink(previousLink, { version, hlc, body });
    origins.setLatestHashLink(self, link); // The next write continues from here.
    if (link === undefined) return undefined;
    noteLink(db, link); // Recent links are kept for comparison with those of peers.
    return link.chain;
  }
}

function tableNameOf(row: PendingRow): string {
  return row.rows.table.name;
}

function encodeRows(pending: readonly PendingRow[], hlc: Hlc): Uint8Array {
  const changes = pending.map((row) => ({
    table: tableNameOf(row),
    key: row.keyBytes,
    epoch: row.epoch, // Counts the row's changes of owner.
    hlc: row.hlc ?? hlc, // The client may have given the row an explicit timestamp.
    state: row.state, // The encoded values, or undefined for a deletion.
    app: row.appBefore,
    ...row.mark, // Describes the latest change of owner, so that peers can detect conflicts.
  }));
  return encodeBody(changes, hlc);
}
