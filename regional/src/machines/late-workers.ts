/** Follows the workers that run although their writes do not arrive. Apps with a machine there are as old as those writes may be. */
import type { Daemon } from "@patina/daemon";
import type { MachineRow } from "@patina/endpoints";
import { msSince } from "./staleness.js";

export interface LateWorkersInputs extends Pick<Daemon, "freshness" | "members"> {
  readonly store: Pick<Daemon["store"], "workers">;
}

export class LateWorkers {
  readonly #daemon: LateWorkersInputs;
  /** By worker, the time up to which its writes are here. */
  #late: ReadonlyMap<string, number> = new Map();

  constructor(daemon: LateWorkersInputs) {
    this.#daemon = daemon;
  }

  /** Call it every second. Returns the workers whose apps have another age now. */
  look(): string[] {
    const { freshness, store } = this.#daemon;
    // The age of a stale copy covers all apps, and reading most of them again would only add to the load.
    if (freshness.staleSinceMs !== undefined || freshness.late.size + this.#late.size === 0) return [];
    // A dead worker's machines are hidden, so its silence ages no list.
    const present = new Set(this.#daemon.members().flatMap(({ nodeId, state }) => (state === "dead" ? [] : nodeId)));
    const [before, late] = [this.#late, new Map<string, number>()];
    for (const [node, atMs] of freshness.late) {
      const worker = present.has(node) ? store.workers.all().get(node) : undefined;
      if (worker !== undefined) late.set(worker, Math.min(atMs, late.get(worker) ?? Infinity));
    }
    this.#late = late;
    return [...new Set([...before.keys(), ...late.keys()])].filter((it) => before.get(it) !== late.get(it));
  }

  /** The late ones among the machines' workers, which `columns` name, and the age of the latest. */
  of(machines: readonly MachineRow[], columns: readonly string[]): { workers: string[]; ageMs: number } {
    const workers = [...this.#late.keys()]
      .filter((worker) => machines.some((row) => columns.some((column) => String(row[column]) === worker)))
      .sort();
    return { workers, ageMs: Math.max(0, ...workers.map((worker) => msSince(this.#late.get(worker)))) };
  }
}
