/**
 * Purges tombstones, the records of deleted rows, in small batches during the database's maintenance. A tombstone may
 * be purged once its version is stable, which means that every member has it. Old tombstones are then always purged,
 * and newer ones too if there are too many, oldest first.
 *
 * The following are kept:
 * - The latest purged timestamp of each app, so that the app's entry in the global index never seems to become older.
 * - The latest purged version of each origin, which tells a replica that lacks this version to merge all rows.
 * - The tombstones of rows that arrived in a merge without their version, because the version vector does not show that
 *   such a row was ever received.
 * - The tombstones of rows that have changed their owner. A member without the tombstone would recreate the row in
 *   epoch 0 (no change of owner yet), and that write would lose to the other members' tombstones.
 */
import { coversHeads, greatestHeads, type Heads, type Hlc, type OriginId } from "@patina/base";
import type { Database, PreparedStatement } from "@patina/sqlite";
import { readMeta, writeMeta } from "../tables/layout.js";
import { raiseAppHigh } from "../rows/app-high.js";
import { rowId } from "../rows/row-codec.js";
import { dropMark } from "../rows/ownership-marks.js";
import { dropTombstone } from "../rows/tombstones.js";

/** Counts the tombstones that one pass has kept. */
interface PassCounts {
  count: number;
  /** Tombstones that are never purged. They are not included in `count`. */
  forEver: number;
  /** Tombstones that no member needs, and that were kept only because there was room. */
  unneeded: number;
  /** The oldest timestamp among the unneeded tombstones. */
  oldest: Hlc;
}

const noneKept = (): PassCounts => ({ count: 0, forEver: 0, unneeded: 0, oldest: 1n << 63n });

/** Key in `_patina_meta`: see `TombstoneCollector.horizon`. */
const HORIZON = "horizon";
/**
 * Fills in the horizon for a file from the first release, which purged tombstones without recording their timestamps.
 * None of them can be later than the latest timestamp that the database has seen.
 */
const BACKFILL_HORIZON = `
  INSERT INTO _patina_meta SELECT '${HORIZON}', coalesce(max(hlc), 0) FROM _patina_origins
  WHERE EXISTS (SELECT 1 FROM _patina_collected) AND NOT EXISTS (SELECT 1 FROM _patina_meta WHERE key = '${HORIZON}')
  HAVING count(*) > 0`;

/** Key in `_patina_meta`: see `TombstoneCollector.settled`. */
const SETTLED = "settled";
/**
 * Fills in the settled versions for a file from a release that did not record them. It uses the versions that the
 * database holds now, which include all that it held when it purged.
 */
const BACKFILL_SETTLED = `
  INSERT OR REPLACE INTO _patina_meta SELECT '${SETTLED}', json_group_object(origin, head) FROM _patina_origins
  HAVING count(*) > 0`;
const PURGED_VERSIONS =
  "SELECT known.origin, gone.version FROM _patina_collected AS gone JOIN _patina_origins AS known ON known.idx = gone.origin";

/** The versions that the replica holds when a pass begins. */
export interface Held {
  readonly heads: Heads;
  /** The `rowId`s of the rows that arrived in a merge and whose version is not held yet. */
  readonly unheld: ReadonlySet<string>;
}

type Row = [
  tbl: string,
  key: Buffer,
  hlc: Hlc,
  origin: bigint,
  version: bigint,
  app: string | null,
  hasChangedOwner: bigint,
];

export class TombstoneCollector {
  readonly #db: Database;
  readonly #readBatch: PreparedStatement;
  readonly #noteCollected: PreparedStatement;
  readonly #readAtOffset: PreparedStatement;
  /** The latest stable version of each origin, keyed by the origin's local index. */
  #stable: ReadonlyMap<number, number> = new Map();
  #held: Held = { heads: new Map(), unheld: new Set() };
  /** Tombstones older than `#before` are purged. Those older than `#beforeIfMany` are purged if there are too many. */
  #before: Hlc = 0n;
  #beforeIfMany: Hlc = 0n;
  readonly #keptMax: number;
  /** How much older than `#beforeIfMany` a tombstone may be without being purged. Undefined if all tombstones fit. */
  #retention: Hlc | undefined;
  /** What the current pass has kept so far. */
  #kept = noneKept();
  /** The number of tombstones that are never purged, as counted by the last pass. */
  #keptForEver = 0;
  /** Where the current pass continues; undefined between passes. */
  #cursor: readonly [tbl: string, key: Uint8Array] | undefined;
  /** The latest timestamp among the tombstones that the current batch has purged. */
  #latestPurged: Hlc = 0n;
  /** Increases whenever more may have been purged, so that callers can invalidate their caches. */
  revision = 0;

