/**
 * Decides which deletions are remembered. Tombstones that some member may still need stay. Of the others as many stay
 * as there is room for, because copies that start from a checkpoint, and deltas since an earlier one, need them.
 *
 * A copy that misses a forgotten deletion may keep a row that all others deleted. So each member says what it has
 * forgotten before it answers, and such a copy then merges all its rows (`merge/merges.ts`).
 */
import type { Heads, Hlc, OriginId } from "@patina/base";
import type { PreparedStatement } from "@patina/sqlite";
import { dropMeta, readMeta } from "./tables/layout.js";
import { rowId } from "./rows/row-codec.js";
import type { StoreContext } from "./engine.js";
import { TombstoneCollector } from "./log/tombstone-collector.js";

/** Key in `_patina_meta`: this copy began from a checkpoint and has not caught up with all members since. */
export const FROM_CHECKPOINT = "from-checkpoint";

export class Deletions {
  readonly collector: TombstoneCollector;
  /** While this is set, tombstones go only when there are too many, and not for their age. */
  keepsOld = false;
  readonly #context: StoreContext;
  readonly #read: PreparedStatement;
  #isFromCheckpoint: boolean;
  #forgotten: { readonly revision: number; readonly heads: Heads } | undefined;

  constructor(context: StoreContext) {
    const { plain, limits } = context;
    this.#context = context;
    this.collector = new TombstoneCollector(plain, limits.deletionsKeptMax);
    this.#read = plain.prepare("SELECT origin, version FROM _patina_collected").raw();
    this.#isFromCheckpoint = readMeta(plain, FROM_CHECKPOINT) !== undefined;
    context.clock.observe(this.collector.horizon);
  }

  /**
   * Every member holds these versions and all that could lose to them. So tombstones of these versions may go if they
   * are older than `before`, or, beyond the limit of kept tombstones, older than `beforeIfMany`.
   */
  noteStable(heads: Heads, before: Hlc, beforeIfMany: Hlc, settled = heads): void {
    const { origins, quarantine } = this.#context;
    const [first, last] = [quarantine.capAtOldest(this.keepsOld ? 0n : before), quarantine.capAtOldest(beforeIfMany)];
    const unheld = new Set(this.#context.engine.log.unheld().map(({ table, key }) => rowId(table, key)));
    this.collector.begin(origins.byIndex(heads), first, last, { heads: settled, unheld });
  }

  areMany(): boolean {
    return this.#context.guard.read(() => this.collector.isHalfFull);
  }

  /** Forgets nothing until the next `noteStable`. */
  pause(): void {
    this.collector.pause();
  }

  /**
   * By origin, the latest version of which a deletion was forgotten, by this member or by a member whose rows it
   * merged. The map stays the same until more is forgotten.
   */
  forgotten(): Heads {
    const { revision } = this.collector;
    if (this.#forgotten?.revision !== revision) this.#forgotten = { revision, heads: this.#readForgotten() };
    return this.#forgotten.heads;
  }

  #readForgotten(): Heads {
    const rows = this.#context.guard.read(() => this.#read.all()) as [origin: number, version: number][];
    return new Map(
      rows.map(([origin, version]): [OriginId, number] => [this.#context.origins.originOf(origin), version]),
    );
  }

  /** The latest stamp of any forgotten deletion, of this member or of a member whose rows it merged. */
  get horizon(): Hlc {
    return this.#context.guard.read(() => this.collector.horizon);
  }

  /** See `Forgetting.settled`. */
  settled(): Heads {
    return this.#context.guard.read(() => this.collector.settled());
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
