/**
 * Cleans up the quarantine, which keeps replicated changes that could not be applied. A change is removed once applying
 * it would have no effect, because later writes have overwritten all its rows or its table was dropped.
 *
 * The sweep runs in small batches during the database's regular maintenance. It matters because peers do not compare
 * digests with a member that has anything in quarantine, so they would not notice if its rows diverged.
 */
import type { Database } from "@patina/sqlite";
import type { Origins } from "../log/origins.ts";
import type { Quarantine, QuarantineCursor } from "../log/quarantine.ts";
import type { SupersededRows } from "../log/superseded-rows.ts";

export interface QuarantineSweepParts {
  readonly db: Database;
  readonly supersededRows: SupersededRows;
  readonly origins: Origins;
  readonly quarantine: Quarantine;
}

/** How many changes one batch checks. A change can be as large as a whole transaction. */
const SLICE_CHANGES = 4;

export class QuarantineSweep {
  readonly #parts: QuarantineSweepParts;
  /** Where the current pass continues; undefined between passes. */
  #cursor: QuarantineCursor | undefined;
  /**
   * The value of `origins.held.revision` when the last pass began. It grows when the database gets new versions
   * (transactions). Until then, no row can have been overwritten, so no new pass is needed.
   */
  #counterAtLastPass: number | undefined;

  constructor(parts: QuarantineSweepParts) {
    this.#parts = parts;
  }

  /** Whether a pass is unfinished, or new versions have arrived since the last pass began. */
  get isDue(): boolean {
    const { quarantine, origins } = this.#parts;
    return quarantine.count > 0 && (this.#cursor !== undefined || this.#counterAtLastPass !== origins.held.revision);
  }

  /** Checks the next few changes. Call it inside a transaction of its connection. */
  sweep(): void {
    const { quarantine, origins, db } = this.#parts;
    if (this.#cursor === undefined) this.#counterAtLastPass = origins.held.revision;
    const changes = quarantine.next(this.#cursor, SLICE_CHANGES);
    for (const change of changes) {
      const hasNoRowsLeft = this.#parts.supersededRows.removeFrom(change) === undefined;
      if (hasNoRowsLeft) quarantine.discardByIndex(origins.getOrAssignIndex(change.origin, db), change.version);
    }
    this.#cursor = changes.length < SLICE_CHANGES ? undefined : changes.at(-1);
  }
}
