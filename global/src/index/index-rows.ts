/**
 * Reads the global index from a router's database. The index has one "placement" row for each app in each region, and
 * one heartbeat row per region. The router loads all rows into memory, and each region reads its own rows back to check
 * them. There can be millions of rows, so they are read in pages.
 *
 * Values are returned unvalidated, so that the router can quarantine a damaged row.
 */
import { must, type SqlValue } from "@patina/base";
import { decodeKey, encodeKey, type ReplicatedDatabase } from "@patina/database";
import type { PageEnd, PlacementsPage, MemoryIndexRows, StoredPlacement, StoredRegion } from "@patina/router";
import { Slices } from "@patina/system";
import { readPlacementsFast } from "./fast-placements.ts";
import { RegionNames } from "./region-names.ts";

/**
 * Selects a page of one region's tombstones. A key is the encoded pair `[app, region]`, so the keys of one region all
 * end in the same bytes. `substr` compares those bytes, which avoids decoding the many keys of other regions.
 */
const TOMBSTONES = `SELECT key, epoch, hlc FROM _patina_tombstones
  WHERE tbl = 'placements' AND key > ? AND substr(key, ?) = ? ORDER BY key LIMIT ?`;

/** The tombstone of an app that has left a region. Its timestamp still wins against older writes. */
export interface WithdrawnRow {
  readonly app: string;
  readonly epoch: SqlValue;
  readonly hlc: SqlValue;
}

/**
 * The columns that decide which of two writes is newer. In a placement, `epoch` rises when the region is restored from
 * a backup, and `hlc` is the time of the app's latest change in the region. `origin` identifies the writer's database.
 */
const VERSION = `_patina_epoch, _patina_hlc, (SELECT origin FROM _patina_origins WHERE idx = _patina_origin)`;
const PLACEMENTS = `SELECT app, region, class, ${VERSION} FROM _patina_rows_placements`;
const REGIONS = `SELECT region, generation, heartbeat_ms, apis, location, apps, ${VERSION} FROM _patina_rows_regions`;

const NAMES = "SELECT rowid, app FROM _patina_rows_placements WHERE region = ? AND rowid > ? ORDER BY rowid LIMIT ?";

/** How many rows `placementsOf` scans in one step. Rows of other regions count too. */
const SCANNED_PER_STEP = 5000;

/** One end of a range of app names, as an SQL condition such as `app > ?`. */
interface Bound {
  readonly sql: string;
  readonly params: readonly SqlValue[];
}

export class IndexRows implements MemoryIndexRows {
  readonly #database: ReplicatedDatabase;
  /** Millions of rows share a few region names, so each name is stored once. */
  readonly #regionNames = new RegionNames();

  constructor(database: ReplicatedDatabase) {
    this.#database = database;
  }

  // The next two methods supply the router's in-memory index.

  placements(app: string): readonly StoredPlacement[] {
    return this.#database.read(`${PLACEMENTS} WHERE app = ? ORDER BY region`, [app]).map(this.#toPlacement);
  }

