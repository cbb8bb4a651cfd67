/** Reads the index rows for the map from this agent's database. */
import { must, type SqlValue } from "@patina/base";
import type { PageEnd, PlacementsPage, RibRows, StoredPlacement, StoredRegion } from "@patina/placement";
import { decodeKey, encodeKey, type SqliteStore } from "@patina/database";
import { Slices } from "@patina/system";

/** Selects one region. The region is the last part of the key, and there may be many rows of others. */
const WITHDRAWN = `SELECT key, epoch, hlc FROM _patina_tombstones
  WHERE tbl = 'placements' AND key > ? AND substr(key, ?) = ? ORDER BY key LIMIT ?`;

/** A removed row, whose stamp still outranks older ones. */
export interface WithdrawnRow {
  readonly app: string;
  readonly epoch: SqlValue;
  readonly hlc: SqlValue;
}

/** In a placement, `epoch` is the region's generation, and `hlc` its high-water mark. */
const CLOCK = `_patina_epoch, _patina_hlc, (SELECT origin FROM _patina_origins WHERE idx = _patina_origin)`;
const PLACEMENTS = `SELECT app, region, class, ${CLOCK} FROM _patina_rows_placements`;
const REGIONS = `SELECT region, generation, heartbeat_ms, apis, location, apps, ${CLOCK} FROM _patina_rows_regions`;

const SEPARATOR = "\x1f";
const FIELDS = 6;
const WHOLE = /^\d+$/;
/**
 * Rows as one text, since handing each value to JavaScript takes twice as long as finding its row. They come in the order of the key,
 * whose index gives the range. The count leaves out rows with a blob for a name, or text for a number: both sort after the given bounds.
 */
const AS_TEXT = `SELECT count(*) FILTER (WHERE region < x'' AND _patina_epoch < 1e19 AND _patina_hlc < 1e19),
  group_concat(concat_ws('${SEPARATOR}', app, region, class, _patina_epoch, _patina_hlc, _patina_origin), '${SEPARATOR}')
  FROM _patina_rows_placements`;
const ORIGIN = "SELECT origin FROM _patina_origins WHERE idx = ?";

const NAMES = "SELECT rowid, app FROM _patina_rows_placements WHERE region = ? AND rowid > ? ORDER BY rowid LIMIT ?";

/** Rows of all regions that one step passes in search of one region's rows. */
const PASSED_PER_STEP = 5000;

interface Bound {
  readonly sql: string;
  readonly params: readonly SqlValue[];
}

/** Cached region names. Dozens are normal; further ones are not cached. */
const NAMES_MAX = 1000;

export class StoreRows implements RibRows {
  readonly #store: SqliteStore;
  /** Millions of rows share a few region names, so each name is stored once. */
  readonly #names = new Map<SqlValue, string>();

  constructor(store: SqliteStore) {
    this.#store = store;
  }

  placements(app: string): readonly StoredPlacement[] {
    return this.#store.read(`${PLACEMENTS} WHERE app = ? ORDER BY region`, [app]).map(this.#placementOf);
  }

