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
import { storedHashesAddUp } from "../check/scrub.js";
import type { StoreContext } from "../engine.js";
import type { TombstoneCollector } from "../log/tombstone-collector.js";
import { decodeBody } from "../rows/row-codec.js";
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

  hasAllRows(): boolean {
    const { plain, guard, digest } = this.#context;
    return guard.read(() => storedHashesAddUp(plain, digest));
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