  /**
   * Reads the next `rowsWanted` rows in order of app name. The page grows to include all rows of its last app, so that
   * no app is split. To continue, pass the result's `next` as `after`. `next` is undefined once no rows remain.
   */
  placementsPage(after: PageEnd | undefined, rowsWanted: number): PlacementsPage {
    const from = after === undefined ? { sql: "TRUE", params: [] } : whereApp(">", after);
    const next = this.#findPageEnd(from, rowsWanted);
    if (next === undefined) return { rows: [], next };
    const to = whereApp("<=", next);
    const range = `${from.sql} AND ${to.sql}`;
    const params = [...from.params, ...to.params];
    const pageSql = `${PLACEMENTS} WHERE ${range} ORDER BY app, region`;
    // `readPlacementsFast` returns the same rows as `pageSql`, but cannot read a damaged app name that is a blob.
    // SQLite sorts blobs after all text, so if the page's last name is text, the page contains no blob.
    const fastRows = next.isText ? readPlacementsFast(this.#database, range, params, this.#regionNames) : undefined;
    return { rows: fastRows ?? this.#database.read(pageSql, params).map(this.#toPlacement), next };
  }

  // The next four methods let a region read its own rows back.

  /**
   * Reads a region's rows in order of app name, starting after the app `after`, if given. No SQL index sorts one
   * region's rows by name, so this method scans the rows of all regions. It lets other work run between the steps.
   */
  async placementsOf(region: string, after: string | undefined, rowsMax: number): Promise<StoredPlacement[]> {
    const timeSlices = new Slices();
    const rows: StoredPlacement[] = [];
    let from: Bound = { sql: `app ${after === undefined ? ">=" : ">"} ?`, params: [after ?? ""] };
    while (rows.length < rowsMax) {
      const end = this.#findPageEnd(from, SCANNED_PER_STEP);
      if (end === undefined) break;
      const to = whereApp("<=", end);
      // The unary `+` keeps SQLite from using the index on `region`, so that it scans only this range of apps.
      const pageSql = `${PLACEMENTS} WHERE ${from.sql} AND ${to.sql} AND +region = ? ORDER BY app LIMIT ?`;
      const params = [...from.params, ...to.params, region, BigInt(rowsMax - rows.length)];
      rows.push(...this.#database.read(pageSql, params).map(this.#toPlacement));
      from = whereApp(">", end);
      await timeSlices.yieldToRequests();
    }
    return rows;
  }

  /** Lists the rowids and app names of a region's rows, in rowid order, starting after the rowid `after`. */
  rowidsAndAppsOf(region: string, after: bigint, rowsMax: number): (readonly [number: bigint, app: string])[] {
    return this.#database
      .read(NAMES, [region, after, BigInt(rowsMax)])
      .map(([rowid, app]) => [rowid as bigint, String(app)]);
  }

  /** Reads the row with a rowid that `rowidsAndAppsOf` has just returned. */
  placementAt(rowid: bigint): StoredPlacement {
    return this.#toPlacement(must(this.#database.read(`${PLACEMENTS} WHERE rowid = ?`, [rowid])[0], "a row"));
  }

  /** Yields the region's tombstones that have not been purged yet, in pages. */
  *tombstonePages(
    region: string,
    rowsMax: number,
    afterApp?: string,
  ): Generator<readonly WithdrawnRow[], void, undefined> {
    const keySuffix = encodeKey([region]);
    let after: SqlValue = afterApp === undefined ? new Uint8Array() : encodeKey([afterApp, region]);
    for (;;) {
      // With a negative start position, the query's `substr` counts from the end of the key.
      const rows = this.#database.read(TOMBSTONES, [after, BigInt(-keySuffix.length), keySuffix, BigInt(rowsMax)]);
      yield rows.flatMap(([key, epoch = null, hlc = null]) => {
        if (!(key instanceof Uint8Array)) return [];
        const [app, keyRegion] = decodeKey(key, key.length);
        // SQL has compared only the key's last bytes, so confirm the match on the decoded key.
        return keyRegion === region ? [{ app: String(app), epoch, hlc }] : [];
      });
      after = rows.at(-1)?.[0] ?? after;
      if (rows.length < rowsMax) return;
    }
  }

  /** Reads the heartbeat row of one region, or of all. */
  regions(region?: string): readonly StoredRegion[] {
    const rows =
      region === undefined
        ? this.#database.read(`${REGIONS} ORDER BY region`)
        : this.#database.read(`${REGIONS} WHERE region = ?`, [region]);
    return rows.map(toRegion);
  }

  /** Finds where a page ends: the app of the last of the next `rowsMax` rows. Undefined if no rows remain. */
  #findPageEnd(from: Bound, rowsMax: number): PageEnd | undefined {
    const fromRemainingRows = `FROM _patina_rows_placements WHERE ${from.sql}`;
    const endOfFullPage = `SELECT app ${fromRemainingRows} ORDER BY app LIMIT 1 OFFSET ${rowsMax - 1}`;
    const endOfTable = `SELECT max(app) ${fromRemainingRows}`;
    const lastApp = `coalesce((${endOfFullPage}), (${endOfTable}))`;
    // A damaged name may be a blob or invalid UTF-8. Decoding would alter such a name, so the next page would start at
    // the wrong place, and paging might never get past the row. The name is therefore kept as raw bytes, with its type.
    const typeAndBytesSql = `SELECT typeof(app) = 'text', CAST(app AS BLOB) FROM (SELECT ${lastApp} AS app)`;
    const paramsOfBothSubqueries = [...from.params, ...from.params];
    const [row] = this.#database.read(typeAndBytesSql, paramsOfBothSubqueries);
    const isText = row?.[0];
    const name = row?.[1] ?? null;
    return name === null ? undefined : { name, isText: isText === 1n };
  }

  readonly #toPlacement = ([app, region = null, cls, epoch, hlc, origin]: readonly SqlValue[]): StoredPlacement => {
    return { app, region: this.#regionNames.intern(region), class: cls, epoch, hlc, origin } as StoredPlacement;
  };
}

/** Builds a condition that compares `app` with a page's last name. The name's bytes get their original type back. */
function whereApp(comparison: ">" | "<=", { name, isText }: PageEnd): Bound {
  return { sql: `app ${comparison} ${isText ? "CAST(? AS TEXT)" : "?"}`, params: [name] };
}

function toRegion(row: readonly SqlValue[]): StoredRegion {
  const [region, generation, heartbeatMs, apis, location, apps, epoch, hlc, origin] = row;
  return { region, generation, heartbeatMs, apis, location, apps, epoch, hlc, origin } as StoredRegion;
}
