/** The store's part in a merge with all rows of a peer. `MergesPort` in the agent package describes each method. */
import {
  type Change,
  type ChangedRow,
  type Forgetting,
  heldVersions,
  type Hlc,
  MalformedError,
  type OriginId,
  type Ranges,
} from "@patina/base";
import type { StoreContext } from "../engine.js";
import { sumText } from "../log/digest.js";
import type { TombstoneCollector } from "../log/tombstone-collector.js";
import { decodeBody } from "../rows/row-codec.js";
import { quoteName } from "../sql/tokens.js";
import { RowMarks } from "./row-marks.js";
import { RowSweep } from "./row-sweep.js";

export class Merges {
  readonly #context: StoreContext;
  readonly #collector: TombstoneCollector;
  readonly #onRemoved: (rows: readonly ChangedRow[]) => void;
  #marks = new RowMarks();
  /** Versions with bytes that could not be read. Nothing is known of their rows, so none is removed. */
  readonly #unread = new Set<string>();
  #sweep: RowSweep | undefined;

  constructor(context: StoreContext, collector: TombstoneCollector, onRemoved: (rows: readonly ChangedRow[]) => void) {
    this.#context = context;
    this.#collector = collector;
    this.#onRemoved = onRemoved;
  }

  /** Adds up the stored hashes, which is far faster than a scrub. */
  hasAllRows(): boolean {
    const { plain, guard, digest, engine } = this.#context;
    // In halves, because SQLite refuses a sum that overflows.
    const sum = (column: string, from: string, ...params: string[]): bigint => {
      const sql = `SELECT coalesce(sum(${column} >> 32), 0), coalesce(sum(${column} & 4294967295), 0) FROM ${from}`;
      const [high, low] = guard.read(
        () =>
          plain
            .prepare(sql)
            .raw()
            .safeIntegers(true)
            .get(...params) as [bigint, bigint],
      );
      return (high << 32n) + low;
    };
    return digest.tables().every(([name, expected]) => {
      const table = engine.rows.get(name)?.table;
      const known = table === undefined ? 0n : sum("_patina_hash", quoteName(table.rowsTable));
      return sumText(known + sum("hash", "_patina_aside WHERE tbl = ?", name)) === expected;
    });
  }

  reset(): void {
    this.#marks = new RowMarks();
    this.#unread.clear();
    this.#sweep = undefined;
  }

  mark(changes: readonly Change[]): void {
    for (const { origin, version, body, hlc } of changes) {
      try {
        for (const { table, key } of decodeBody(body, hlc, this.#context.limits.transactionRowsMax))
          this.#marks.add(table, key, origin, version);
      } catch (thrown) {
        if (!(thrown instanceof MalformedError)) throw thrown;
        this.#unread.add(`${origin}:${version}`);
      }
    }
  }

  sweep(
    versions: ReadonlyMap<OriginId, Ranges>,
    horizon: Hlc,
    rowsMax: number,
  ): { rows: ChangedRow[]; isDone: boolean } {
    const { origins, engine } = this.#context;
    if (this.#sweep?.engine !== engine) this.#sweep = new RowSweep(this.#context);
    const rows = this.#sweep.next(rowsMax, ({ table, key, clock: { hlc, version, origin: index } }) => {
      const origin = origins.originOf(index);
      if (hlc > horizon || versions.get(origin)?.has(version) !== true) return false;
      return !this.#marks.has(table, key, origin, version) && !this.#unread.has(`${origin}:${version}`);
    });
    this.#onRemoved(rows);
    return { rows, isDone: this.#sweep.isDone };
  }

  finish(held: ReadonlyMap<OriginId, Ranges>, forgetting: Forgetting | undefined): void {
    const { origins, plain, clock } = this.#context;
    this.#write("NORMAL", () => {
      for (const [origin, versions] of held)
        this.#hold(origin, versions.subtract(heldVersions(origins.holding(origin))));
      if (forgetting === undefined) return;
      for (const [origin, version] of forgetting.heads) this.#collector.note(origins.indexOf(origin, plain), version);
      this.#collector.raise(forgetting.horizon, forgetting.settled);
      for (const [origin, versions] of held) this.#releaseQuarantined(origin, versions);
    });
    clock.observe(forgetting?.horizon ?? 0n); // A row that is created again must be later than its deletion.
  }

  giveUp(lost: readonly OriginId[]): boolean {
    const { origins, engine } = this.#context;
    this.#write("FULL", () => {
      for (const origin of lost) {
        this.#hold(origin, origins.holding(origin).gaps); // Versions after a gap could never be passed on.
        origins.dropDependency(origin);
      }
    });
    return engine.log.unheld().length > 0;
  }

  /** The merge has brought all that is left of these versions. A retry could only bring deleted rows back. */
  #releaseQuarantined(origin: OriginId, merged: Ranges): void {
    const { quarantine } = this.#context;
    for (const [low, high] of quarantine.versions(origin).intersect(merged).spans) {
      for (let version = low; version <= high; version++) quarantine.discard({ origin, version });
    }
  }

  #hold(origin: OriginId, versions: Ranges): void {
    if (versions.isEmpty) return;
    const { origins, plain } = this.#context;
    origins.hold(origin, versions, 0n, plain);
    origins.setLink(origin, undefined);
  }

  #write(sync: "NORMAL" | "FULL", work: () => void): void {
    this.#context.guard.write(() => this.#context.engine.transactions.run(sync, work));
  }
}
