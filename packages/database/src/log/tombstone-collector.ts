/**
 * Forgets tombstones that no member needs any more, a slice at a time. A tombstone may go if its version is stable,
 * which means that every member holds it. Old ones always go; if too many are kept, younger ones go too, the oldest
 * first.
 *
 *   kept     an app's high-water mark, one row for each app, since its summary must never seem older than it was
 *   kept     by origin, the latest version with a forgotten deletion: an older copy has to merge all rows
 *   kept     tombstones of rows that came without their version: holdings cannot tell that such a row was seen
 *   kept     tombstones of rows that changed their owner: if only some members forgot one, the row would return in epoch 0 there
 *            and lose to the tombstones of the others
 */
import { coversHeads, greatestHeads, type Heads, type Hlc, type OriginId } from "@patina/base";
import type { Database, PreparedStatement } from "@patina/sqlite";
import { readMeta, writeMeta } from "../tables/layout.js";
import { raiseAppHigh } from "../rows/app-high.js";
import { rowId } from "../rows/row-codec.js";
import { dropMark } from "../rows/ownership-marks.js";
import { dropTombstone } from "../rows/tombstones.js";

/** The result of a pass: tombstones kept, how many of them no member needs, and the oldest stamp among those. */
interface Kept {
  count: number;
  /** Not in `count`. */
  forEver: number;
  unneeded: number;
  oldest: Hlc;
}

const noneKept = (): Kept => ({ count: 0, forEver: 0, unneeded: 0, oldest: 1n << 63n });

/** Key in `_patina_meta`: see `TombstoneCollector.horizon`. */
const HORIZON = "horizon";
/** The first release forgot deletions without recording their stamps. None can be later than the latest stamp seen. */
const UNNOTED = `
  INSERT INTO _patina_meta SELECT '${HORIZON}', coalesce(max(hlc), 0) FROM _patina_origins
  WHERE EXISTS (SELECT 1 FROM _patina_collected) AND NOT EXISTS (SELECT 1 FROM _patina_meta WHERE key = '${HORIZON}')
  HAVING count(*) > 0`;

/** Key in `_patina_meta`: see `Forgetting.settled`. */
const SETTLED = "settled";
/** Earlier releases forgot deletions without recording the versions that they held then. They hold no fewer now. */
const UNSETTLED = `
  INSERT OR REPLACE INTO _patina_meta SELECT '${SETTLED}', json_group_object(origin, head) FROM _patina_origins
  HAVING count(*) > 0`;
const FORGOTTEN =
  "SELECT known.origin, gone.version FROM _patina_collected AS gone JOIN _patina_origins AS known ON known.idx = gone.origin";

/** The state of the copy when a pass begins. */
export interface Held {
  readonly heads: Heads;
  /** By `rowId`, the rows that came without their version. */
  readonly unheld: ReadonlySet<string>;
}

type Row = [tbl: string, key: Buffer, hlc: Hlc, origin: bigint, version: bigint, app: string | null, hasCut: bigint];

export class TombstoneCollector {
  readonly #db: Database;
  readonly #next: PreparedStatement;
  readonly #noteCollected: PreparedStatement;
  readonly #beyond: PreparedStatement;
  /** The version up to which each origin is stable, by its dense number. */
  #stable: ReadonlyMap<number, number> = new Map();
  #held: Held = { heads: new Map(), unheld: new Set() };
  /** Tombstones before `#before` may go. Those up to `#beforeIfMany` may go only if too many are kept. */
  #before: Hlc = 0n;
  #beforeIfMany: Hlc = 0n;
  readonly #keptMax: number;
  /** How long before `#beforeIfMany` a tombstone may be and still stay; undefined: there is room for all. */
  #room: Hlc | undefined;
  /** What the current pass has kept so far. */
  #kept = noneKept();
  /** As the last pass has counted them. */
  #keptForEver = 0;
  /** Where the current pass continues; undefined between passes. */
  #after: readonly [tbl: string, key: Uint8Array] | undefined;
  /** The latest stamp that the current sweep has dropped. */
  #dropped: Hlc = 0n;
  /** Grows whenever more may have been forgotten. */
  revision = 0;

