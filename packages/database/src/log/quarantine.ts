/**
 * Keeps the replicated changes that this database could not apply, each with the reason, such as a violated CHECK. A
 * quarantined change counts as received, so it is not requested again. It is still forwarded to peers, because their
 * schema may accept it.
 *
 *   apply fails ─► quarantined ─┬─► retried after a schema change or on request ─► applied
 *                               ├─► later versions overwrite all its rows ─► discarded automatically
 *                               └─► discarded on request ─► still counts as received, but has no rows
 *
 * A change is one transaction: its writer (`origin`), sequence number (`version`), timestamp (`hlc`) and encoded rows
 * (`body`). The table stores a small local number, the origin's index, in place of the writer's long id.
 */
import { type Change, type Hlc, type OriginId, type Range, Ranges } from "@patina/base";
import type { Database, PreparedStatement } from "@patina/sqlite";
import type { Mirror } from "../sqlite/transactions.ts";
import type { Origins } from "./origins.ts";
import { tablesNamed } from "../rows/body-codec.ts";

export interface QuarantinedChange {
  readonly origin: OriginId;
  readonly version: number;
  readonly hlc: Hlc;
  readonly reason: string;
  /** The tables that it writes, as far as its bytes can be read. */
  readonly tables: readonly string[];
  readonly bytes: number;
}

/** Identifies one change. As a cursor, it is the last change of a page, after which the next page begins. */
export interface QuarantineCursor {
  readonly origin: OriginId;
  readonly version: number;
}

/** Only this many bytes of each change are searched for table names, so that listing the quarantine stays cheap. */
const SEARCHED_BYTES_MAX = 16 << 10;

export class Quarantine implements Mirror {
  readonly #origins: Origins;
  /** Counted at the first request and updated from then on, since counting reads the whole table. */
  #size: { readonly count: number; readonly bytes: number } | undefined;
  readonly #put: PreparedStatement;
  readonly #drop: PreparedStatement;
  readonly #read: PreparedStatement;
  readonly #summaryPage: PreparedStatement;
  readonly #changePage: PreparedStatement;
  readonly #measure: PreparedStatement;
  readonly #bodySize: PreparedStatement;
  readonly #oldest: PreparedStatement;
  readonly #versions: PreparedStatement;