  placementsPage(after: PageEnd | undefined, appsMax: number): PlacementsPage {
    const from = after === undefined ? { sql: "TRUE", params: [] } : bound(">", after);
    const next = this.#endOf(from, appsMax);
    if (next === undefined) return { rows: [], next };
    const to = bound("<=", next);
    const [range, params] = [`${from.sql} AND ${to.sql}`, [...from.params, ...to.params]];
    const page = `${PLACEMENTS} WHERE ${range} ORDER BY app, region`;
    const quick = next.isText ? this.#inOneText(range, params) : undefined;
    return { rows: quick ?? this.#store.read(page, params).map(this.#placementOf), next };
  }

  /** Undefined if a row is so damaged that the text would not give it back. */
  #inOneText(range: string, params: readonly SqlValue[]): StoredPlacement[] | undefined {
    const [[count, text] = []] = this.#store.read(`${AS_TEXT} WHERE ${range}`, params);
    const fields = String(text).split(SEPARATOR);
    if (fields.length !== Number(count) * FIELDS) return undefined;
    const origins = new Map<string, SqlValue>();
    const rows: StoredPlacement[] = [];
    for (let at = 0; at < fields.length; at += FIELDS) {
      const [epoch = "", hlc = "", index = ""] = [fields[at + 3], fields[at + 4], fields[at + 5]];
      if (!WHOLE.test(epoch) || !WHOLE.test(hlc)) return undefined;
      if (!origins.has(index)) origins.set(index, this.#store.read(ORIGIN, [index])[0]?.[0] ?? null);
      rows.push({
        app: fields[at] ?? null,
        region: this.#nameOf(fields[at + 1] ?? null),
        class: fields[at + 2] ?? null,
        epoch: BigInt(epoch),
        hlc: BigInt(hlc),
        origin: origins.get(index) ?? null,
      });
    }
    return rows;
  }

  /**
   * A region's rows of the next apps after `after`, ordered by app; from the start without it. No index has that order, so it goes
   * through the rows of all regions, in steps.
   */
  async placementsOf(region: string, after: string | undefined, rowsMax: number): Promise<StoredPlacement[]> {
    const slices = new Slices();
    const rows: StoredPlacement[] = [];
    let from: Bound = { sql: `app ${after === undefined ? ">=" : ">"} ?`, params: [after ?? ""] };
    for (; rows.length < rowsMax; await slices.next()) {
      const end = this.#endOf(from, PASSED_PER_STEP);
      if (end === undefined) break;
      const to = bound("<=", end);
      const page = `${PLACEMENTS} WHERE ${from.sql} AND ${to.sql} AND +region = ? ORDER BY app LIMIT ?`;
      const params = [...from.params, ...to.params, region, BigInt(rowsMax - rows.length)];
      rows.push(...this.#store.read(page, params).map(this.#placementOf));
      from = bound(">", end);
    }
    return rows;
  }

  /** The numbers and apps of a region's next rows, in the order of the table. */
  namesOf(region: string, after: bigint, rowsMax: number): (readonly [number: bigint, app: string])[] {
    return this.#store
      .read(NAMES, [region, after, BigInt(rowsMax)])
      .map(([number, app]) => [number as bigint, String(app)]);
  }

  /** The row with a number that `namesOf` has just returned. */
  placementAt(number: bigint): StoredPlacement {
    return this.#placementOf(must(this.#store.read(`${PLACEMENTS} WHERE rowid = ?`, [number])[0], "a row"));
  }

  /** The region's removed rows that are not yet forgotten, in pages. */
  *withdrawn(region: string, rowsMax: number, afterApp?: string): Generator<readonly WithdrawnRow[], void, undefined> {
    const end = encodeKey([region]);
    let after: SqlValue = afterApp === undefined ? new Uint8Array() : encodeKey([afterApp, region]);
    for (let isLast = false; !isLast;) {
      const rows = this.#store.read(WITHDRAWN, [after, BigInt(-end.length), end, BigInt(rowsMax)]);
      yield rows.flatMap(([key, epoch = null, hlc = null]) => {
        if (!(key instanceof Uint8Array)) return [];
        const [app, of] = decodeKey(key, key.length);
        return of === region ? [{ app: String(app), epoch, hlc }] : [];
      });
      after = rows.at(-1)?.[0] ?? after;
      isLast = rows.length < rowsMax;
    }
  }

  regions(region?: string): readonly StoredRegion[] {
    const rows =
      region === undefined
        ? this.#store.read(`${REGIONS} ORDER BY region`)
        : this.#store.read(`${REGIONS} WHERE region = ?`, [region]);
    return rows.map(regionOf);
  }

  /** The app of the last of the next `rowsMax` rows; undefined if there is none. */
  #endOf(from: Bound, rowsMax: number): PageEnd | undefined {
    const apps = `FROM _patina_rows_placements WHERE ${from.sql}`;
    const last = `coalesce((SELECT app ${apps} ORDER BY app LIMIT 1 OFFSET ${rowsMax - 1}), (SELECT max(app) ${apps}))`;
    const lastApp = `SELECT typeof(app) = 'text', CAST(app AS BLOB) FROM (SELECT ${last} AS app)`;
    const [[isText, name = null] = []] = this.#store.read(lastApp, [...from.params, ...from.params]);
    return name === null ? undefined : { name, isText: isText === 1n };
  }

  readonly #placementOf = ([app, region = null, cls, epoch, hlc, origin]: readonly SqlValue[]): StoredPlacement => {
    return { app, region: this.#nameOf(region), class: cls, epoch, hlc, origin } as StoredPlacement;
  };

  #nameOf(region: SqlValue): SqlValue {
    const known = this.#names.get(region);
    if (known !== undefined) return known;
    if (typeof region === "string" && this.#names.size < NAMES_MAX) this.#names.set(region, region);
    return region;
  }
}

/** Compares bytes, because decoding changes a name that is invalid UTF-8, and paging would never get past it. */
function bound(comparison: ">" | "<=", { name, isText }: PageEnd): Bound {
  return { sql: `app ${comparison} ${isText ? "CAST(? AS TEXT)" : "?"}`, params: [name] };
}

function regionOf(row: readonly SqlValue[]): StoredRegion {
  const [region, generation, heartbeatMs, apis, location, apps, epoch, hlc, origin] = row;
  return { region, generation, heartbeatMs, apis, location, apps, epoch, hlc, origin } as StoredRegion;
}
