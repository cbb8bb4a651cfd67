/**
 * Some health warnings mention a worker only if it still has machines, for example the warning about workers that are
 * gone. Warnings are evaluated every second, so each uses an instance of this class to cache that query. The result
 * expires when workers or their administrative state change, or after `READ_EVERY_MS`.
 */
import type { HostAgent } from "../machines/host-agent.js";
import type { MachineAvailability } from "../machines/machine-availability.js";
import { workersHavingMachines } from "./worker-rows.js";

/** How long to cache which workers have machines. The query scans the whole table if the worker column has no index. */
const READ_EVERY_MS = 30_000;

export class WorkersWithMachines {
  readonly #daemon: HostAgent;
  #last: { readonly atMs: number; readonly found: readonly string[] } | undefined;

  constructor(daemon: HostAgent, availability: MachineAvailability) {
    this.#daemon = daemon;
    availability.onChanged(() => this.invalidate());
  }

  invalidate(): void {
    this.#last = undefined;
  }

  /**
   * Returns those of `workers` that have machines. Until the cache expires, it returns the previous result without
   * calling `workers`, so an instance must always be asked the same question.
   */
  among(workers: () => readonly string[]): readonly string[] {
    const nowMs = this.#daemon.now().monotonicMs;
    if (this.#last === undefined || nowMs - this.#last.atMs >= READ_EVERY_MS)
      this.#last = { atMs: nowMs, found: workersHavingMachines(this.#daemon.database, workers()) };
    return this.#last.found;
  }
}