  /** `keptMax` is the number of tombstones above which the oldest unneeded ones are purged early. */
  constructor(db: Database, keptMax: number) {
    this.#db = db;
    this.#keptMax = keptMax;
    db.exec(BACKFILL_HORIZON);
    const purged = new Map(db.prepare(PURGED_VERSIONS).raw().all() as [OriginId, number][]);
    // Every purged version should be among the settled ones. If it is not, an earlier release did the purging.
    if (!coversHeads(this.settled(), purged)) db.exec(BACKFILL_SETTLED);
    // The last column tells whether the row has changed its owner, in which case its mark has a hand-over timestamp.
    this.#readBatch = db
      .prepare(
        `SELECT tbl, key, hlc, origin, version, app, EXISTS (
           SELECT 1 FROM _patina_marks AS mark
           WHERE mark.tbl = dead.tbl AND mark.key = dead.key AND mark.epoch = dead.epoch AND mark.hlc IS NOT NULL)
         FROM _patina_tombstones AS dead WHERE (tbl, key) > (?, ?)
         ORDER BY tbl, key LIMIT ?`,
      )
      .raw()
      .safeIntegers(true);
    this.#readAtOffset = db.prepare("SELECT 1 FROM _patina_tombstones LIMIT 1 OFFSET CAST(? AS INTEGER)");
    this.#noteCollected = db.prepare(
      "INSERT INTO _patina_collected VALUES (?, ?) ON CONFLICT DO UPDATE SET version = max(version, excluded.version)",
    );
  }

  /** Whether a pass is running and is not paused. */
  get isDue(): boolean {
    return this.#cursor !== undefined && this.#stable.size > 0;
  }

  /** Whether there are more than `keptMax / 2` tombstones, not counting those that are never purged. */
  get isHalfFull(): boolean {
    return this.#readAtOffset.get(this.#keptForEver + Math.floor(this.#keptMax / 2)) !== undefined;
  }

  /** Suspends the current pass until the next call of `begin`. */
  pause(): void {
    this.#stable = new Map();
  }

  /**
   * Starts a pass, or updates the limits of the running pass. Tombstones of `stable` versions are purged if they are
   * older than `before`, or older than `beforeIfMany` when there are too many.
   */
  begin(stable: ReadonlyMap<number, number>, before: Hlc, beforeIfMany: Hlc, held: Held): void {
    this.#held = held;
    this.#stable = stable;
    this.#before = before;
    this.#beforeIfMany = beforeIfMany;
    this.#cursor ??= ["", new Uint8Array()];
  }

  /** Checks up to `rowsMax` tombstones, and purges those that qualify. Call it inside a transaction. */
  sweep(rowsMax: number): void {
    if (this.#cursor === undefined) return;
    const rows = this.#readBatch.all(...this.#cursor, rowsMax) as Row[];
    this.#latestPurged = 0n;
    for (const row of rows) {
      const isUnneeded = this.#isUnneeded(row);
      if (isUnneeded && this.#isOld(row)) this.#drop(row);
      else this.#keep(row, isUnneeded);
    }
    if (this.#latestPurged > 0n) this.raiseHorizon(this.#latestPurged, this.#held.heads);
    const last = rows.at(-1);
    this.#cursor = last === undefined || rows.length < rowsMax ? undefined : [last[0], last[1]];
    if (this.#cursor === undefined) this.#updateRetention();
  }

  /**
   * Whether the tombstone has reached the normal age for purging, or the lower age that applies if there are too many.
   */
  #isOld([, , hlc]: Row): boolean {
    return hlc < this.#before || (this.#retention !== undefined && hlc < this.#beforeIfMany - this.#retention);
  }

  /** Whether no member needs the tombstone. It may still be kept for replicas that start from a checkpoint. */
  #isUnneeded([tbl, key, hlc, origin, version, , hasChangedOwner]: Row): boolean {
    if (hasChangedOwner !== 0n || hlc >= this.#beforeIfMany) return false;
    if (this.#held.unheld.size > 0 && this.#held.unheld.has(rowId(tbl, key))) return false;
    return Number(version) <= (this.#stable.get(Number(origin)) ?? 0);
  }

  /** Counts a kept tombstone. Permanent ones do not count towards the limit, or they would crowd out all others. */
  #keep([, , hlc, , , , hasChangedOwner]: Row, isUnneeded: boolean): void {
    if (hasChangedOwner !== 0n) {
      this.#kept.forEver++;
      return;
    }
    this.#kept.count++;
    if (!isUnneeded) return;
    this.#kept.unneeded++;
    if (hlc < this.#kept.oldest) this.#kept.oldest = hlc;
  }

  /** Estimates from the last pass how long tombstones can be kept within the limit, assuming a steady deletion rate. */
  #updateRetention(): void {
    const { count, unneeded, oldest, forEver } = this.#kept;
    this.#keptForEver = forEver;
    this.#kept = noneKept();
    const roomForUnneeded = Math.max(0, this.#keptMax - (count - unneeded));
    // If only half of the unneeded tombstones fit, for example, keep the newer half of the period that they span.
    this.#retention =
      unneeded <= roomForUnneeded
        ? undefined
        : ((this.#beforeIfMany - oldest) * BigInt(roomForUnneeded)) / BigInt(unneeded);
  }

  /** Records that a tombstone of this version has been purged. Call it inside a transaction. */
  recordPurged(origin: number | bigint, version: number | bigint): void {
    this.revision++;
    this.#noteCollected.run(origin, version);
  }

  /** The latest timestamp of any purged tombstone. */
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
    if (!coversHeads(settledSoFar, settled))
      writeMeta(this.#db, SETTLED, JSON.stringify(Object.fromEntries(greatestHeads(settledSoFar, settled))));
    if (horizon > this.horizon) writeMeta(this.#db, HORIZON, String(horizon));
  }

  #drop([tbl, key, hlc, origin, version, app]: Row): void {
    if (hlc > this.#latestPurged) this.#latestPurged = hlc;
    this.recordPurged(origin, version);
    if (app !== null) raiseAppHigh(this.#db, tbl, app, hlc);
    dropTombstone(this.#db, tbl, key);
    dropMark(this.#db, tbl, key);
  }
}

export function horizonOf(db: Database): Hlc {
  return BigInt(readMeta(db, HORIZON) ?? 0);
}
