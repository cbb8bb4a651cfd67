/**
 * Drops quarantined changes that have no effect any more, because later versions overwrote all their rows or their
 * table was dropped. Applying such a change would leave this copy as it is. They must not stay long: while any change
 * is in quarantine, no peer compares digests with this member.
 */
import type { Database } from "@patina/sqlite";
import type { Origins } from "../log/origins.js";
import type { Quarantine, QuarantineCursor } from "../log/quarantine.js";
import type { SupersededRows } from "../log/superseded-rows.js";

export interface QuarantineSweepParts {
  readonly db: Database;
  readonly supersededRows: SupersededRows;
  readonly origins: Origins;
  readonly quarantine: Quarantine;
}

/** Changes per slice, each as large as a transaction may be. For most, the first row decides. */
const SLICE_CHANGES = 4;

export class QuarantineSweep {
  readonly #parts: QuarantineSweepParts;
  /** Where the current pass continues; undefined between passes. */
  #after: QuarantineCursor | undefined;
  /** The mark of the holdings when the last pass began. Until they change, nothing can have been overwritten. */
  #seen: number | undefined;

  constructor(parts: QuarantineSweepParts) {
    this.#parts = parts;
  }

  get isDue(): boolean {
    const { quarantine, origins } = this.#parts;
    return quarantine.count > 0 && (this.#after !== undefined || this.#seen !== origins.held.mark);
  }

  /** Checks the next few changes. Call it inside a transaction of its connection. */
  sweep(): void {
    const { quarantine, origins, db } = this.#parts;
    if (this.#after === undefined) this.#seen = origins.held.mark;
    const changes = quarantine.next(this.#after, SLICE_CHANGES);
    for (const change of changes) {
      if (this.#parts.supersededRows.removeFrom(change) === undefined)
        quarantine.drop(origins.indexOf(change.origin, db), change.version);
    }
    this.#after = changes.length < SLICE_CHANGES ? undefined : changes.at(-1);
  }
}
