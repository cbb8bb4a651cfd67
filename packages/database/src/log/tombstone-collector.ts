/**
 * Purges tombstones, the records of deleted rows. `begin` starts a pass over all of them, and each call of `sweep`
 * handles one batch. A tombstone is in one of three groups:
 *
 * - _permanent_, if its row has ever changed its owner;
 * - _needed_, mainly while it is very recent, or some member has not received the deletion;
 * - _unneeded_. It is purged after the normal retention period, or sooner if there are too many tombstones.
 *
 * The base class records what has been purged, so that replicas that missed a deletion can be recognised.
 */
import type { Heads, Hlc } from "@patina/base";
import type { Database, PreparedStatement } from "@patina/sqlite";
import { raiseAppTimestamp } from "../rows/app-high.ts";
import { rowId } from "../rows/row-codec.ts";
import { deleteOwnershipMark } from "../rows/ownership-marks.ts";
import { dropTombstone } from "../rows/tombstones.ts";
import { PurgeHistory } from "./purge-history.ts";
import { TombstoneQuota } from "./tombstone-quota.ts";

/** What this replica has received when a pass begins. Each writer (origin) numbers its transactions (versions). */
export interface Held {
  /** For each writer, the number up to which all its transactions have arrived. It is recorded with each purge. */
  readonly heads: Heads;
  /** The `rowId`s of rows that were copied from a peer's snapshot, and whose transactions have not arrived yet. */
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

export class TombstoneCollector extends PurgeHistory {
  readonly #db: Database;
  readonly #readBatch: PreparedStatement;
  readonly #readAtOffset: PreparedStatement;
  /** Counts the tombstones that each pass keeps, and shortens their retention if there are too many. */
  readonly #quota: TombstoneQuota;
  /** By writer, the latest version that every member has received. It is empty during a pause. */
  #versionsAtAllMembers: ReadonlyMap<number, number> = new Map();
  #receivedHere: Held = { heads: new Map(), unheld: new Set() };
  /** The normal retention: a tombstone from before this time is purged as soon as no member needs it. */
  #purgeBefore: Hlc = 0n;
  /** The shortest retention: tombstones from this time on are kept, even if there are too many. */
  #alwaysKeepFrom: Hlc = 0n;
  /** Where the current pass continues; undefined between passes. */
  #cursor: readonly [tbl: string, key: Uint8Array] | undefined;

  /** `keptMax` is the number of tombstones above which the oldest unneeded ones are purged sooner. */
  constructor(db: Database, keptMax: number) {
    super(db);
    this.#db = db;
    this.#quota = new TombstoneQuota(keptMax);
    // The subquery computes `hasChangedOwner`: `_patina_marks` has the time (`hlc`) of a handover between hosts.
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
  }

  /** Whether `sweep` has work to do, because a pass has begun and is not paused. */
  get isDue(): boolean {
    return this.#cursor !== undefined && this.#versionsAtAllMembers.size > 0;
  }

  /** Whether there are more than `keptMax / 2` tombstones, not counting those that are never purged. */
  get isHalfFull(): boolean {
    // There are more than N tombstones if one is left after skipping N.
    return this.#readAtOffset.get(this.#quota.halfFullCount) !== undefined;
  }

  /** Suspends the current pass until the next call of `begin`. */
  pause(): void {
    this.#versionsAtAllMembers = new Map();
  }

  /** Starts a pass, or updates the limits of the running pass. */
  begin(versionsAtAllMembers: ReadonlyMap<number, number>, purgeBefore: Hlc, alwaysKeepFrom: Hlc, held: Held): void {
    this.#receivedHere = held;
    this.#versionsAtAllMembers = versionsAtAllMembers;
    this.#purgeBefore = purgeBefore;
    this.#alwaysKeepFrom = alwaysKeepFrom;
    this.#cursor ??= ["", new Uint8Array()]; // Sorts before every tombstone.
  }

  /** Checks up to `rowsMax` tombstones, and purges those that qualify. Call it inside a transaction. */
  sweep(rowsMax: number): void {
    if (this.#cursor === undefined) return;
    const rows = this.#readBatch.all(...this.#cursor, rowsMax) as Row[];
    let latestPurged: Hlc = 0n;
    for (const row of rows) {
      const [tbl, key, hlc, origin, version, , hasChangedOwner] = row;
      // A row's `epoch` counts its changes of owner, and the higher epoch wins any conflict. A recreated row continues
      // from its tombstone's epoch, say 2. Without the tombstone, the row would start at 0, and would lose at every
      // member that still had the tombstone.
      if (hasChangedOwner !== 0n) this.#quota.countPermanent();
      else if (this.#isNeeded(tbl, key, hlc, origin, version)) this.#quota.countNeeded();
      else if (!this.#isPastRetention(hlc)) this.#quota.countUnneeded(hlc);
      else {
        this.#purge(row);
        if (hlc > latestPurged) latestPurged = hlc;
      }
    }
    // Store the time of the latest purged deletion, and what this replica had received by now.
    if (latestPurged > 0n) this.raiseHorizon(latestPurged, this.#receivedHere.heads);

    const last = rows.at(-1);
    const isLastBatch = last === undefined || rows.length < rowsMax;
    if (isLastBatch) {
      this.#cursor = undefined;
      this.#quota.endPass(this.#alwaysKeepFrom);
    } else {
      const [tbl, key] = last;
      this.#cursor = [tbl, key];
    }
  }

  /** Whether a tombstone must stay, however many there are. The main reason is that some member lacks the deletion. */
  #isNeeded(tbl: string, key: Uint8Array, deletedAt: Hlc, origin: bigint, version: bigint): boolean {
    if (deletedAt >= this.#alwaysKeepFrom) return true;
    // While a peer's snapshot is being downloaded, its rows are "early": they are stored, but their transactions count
    // as received only when the download ends. If an early row is deleted meanwhile, its tombstone is the only sign
    // that this replica ever had the row.
    const { unheld: earlyRowIds } = this.#receivedHere;
    if (earlyRowIds.size > 0 && earlyRowIds.has(rowId(tbl, key))) return true;
    const latestVersionAtAllMembers = this.#versionsAtAllMembers.get(Number(origin)) ?? 0;
    return Number(version) > latestVersionAtAllMembers;
  }

  /** Whether an unneeded tombstone is old enough to purge. Younger ones serve replicas that start from a checkpoint. */
  #isPastRetention(hlc: Hlc): boolean {
    return hlc < this.#purgeBefore || this.#quota.isPastRetention(hlc, this.#alwaysKeepFrom);
  }

  #purge([tbl, key, hlc, origin, version, app]: Row): void {
    this.recordPurged(origin, version);
    // This deletion may be the app's latest change, whose time orders the app's updates in the global index. That time
    // must never decrease, so save it before the tombstone goes.
    if (app !== null) raiseAppTimestamp(this.#db, tbl, app, hlc);
    dropTombstone(this.#db, tbl, key);
    deleteOwnershipMark(this.#db, tbl, key);
  }
}
