/** Selects salvaged rows by table, writer and time. */
import { originNode } from "@patina/base";
import type { SalvagedRow } from "@patina/database";

export interface SalvageFilters {
  readonly table?: readonly string[];
  /** Names of workers, or the first digits of node ids. */
  readonly origin?: readonly string[];
  readonly exceptOrigin?: readonly string[];
  /** Milliseconds since 1970. */
  readonly since?: number;
  readonly until?: number;
}

export class RowFilter {
  /** A forgotten deletion was left out: it may be the mistake, since neither its writer nor its time is known. */
  hasUndecided = false;
  readonly #filters: SalvageFilters;
  readonly #workers: ReadonlyMap<string, string>;
  readonly #names: ReadonlySet<string>;
  readonly #origins: Set<string>;

  /** `workers` has the name of each node's worker. */
  constructor(filters: SalvageFilters, workers: ReadonlyMap<string, string>) {
    this.#filters = filters;
    this.#workers = workers;
    this.#names = new Set(workers.values());
    this.#origins = new Set(workers.keys());
  }

  passes({ table, origin, at, forgotten }: SalvagedRow): boolean {
    const { table: tables, origin: only, exceptOrigin = [], since = -Infinity, until = Infinity } = this.#filters;
    this.#origins.add(origin);
    if (tables !== undefined && !tables.includes(table)) return false;
    if (
      forgotten === true &&
      (only !== undefined || exceptOrigin.length > 0 || since > -Infinity || Date.parse(at) >= until)
    ) {
      this.hasUndecided = true;
      return false;
    }
    if (only !== undefined && !only.some((writer) => this.#isBy(writer, origin))) return false;
    return (
      !exceptOrigin.some((writer) => this.#isBy(writer, origin)) && Date.parse(at) >= since && Date.parse(at) < until
    );
  }

  get tables(): readonly string[] {
    return this.#filters.table ?? [];
  }

  /** The writers in the filters that neither the cluster nor any row so far knows. */
  get unknownWriters(): string[] {
    const { origin: only = [], exceptOrigin = [] } = this.#filters;
    return [...only, ...exceptOrigin].filter((writer) => ![...this.#origins].some((it) => this.#isBy(writer, it)));
  }

  /** A name such as `a1` could also begin a node id, and then means the worker. */
  #isBy(writer: string, origin: string): boolean {
    return this.#names.has(writer) ? this.#workers.get(originNode(origin)) === writer : origin.startsWith(writer);
  }
}