  /** Beyond `keptMax` tombstones, the oldest go if they may. */
  constructor(db: Database, keptMax: number) {
    this.#db = db;
    this.#keptMax = keptMax;
    db.exec(UNNOTED);
    const forgotten = new Map(db.prepare(FORGOTTEN).raw().all() as [OriginId, number][]);
    if (!coversHeads(this.settled(), forgotten)) db.exec(UNSETTLED);
    this.#next = db
      .prepare(
        `SELECT tbl, key, hlc, origin, version, app, EXISTS (
           SELECT 1 FROM _patina_marks AS mark
           WHERE mark.tbl = dead.tbl AND mark.key = dead.key AND mark.epoch = dead.epoch AND mark.hlc IS NOT NULL)
         FROM _patina_tombstones AS dead WHERE (tbl, key) > (?, ?)
         ORDER BY tbl, key LIMIT ?`,
      )
      .raw()
      .safeIntegers(true);
    this.#beyond = db.prepare("SELECT 1 FROM _patina_tombstones LIMIT 1 OFFSET CAST(? AS INTEGER)");
    this.#noteCollected = db.prepare(
      "INSERT INTO _patina_collected VALUES (?, ?) ON CONFLICT DO UPDATE SET version = max(version, excluded.version)",
    );
  }

  get isDue(): boolean {
    return this.#after !== undefined && this.#stable.size > 0;
  }

  /** Whether more than half of the tombstones that may be kept are there. */
  get isHalfFull(): boolean {
    return this.#beyond.get(this.#keptForEver + Math.floor(this.#keptMax / 2)) !== undefined;
  }

  /** The pass continues at the next `begin`. */
  pause(): void {
    this.#stable = new Map();
  }

  /**
   * Begins a pass, unless one is running. Tombstones of `stable` versions go if they are stamped before `before`; if
   * too many are kept, those before `beforeIfMany` may go too.
   */
  begin(stable: ReadonlyMap<number, number>, before: Hlc, beforeIfMany: Hlc, held: Held): void {
    this.#held = held;
    this.#stable = stable;
    this.#before = before;
    this.#beforeIfMany = beforeIfMany;
    this.#after ??= ["", new Uint8Array()];
  }

  /** Checks up to `rowsMax` tombstones and drops those that may go. Call it inside a transaction of its connection. */
  sweep(rowsMax: number): void {
    if (this.#after === undefined) return;
    const rows = this.#next.all(...this.#after, rowsMax) as Row[];
    this.#dropped = 0n;
    for (const row of rows) {
      const isUnneeded = this.#isUnneeded(row);
      if (isUnneeded && this.#isOld(row)) this.#drop(row);
      else this.#keep(row, isUnneeded);
    }
    if (this.#dropped > 0n) this.raise(this.#dropped, this.#held.heads);
    const last = rows.at(-1);
    this.#after = last === undefined || rows.length < rowsMax ? undefined : [last[0], last[1]];
    if (this.#after === undefined) this.#makeRoom();
  }

  #isOld([, , hlc]: Row): boolean {
    return hlc < this.#before || (this.#room !== undefined && hlc < this.#beforeIfMany - this.#room);
  }

  /** Whether no member needs it. It may stay for copies that start from a checkpoint. */
  #isUnneeded([tbl, key, hlc, origin, version, , hasCut]: Row): boolean {
    if (hasCut !== 0n || hlc >= this.#beforeIfMany) return false;
    if (this.#held.unheld.size > 0 && this.#held.unheld.has(rowId(tbl, key))) return false;
    return Number(version) <= (this.#stable.get(Number(origin)) ?? 0);
  }

  /** Tombstones that stay for ever take no room, or they would soon leave none for the others. */
  #keep([, , hlc, , , , hasCut]: Row, isUnneeded: boolean): void {
    if (hasCut !== 0n) return void this.#kept.forEver++;
    this.#kept.count++;
    if (!isUnneeded) return;
    this.#kept.unneeded++;
    if (hlc < this.#kept.oldest) this.#kept.oldest = hlc;
  }

  /** Estimates from the last pass how far back tombstones fit into the limit, as if deletions came evenly. */
  #makeRoom(): void {
    const { count, unneeded, oldest, forEver } = this.#kept;
    this.#keptForEver = forEver;
    this.#kept = noneKept();
    const left = Math.max(0, this.#keptMax - (count - unneeded));
    this.#room = unneeded <= left ? undefined : ((this.#beforeIfMany - oldest) * BigInt(left)) / BigInt(unneeded);
  }

  /** Records that a deletion of this version is forgotten. Call it inside a transaction. */
  note(origin: number | bigint, version: number | bigint): void {
    this.revision++;
    this.#noteCollected.run(origin, version);
  }

  /** The latest stamp of any forgotten deletion. */
  get horizon(): Hlc {
    return horizonOf(this.#db);
  }

  /** See `Forgetting.settled`. */
  settled(): Heads {
    return new Map(Object.entries(JSON.parse(readMeta(this.#db, SETTLED) ?? "{}") as Record<OriginId, number>));
  }

  /** Records the stamp of a forgotten deletion, and the versions held then. Call it inside a transaction. */
  raise(horizon: Hlc, settled: Heads): void {
    this.revision++;
    const before = this.settled();
    if (!coversHeads(before, settled))
      writeMeta(this.#db, SETTLED, JSON.stringify(Object.fromEntries(greatestHeads(before, settled))));
    if (horizon > this.horizon) writeMeta(this.#db, HORIZON, String(horizon));
  }

  #drop([tbl, key, hlc, origin, version, app]: Row): void {
    if (hlc > this.#dropped) this.#dropped = hlc;
    this.note(origin, version);
    if (app !== null) raiseAppHigh(this.#db, tbl, app, hlc);
    dropTombstone(this.#db, tbl, key);
    dropMark(this.#db, tbl, key);
  }
}

export function horizonOf(db: Database): Hlc {
  return BigInt(readMeta(db, HORIZON) ?? 0);
}
