/**
 * Decides which deletions are remembered. Tombstones that some member may still need stay. Of the others as many stay
 * as there is room for, because copies that start from a checkpoint, and deltas since an earlier one, need them.
 *
 * A copy that misses a forgotten deletion may keep a row that all others deleted, and no peer would ever tell it. So
 * each member says what it has forgotten before it answers. While a copy is being filled, it also records its baseline,
 * the state that its rows were taken from: rows deleted before the baseline cannot be among them.
 */
import type { Heads, Hlc, OriginId } from "@patina/base";
import type { Database, PreparedStatement } from "@patina/sqlite";
import { CLOCK_COLUMNS, dropMeta, readMeta, writeMeta } from "./tables/layout.js";
import { quoteName } from "./sql/tokens.js";
import type { StoreContext } from "./engine.js";
import { TombstoneCollector } from "./log/tombstone-collector.js";

/** Key in `_patina_meta`: this copy began from a checkpoint and has not caught up with all members since. */
export const FROM_CHECKPOINT = "from-checkpoint";
/** Key in `_patina_meta`, set while the copy is being filled: see `DeletionsPort.baseline`. */
const BASELINE = "baseline";

export class Deletions {
  readonly collector: TombstoneCollector;
  readonly #context: StoreContext;
  readonly #read: PreparedStatement;
  #isFromCheckpoint: boolean;
  #baseline: Heads | undefined;

  constructor(context: StoreContext) {
    const { plain, limits } = context;
    this.#context = context;
    this.collector = new TombstoneCollector(plain, limits.deletionsKeptMax);
    this.#read = plain.prepare("SELECT origin, version FROM _patina_collected").raw();
    this.#isFromCheckpoint = readMeta(plain, FROM_CHECKPOINT) !== undefined;
    this.#baseline = parseBaseline(readMeta(plain, BASELINE));
  }

  /**
   * Every member holds these versions and all that could lose to them. So tombstones of these versions may go if they
   * are older than `before`, or, beyond the limit of kept tombstones, older than `beforeIfMany`.
   */
  noteStable(heads: Heads, before: Hlc, beforeIfMany: Hlc): void {
    const { origins, quarantine } = this.#context;
    const [first, last] = [quarantine.capAtOldest(before), quarantine.capAtOldest(beforeIfMany)];
    this.collector.begin(origins.byIndex(heads), first, last);
  }

  /**
   * By origin, the latest version of which a deletion was forgotten, by this member or by a member whose rows it
   * merged.
   */
  forgotten(): Heads {
    const rows = this.#context.guard.read(() => this.#read.all()) as [origin: number, version: number][];
    return new Map(
      rows.map(([origin, version]): [OriginId, number] => [this.#context.origins.originOf(origin), version]),
    );
  }

  /** The latest stamp of any forgotten deletion, of this member or of a member whose rows it merged. */
  get horizon(): Hlc {
    return this.#context.guard.read(() => this.collector.horizon);
  }

  /** Records what a peer has forgotten: rows read back from it do not show these deletions. Throws like `commit`. */
  noteForgotten(heads: Heads, horizon: Hlc): void {
    const known = this.forgotten();
    const news = [...heads].filter(([origin, version]) => version > (known.get(origin) ?? 0));
    if (news.length === 0 && horizon <= this.horizon) return;
    const note = (db: Database): void => {
      for (const [origin, version] of news) this.collector.note(this.#context.origins.indexOf(origin, db), version);
      this.collector.raiseHorizon(horizon);
    };
    this.#context.guard.write(() => this.#context.engine.transactions.run("NORMAL", note));
  }

  /**
   * Whether a row of another database is old enough for a forgotten deletion, stamped `horizon` at the latest, to have
   * removed it. Reads until it finds such a row.
   */
  hasRowsUpTo(horizon: Hlc): boolean {
    const { plain, origins, self } = this.#context;
    const own = origins.knownIndex(self) ?? -1;
    const [, hlc, origin] = CLOCK_COLUMNS;
    const tables = [...this.#context.engine.rows.values()].map(({ table }) => [
      quoteName(table.rowsTable),
      hlc,
      origin,
    ]);
    return [...tables, ["_patina_aside", "hlc", "origin"]].some(([table, stamp, writer]) => {
      const sql = `SELECT 1 FROM ${table} WHERE ${stamp} <= ? AND ${writer} <> ? LIMIT 1`;
      return this.#context.guard.read(() => plain.prepare(sql).get(horizon, own)) !== undefined;
    });
  }

  /** See `DeletionsPort.baseline`. */
  get baseline(): Heads | undefined {
    return this.#baseline;
  }

  /** Throws like `commit`. */
  noteBaseline(heads: Heads | undefined): void {
    const note = (db: Database): void => {
      if (heads === undefined) dropMeta(db, BASELINE);
      else writeMeta(db, BASELINE, JSON.stringify(Object.fromEntries(heads)));
    };
    this.#context.guard.write(() => this.#context.engine.transactions.run("NORMAL", note));
    this.#baseline = heads;
  }

  /**
   * Whether this copy began from a checkpoint and has not caught up since: its rows may miss deletions that all others
   * know.
   */
  get isFromCheckpoint(): boolean {
    return this.#isFromCheckpoint;
  }

  /**
   * Records that this copy has caught up with every member, and so learns of every deletion from now on. Throws like
   * `commit`.
   */
  noteCaughtUp(): void {
    if (!this.#isFromCheckpoint) return;
    this.#context.guard.write(() =>
      this.#context.engine.transactions.run("NORMAL", (db) => dropMeta(db, FROM_CHECKPOINT)),
    );
    this.#isFromCheckpoint = false;
  }
}

function parseBaseline(text: string | undefined): Heads | undefined {
  return text === undefined ? undefined : new Map(Object.entries(JSON.parse(text) as Record<OriginId, number>));
}
