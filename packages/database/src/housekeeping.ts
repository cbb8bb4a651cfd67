/**
 * Runs a database's background cleanup in small batches, so that it never blocks the agent for long. There are four
 * tasks, each of which `isDue` while it has work to do:
 *
 * - erasing the data of dropped tables and columns;
 * - purging old tombstones, the records of deleted rows;
 * - removing overwritten rows' keys from the change log;
 * - discarding obsolete changes from the quarantine, which holds the peers' changes that could not be applied.
 */
import type { ActiveSchema } from "./active-schema.ts";
import type { Deletions } from "./deletions.ts";
import type { DatabaseContext } from "./engine.ts";

export class Housekeeping {
  readonly #context: DatabaseContext;
  readonly #activeSchema: ActiveSchema;
  readonly #deletions: Deletions;
  #turn = 0;

  constructor(context: DatabaseContext, activeSchema: ActiveSchema, deletions: Deletions) {
    this.#context = context;
    this.#activeSchema = activeSchema;
    this.#deletions = deletions;
  }

  /** Handles about `keysMax` rows. Returns false if there was nothing to do. */
  runBatch(keysMax: number): boolean {
    this.#activeSchema.adoptIfPostponed(); // Retries a schema change that found the database busy.
    const { guard, engine } = this.#context;
    const { eraser, log: logCleanup, quarantineSweep, transactions } = engine;
    const tombstonePurge = this.#deletions.collector;

    // Erasing has priority. The next two tasks take turns, because the purge keeps revisiting tombstones that must
    // stay, and would otherwise starve the log's cleanup.
    const dueTasks = eraser.isDue ? [eraser] : [tombstonePurge, logCleanup].filter(({ isDue }) => isDue);
    const task = dueTasks[this.#turn++ % dueTasks.length];
    // Every new write makes the quarantine's cleanup due again, so it runs beside the chosen task, and takes no turn.
    const isQuarantineDue = quarantineSweep.isDue;
    if (task === undefined && !isQuarantineDue) return false;

    const sweep = (): void => {
      task?.sweep(keysMax);
      if (isQuarantineDue) quarantineSweep.sweep();
    };
    guard.write(() => transactions.run("NORMAL", sweep));
    if (eraser.hasErasedTable) this.#activeSchema.rebuild(); // Prepared statements may still name that table.
    return true;
  }
}
