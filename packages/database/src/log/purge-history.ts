/**
 * Stores what a database must remember about the tombstones (records of deleted rows) that it has purged.
 *
 * Each writer (origin) numbers its transactions as versions. `Heads` maps each origin to its latest version.
 */
import { coversHeads, greatestHeads, type Heads, type Hlc, type OriginId } from "@patina/base";
import type { Database, PreparedStatement } from "@patina/sqlite";
import { readMeta, writeMeta } from "../tables/layout.js";

/**
 * The metadata key for the latest timestamp of any purged tombstone. A recreated row must get a later timestamp than
 * its deletion, even if the tombstone is gone.
 */
const HORIZON = "horizon";
/** The metadata key for the versions of each origin that this database had received in full when it purged. */
const SETTLED = "settled";

/**
 * `_patina_collected` has each origin's latest version with a purged tombstone. A replica that lacks this version can
 * no longer receive the deletion, and has to merge all rows instead. Origins are stored by their local index, `idx`.
 */
const PURGED_VERSIONS =
  "SELECT known.origin, gone.version FROM _patina_collected AS gone JOIN _patina_origins AS known ON known.idx = gone.origin";

/**
 * Fills in the horizon for a file from the first release, which purged tombstones without recording their timestamps.
 * None of them can be later than the latest timestamp that the database has seen.
 */
const BACKFILL_HORIZON = `
  INSERT INTO _patina_meta SELECT '${HORIZON}', coalesce(max(hlc), 0) FROM _patina_origins
  WHERE EXISTS (SELECT 1 FROM _patina_collected) AND NOT EXISTS (SELECT 1 FROM _patina_meta WHERE key = '${HORIZON}')
  HAVING count(*) > 0`;

/**
 * Fills in the settled versions for a file from a release that did not record them. It uses the versions that the
 * database holds now, which include all that it held when it purged.
 */
const BACKFILL_SETTLED = `
  INSERT OR REPLACE INTO _patina_meta SELECT '${SETTLED}', json_group_object(origin, head) FROM _patina_origins
  HAVING count(*) > 0`;

export class PurgeHistory {
  readonly #db: Database;
  readonly #storePurgedVersion: PreparedStatement;
  /** Increases whenever more may have been purged, so that callers can invalidate their caches. */
  revision = 0;

  constructor(db: Database) {
    this.#db = db;
    db.exec(BACKFILL_HORIZON);
    const purged = new Map(db.prepare(PURGED_VERSIONS).raw().all() as [OriginId, number][]);
    // Every purged version should be among the settled ones. If it is not, an earlier release did the purging.
    if (!coversHeads(this.settled(), purged)) db.exec(BACKFILL_SETTLED);
    this.#storePurgedVersion = db.prepare(
      "INSERT INTO _patina_collected VALUES (?, ?) ON CONFLICT DO UPDATE SET version = max(version, excluded.version)",
    );
  }

  /** Records that a tombstone of this version has been purged. Call it inside a transaction. */
  recordPurged(originIndex: number | bigint, version: number | bigint): void {
    this.revision++;
    this.#storePurgedVersion.run(originIndex, version);
  }

  /** The latest timestamp of any purged tombstone, or 0 if none was purged. */
  get horizon(): Hlc {
    return horizonOf(this.#db);
  }

  /** Returns the versions that the replica held in full when it purged tombstones. */
  settled(): Heads {
    return new Map(Object.entries(JSON.parse(readMeta(this.#db, SETTLED) ?? "{}") as Record<OriginId, number>));
  }

  /** Advances the horizon and the settled versions after a purge. Call it inside a transaction. */
  raiseHorizon(horizon: Hlc, settled: Heads): void {
    this.revision++;
    const settledSoFar = this.settled();
    const hasNewerVersions = !coversHeads(settledSoFar, settled);
    if (hasNewerVersions)
      writeMeta(this.#db, SETTLED, JSON.stringify(Object.fromEntries(greatestHeads(settledSoFar, settled))));
    if (horizon > this.horizon) writeMeta(this.#db, HORIZON, String(horizon));
  }
}

export function horizonOf(db: Database): Hlc {
  return BigInt(readMeta(db, HORIZON) ?? 0);
}
