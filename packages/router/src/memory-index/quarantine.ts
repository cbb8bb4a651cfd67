/**
 * Holds the rows of the global index that a router keeps out of its in-memory map, so that one bad row cannot break
 * every router. Each entry has the reason, and the row's last valid value, which the map keeps serving. Entries are
 * plain data, so that they can be saved across a restart.
 *
 * A row that was being applied when the process crashed is a "suspect". Even if it looks valid, it stays in
 * quarantine until it changes or an operator clears the suspects.
 */
import type { RegionState, Route } from "@patina/placement";

export interface QuarantinedRow<T = Route | RegionState> {
  readonly table: string;
  /** Set if the row says that `region` runs this app. Undefined if the row is the region's heartbeat. */
  readonly app: string | undefined;
  readonly region: string;
  readonly reason: string;
  /** The row's key and write timestamp as one string. Any later write changes it, and the row is checked again. */
  readonly state: string;
  /** The id of the database in which the row was written. */
  readonly origin: string;
  readonly sinceMs: number;
  /** The last valid value, if there was one: a `Route` for an app's row, or a `RegionState` for a region's row. */
  readonly lastGood: T | undefined;
}

/**
 * The most rows that are listed. Further rows are only counted, and their last valid values stay in the map until a
 * restart.
 */
const QUARANTINED_MAX = 1000;

export class Quarantine {
  readonly #rows = new Map<string, QuarantinedRow>();
  /** The `state` of each suspect, which identifies one version of its row. */
  readonly #suspects = new Set<string>();
  #total = 0;

  constructor(rows: readonly QuarantinedRow[] = [], suspects: readonly string[] = []) {
    for (const row of rows.slice(0, QUARANTINED_MAX)) this.#rows.set(idOf(row), row);
    for (const state of suspects) this.#suspects.add(state);
  }

  get size(): number {
    return this.#rows.size;
  }

  /** How often a row was quarantined since startup. A row counts again if its state or reason changes. */
  get total(): number {
    return this.#total;
  }

  list(): readonly QuarantinedRow[] {
    return [...this.#rows.values()];
  }

  suspects(): readonly string[] {
    return [...this.#suspects];
  }

  get hasSuspects(): boolean {
    return this.#suspects.size > 0;
  }

  isSuspect(state: string): boolean {
    return this.#suspects.has(state);
  }

  has(row: RowName): boolean {
    return this.#find(row) !== undefined;
  }

  /** What to serve instead of a quarantined row if the map has nothing. */
  lastGood(row: RowName): Route | RegionState | undefined {
    return this.#find(row)?.lastGood;
  }

  /** Quarantines a row. Returns false if it was already listed with the same state and reason. */
  put(row: QuarantinedRow): boolean {
    const id = idOf(row);
    const known = this.#rows.get(id);
    if (known?.state === row.state && known.reason === row.reason) return false;
    this.#total++;
    const fitsInList = known !== undefined || this.#rows.size < QUARANTINED_MAX;
    if (fitsInList) this.#rows.set(id, row);
    return true;
  }

  /** Releases a row that is valid again or was deleted. Returns whether it was in quarantine. */
  release(row: RowName): boolean {
    const known = this.#find(row);
    if (known === undefined) return false;
    this.#suspects.delete(known.state);
    return this.#rows.delete(idOf(row));
  }

  /** This runs for every row, so it skips computing the id when the quarantine is empty, as it almost always is. */
  #find(row: RowName): QuarantinedRow | undefined {
    return this.#rows.size === 0 ? undefined : this.#rows.get(idOf(row));
  }

  /** Lets the router try to apply the suspect rows again, on an operator's request. */
  clearSuspects(): void {
    this.#suspects.clear();
  }
}

export interface RowName {
  readonly table: string;
  readonly app: string | undefined;
  readonly region: string;
}

export function idOf({ table, app, region }: RowName): string {
  return JSON.stringify([table, app ?? null, region]);
}
