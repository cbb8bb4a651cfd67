/**
 * The fence of a generation. A restore begins a new generation from a checkpoint, in order to undo what was written
 * after it. So every origin in the checkpoint is closed at its last version there, and all new stamps are above a
 * floor. Changes beyond the fence belong to the old generation and are refused.
 */
import type { Change, Hlc } from "@patina/base";
import type { Database } from "@patina/sqlite";
import { readMeta } from "../tables/layout.js";
import type { Origins } from "./origins.js";

export class GenerationFence {
  /** All stamps of this generation are greater. 0 if the cluster was never restored. */
  readonly floor: Hlc;
  readonly #origins: Origins;
  /** The last version of each closed origin, by the origin's dense number. */
  readonly #heads: ReadonlyMap<number, number>;

  constructor(db: Database, origins: Origins) {
    this.floor = BigInt(readMeta(db, "floor") ?? 0);
    this.#origins = origins;
    const rows = db.prepare("SELECT origin, head FROM _patina_closed").all() as { origin: number; head: number }[];
    this.#heads = new Map(rows.map(({ origin, head }) => [origin, head]));
  }

  /**
   * The stamp for a version that is read back from its rows. Rows may carry older stamps of their own, and from these
   * alone a peer would take a version of this generation for one of the old.
   */
  stampOf(index: number, rows: readonly { readonly hlc: Hlc }[]): Hlc {
    const high = rows.reduce<Hlc>((highest, { hlc }) => (hlc > highest ? hlc : highest), 0n);
    return this.#heads.has(index) || this.floor === 0n || high > this.floor ? high : this.floor + 1n;
  }

  /** Why the change belongs to the old generation; undefined if it may be merged. */
  refusal({ origin, version, hlc }: Change): string | undefined {
    if (this.floor === 0n) return undefined;
    const index = this.#origins.knownIndex(origin);
    const head = index === undefined ? undefined : this.#heads.get(index);
    if (head !== undefined) {
      return version > head ? `its origin ended at version ${head}, when this generation began` : undefined;
    }
    return hlc > this.floor ? undefined : "it was written before this generation began, and is not in its checkpoint";
  }
}
