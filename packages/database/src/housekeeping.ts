/** Chooses and runs the next batch of a database's background cleanup. A task `isDue` while it has work to do. */
import type { ActiveSchema } from "./active-schema.js";
import type { Deletions } from "./deletions.js";
import type { DatabaseContext } from "./engine.js";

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

  /** Returns false if there was nothing to do. */
  runBatch(keysMax: number): boolean {
    this.#activeSchema.adoptIfPostponed(); // Retries a schema change that found the database busy.
    const { guard, engine } = this.#context;
    const { eraser, log: logCleanup, quarantineSweep, transactions } = engine;
    const tombstonePurge = this.#deletions.collector;

    // Erasing the data of dropped tables and columns has priority. The other two tasks take turns, because the purge
    // keeps revisiting tombstones that must stay.
    const dueTasks = eraser.isDue ? [eraser] : [tombstonePurge, logCleanup].filter(({ isDue }) => isDue);
    const task = dueTasks[this.#turn++ % dueTasks.length];
    // The quarantine has the changes that could not be applied. Its cleanup is always due under a flood of writes, so
    // it runs beside the chosen task instead of taking a turn.
    const isQuarantineDue = quarantineSweep.isDue;
    if (task === undefined && !isQuarantineDue) return false;

    const sweep = (): void => {
      task?.sweep(keysMax);
      if (isQuarantineDue) quarantineSweep.sweep();
    };
    guard.write(() => transactions.run("NORMAL", sweep));
    if (eraser.hasErasedTable) this.#activeSchema.rebuild();
    return true;
  }
}
