/**
 * A deleted row leaves a tombstone, which is eventually purged. A replica that was away until then can no longer be
 * sent the deletion. This file stores three facts about past purges, with which such a replica can still catch up.
 *
 * Each writer (origin) numbers its transactions (versions). Suppose that a writer's version 9 deleted a row at 10:00,
 * and that this database had the writer's versions 1-40 when it purged the tombstone. The _horizon_ is then 10:00, the
 * writer's _purged version_ (in `_patina_collected`) is 9, and its _settled version_ is 40.
 */
import { coversHeads, greatestHeads, type Heads, type Hlc, type OriginId } from "@patina/base";
import type { Database, PreparedStatement } from "@patina/sqlite";
import { readMeta, writeMeta } from "../tables/layout.ts";

/**
 * The metadata key of the horizon, the latest timestamp of any purged tombstone. A recreated row must get a later
 * timestamp than its deletion, even if the tombstone is gone.
 */
const HORIZON = "horizon";
/**
 * The metadata key of the settled versions. If a settled version wrote a row that this database now lacks, a peer can
 * conclude that the row was deleted.
 */
const SETTLED = "settled";

/**
 * Selects each origin's latest purged version. A replica that lacks this version can no longer receive the deletion,
 * and has to merge all rows instead. The join converts an origin's local index, `idx`, to its id.
 */
const PURGED_VERSIONS =
  "SELECT known.origin, gone.version FROM _patina_collected AS gone JOIN _patina_origins AS known ON known.idx = gone.origin";

/**
 * Fills in the horizon for a file from the first release, which purged tombstones without recording their timestamps.
 * No purged tombstone can be later than the latest timestamp that the database has seen.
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
    // This release never lets a purged version exceed the settled version. An excess shows an earlier release's purge.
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
    return readLatestPurgedTimestamp(this.#db);
  }

  /** Returns each origin's settled version. */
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

export function readLatestPurgedTimestamp(db: Database): Hlc {
  return BigInt(readMeta(db, HORIZON) ?? 0);
}
