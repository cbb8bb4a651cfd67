/** Plans a query and runs all of it, in one snapshot. This can take any time, so it belongs in a process that can be killed. */
import { AppError, type SqlValue } from "@patina/base";
import { sqlError } from "@patina/database/threads";
import type { Database } from "@patina/sqlite";
import { tooLarge } from "./limits.js";
import type { KeyedPlan } from "./plan/keyed-plan.js";
import { groupOf, isGarbled, matchText } from "./plan/match.js";
import { type Plan, planOf } from "./plan/plan.js";
import type { QuerySpec } from "./query-spec.js";
import { addLiveFunctions } from "./sql-functions.js";
import { cellsText, keyText, typedCellsText } from "./value-text.js";

export interface RunOrder {
  readonly spec: QuerySpec;
  /** The plan of the last run, which holds until the schema changes. */
  readonly planned: Planned | undefined;
  readonly rowsMax: number;
  readonly resultBytesMax: number;
  /** 0 if the query will not be updated by key. */
  readonly matchesMax: number;
  readonly groupRowsMax: number;
}

export interface Planned {
  readonly plan: Plan;
  readonly schemaVersion: number;
}

export type KeyedCells = readonly [key: string, cells: string];

/** A row without a key of its own has its cells for one, and takes their memory once. */
export function bytesOf(key: string, cells: string): number {
  return cells.length + (key === cells ? 0 : key.length);
}

export interface Run {
  readonly planned: Planned;
  /** In the query's order. */
  readonly rows: readonly KeyedCells[];
  /** Whether the query can go on by key. */
  readonly isKeyed: boolean;
  /** Empty if they are the keys of the rows. */
  readonly matches: readonly string[];
}

export class WholeRuns {
  readonly #db: Database;

  /** `db` must be a read-only connection for this object alone. */
  constructor(db: Database) {
    this.#db = db;
    addLiveFunctions(db, () => undefined);
  }

  /** Throws `subscription-unsupported`, `sql-error` or `too-many`, and `subscription-unknown` if the schema no longer fits. */
  run(order: RunOrder): Run {
    try {
      return this.#db.transaction(() => {
        const planned = this.#plan(order);
        const rows = this.#rows(planned.plan, order);
        const { keyed } = planned.plan;
        const matches = keyed === undefined ? undefined : this.#matches(planned.plan, keyed, order);
        return { planned, rows, isKeyed: matches !== undefined, matches: matches ?? [] };
      })();
    } catch (thrown) {
      throw thrown instanceof AppError ? thrown : sqlError(thrown);
    }
  }

  #plan({ spec, planned }: RunOrder): Planned {
    this.#db.prepare("SELECT 1 FROM sqlite_schema").get(); // Makes the connection read a new schema, which compiling does not.
    const schemaVersion = Number(this.#db.pragma("schema_version", { simple: true }));
    if (planned?.schemaVersion === schemaVersion) return planned;
    try {
      return { plan: planOf(this.#db, spec), schemaVersion };
    } catch (thrown) {
      throw planned === undefined ? thrown : schemaChanged(sqlError(thrown).message);
    }
  }

  #rows({ keyed, sql, bound, columns }: Plan, { spec, rowsMax, resultBytesMax }: RunOrder): KeyedCells[] {
    const textOf = spec.form === "typed" ? typedCellsText : cellsText;
    const rows: KeyedCells[] = [];
    const seen = new Map<string, number>();
    // A row without a key of its own is known by its cells, and equal rows by their number.
    const unique = (key: string): string => {
      const count = seen.get(key) ?? 0;
      seen.set(key, count + 1);
      return count === 0 ? key : `${key}\n${count}`;
    };
    let bytes = 0;
    for (const row of this.#iterate(keyed?.rowsSql ?? sql, bound)) {
      const cells = textOf(row.slice(0, columns.length));
      if (rows.length === rowsMax) throw tooLarge(rowsMax, "rows");
      const key =
        keyed?.unit === "row"
          ? matchText(keyed, row, columns.length)
          : unique(keyed?.unit === "group" ? keyText(row.slice(columns.length)) : cells);
      if ((bytes += bytesOf(key, cells)) > resultBytesMax) throw tooLarge(resultBytesMax, "bytes");
      rows.push([key, cells]);
    }
    return rows;
  }

  /** Undefined if there are too many, or if the query is too costly to be updated by key. */
  #matches({ bound, isCheap }: Plan, keyed: KeyedPlan, { matchesMax, groupRowsMax }: RunOrder): string[] | undefined {
    if (matchesMax === 0 || !isCheap) return undefined;
    if (keyed.matchesSql === undefined) return [];
    const matches: string[] = [];
    const sizes = new Map<string, number>();
    try {
      for (const row of this.#iterate(keyed.matchesSql, bound)) {
        const match = matchText(keyed, row, 0);
        if (matches.push(match) > matchesMax) return undefined;
        if (keyed.unit === "row") continue;
        const group = groupOf(match);
        const size = (sizes.get(group) ?? 0) + 1;
        if (size > groupRowsMax || isGarbled(group)) return undefined;
        sizes.set(group, size);
      }
    } catch {
      return undefined; // An expression fails on a row that the query itself never reaches, as behind a LIMIT.
    }
    return matches;
  }

  #iterate(sql: string, bound: Plan["bound"]): IterableIterator<SqlValue[]> {
    return this.#db.prepare(sql).raw().safeIntegers().iterate(bound) as IterableIterator<SqlValue[]>;
  }
}

export function schemaChanged(how: string): AppError {
  return new AppError("subscription-unknown", `the schema changed under the live query: ${how}`, {
    hint: "Subscribe again.",
  });
}