  constructor(db: Database, origins: Origins) {
    this.#origins = origins;
    const raw = (sql: string): PreparedStatement => db.prepare(sql).raw().safeIntegers(true);
    const pageClause = "FROM _patina_quarantine WHERE (origin, version) > (?, ?) ORDER BY origin, version LIMIT ?";
    this.#put = db.prepare("INSERT INTO _patina_quarantine VALUES (?, ?, ?, ?, ?)");
    this.#drop = db.prepare("DELETE FROM _patina_quarantine WHERE origin = ? AND version = ?");
    this.#read = raw("SELECT hlc, body FROM _patina_quarantine WHERE origin = ? AND version = ?");
    this.#summaryPage = raw(
      `SELECT origin, version, hlc, reason, length(body), coalesce(substr(body, 1, ${SEARCHED_BYTES_MAX}), x'') ${pageClause}`,
    );
    this.#changePage = raw(`SELECT origin, version, hlc, body ${pageClause}`);
    this.#versions = db.prepare("SELECT version FROM _patina_quarantine WHERE origin = ?").pluck();
    this.#measure = db.prepare(
      "SELECT count(*) AS count, coalesce(sum(length(body)), 0) AS bytes FROM _patina_quarantine",
    );
    this.#oldest = db.prepare("SELECT min(hlc) FROM _patina_quarantine").pluck().safeIntegers(true);
    this.#bodySize = db.prepare("SELECT length(body) FROM _patina_quarantine WHERE origin = ? AND version = ?").pluck();
  }

  /** Adds a change. Call it inside the transaction that records it as received. `origin` is the local index. */
  put(origin: number, { version, hlc, body }: Change, reason: string): void {
    this.discardByIndex(origin, version);
    const { count, bytes } = this.#currentSize();
    this.#put.run(origin, version, hlc, reason, body);
    this.#size = { count: count + 1, bytes: bytes + body.length };
  }

  /** Removes a change, given its origin's local index. Returns false if the change is not in quarantine. */
  discardByIndex(origin: number, version: number): boolean {
    const { count, bytes } = this.#currentSize();
    const removedBytes = count === 0 ? undefined : (this.#bodySize.get(origin, version) as number | undefined);
    if (removedBytes === undefined) return false;
    this.#drop.run(origin, version);
    this.#size = { count: count - 1, bytes: bytes - removedBytes };
    return true;
  }

  /** Like `discardByIndex`, but takes the origin's id instead of its index. */
  discard({ origin, version }: QuarantineCursor): boolean {
    const index = this.#origins.knownIndex(origin);
    return index !== undefined && this.discardByIndex(index, version);
  }

  get count(): number {
    return this.#currentSize().count;
  }

  get bytes(): number {
    return this.#currentSize().bytes;
  }

  /**
   * Limits the cutoff for purging tombstones to the timestamp of the oldest quarantined change. That change may still
   * be retried here or applied by a peer, and would bring a deleted row back if the newer tombstone were gone.
   */
  capAtOldest(before: Hlc): Hlc {
    if (this.count === 0) return before;
    const oldest = this.#oldest.get() as Hlc;
    return oldest < before ? oldest : before;
  }

  /** Discards the cached size, which a rollback may have made wrong. */
  reload(): void {
    this.#size = undefined;
  }

  /** Called before each commit. There is nothing to flush, because every method writes to the table directly. */
  flush(): void {}

  #currentSize(): { readonly count: number; readonly bytes: number } {
    this.#size ??= this.#measure.get() as { count: number; bytes: number };
    return this.#size;
  }

  /** An origin's quarantined versions. */
  versions(origin: OriginId): Ranges {
    if (this.count === 0) return Ranges.empty; // A snapshot asks about every origin that the region has ever had.
    const index = this.#origins.knownIndex(origin);
    if (index === undefined) return Ranges.empty;
    return Ranges.from((this.#versions.all(index) as number[]).map((version): Range => [version, version]));
  }

  /** A quarantined version with its bytes, to send to a peer. */
  read(origin: OriginId, index: number, version: number): Change | undefined {
    const row = this.#read.get(index, version) as [hlc: bigint, body: Buffer] | undefined;
    return row && { origin, version, hlc: row[0], body: row[1] };
  }

  /** A page of quarantined changes without their bytes, by origin and version. */
  list(after: QuarantineCursor | undefined, limit: number): QuarantinedChange[] {
    type Row = [origin: bigint, version: bigint, hlc: Hlc, reason: string, bytes: bigint, startOfBody: Buffer];
    return (this.#summaryPage.all(...this.#cursorParams(after), limit) as Row[]).map(
      ([origin, version, hlc, reason, bytes, start]) => ({
        origin: this.#origins.originOf(Number(origin)),
        version: Number(version),
        hlc,
        reason,
        tables: tablesNamed(start),
        bytes: Number(bytes),
      }),
    );
  }

  /** The next changes with their bytes, at most `changesMax`. */
  next(after: QuarantineCursor | undefined, changesMax: number): Change[] {
    const rows = this.#changePage.all(...this.#cursorParams(after), changesMax) as [bigint, bigint, bigint, Buffer][];
    return rows.map(([origin, version, hlc, body]) => {
      return { origin: this.#origins.originOf(Number(origin)), version: Number(version), hlc, body };
    });
  }

  /** Converts a cursor to an origin's index and a version. The index -1 sorts first, and so selects the first page. */
  #cursorParams(after: QuarantineCursor | undefined): [number, number] {
    if (after === undefined) return [-1, 0];
    return [this.#origins.knownIndex(after.origin) ?? -1, after.version];
  }
}
