/**
 * Executes a live query (a SQL subscription) in full, on one snapshot. That can take arbitrarily long, so this class is
 * used in a child process that can be killed.
 *
 * If possible, a run also prepares for incremental ("keyed") updates, by collecting the query's _matches_: the primary
 * keys of the table rows that it joined. In `tasks JOIN hosts`, the match (task 7, host 2) tells which result row to
 * reread when host 2 changes.
 */
import { AppError, type SqlValue } from "@patina/base";
import { DeclaredSchema, sqlError } from "@patina/database/threads";
import type { Database } from "@patina/sqlite";
import { tooLarge } from "./limits.ts";
import type { KeyedPlan } from "./plan/keyed-plan.ts";
import { groupOf, mayHaveInvalidUtf8, matchText } from "./plan/match.ts";
import { type Plan, planOf } from "./plan/plan.ts";
import type { QuerySpec } from "./query-spec.ts";
import { addLiveFunctions } from "./sql-functions.ts";
import { cellsText, keyText, typedCellsText } from "./value-text.ts";

/** The `matchesMax` of a query that will not be updated incrementally. */
export const COLLECT_NO_MATCHES = 0;

export interface RunRequest {
  readonly spec: QuerySpec;
  /** The plan of the last run, which is reused until the schema changes. */
  readonly planned: Planned | undefined;
  readonly rowsMax: number;
  readonly resultBytesMax: number;
  /** The most matches to collect. */
  readonly matchesMax: number;
  /** The most matches in one GROUP BY group. */
  readonly groupRowsMax: number;
}

export interface Planned {
  readonly plan: Plan;
  readonly schemaVersion: number;
}

/** One result row: the key by which later updates recognise the row, and its serialised values (cells). */
export type KeyedCells = readonly [key: string, cells: string];

/**
 * The memory that a result row takes. If the row has no key of its own, its cells serve as the key, and are counted
 * only once.
 */
export function bytesOf(key: string, cells: string): number {
  return cells.length + (key === cells ? 0 : key.length);
}

export interface Run {
  readonly planned: Planned;
  /** The result, in the query's order. */
  readonly rows: readonly KeyedCells[];
  /** Whether the query can be updated incrementally. If not, each change needs another full run. */
  readonly isKeyed: boolean;
  /** The matches. Empty if `isKeyed` is false, and also if the keys of `rows` already are the matches. */
  readonly matches: readonly string[];
}

export class WholeRuns {
  readonly #db: Database;
  readonly #declared: DeclaredSchema;

  /** `db` must be a read-only connection for this object alone. */
  constructor(db: Database) {
    this.#db = db;
    this.#declared = new DeclaredSchema(db);
    const skipDeadlineCheck = (): undefined => undefined; // The parent kills this process at the deadline.
    addLiveFunctions(db, skipDeadlineCheck);
  }

  /**
   * Runs the query. Throws `subscription-unsupported`, `sql-error` or `too-many`, or `subscription-unknown` if a schema
   * change has made the query invalid.
   */
  run(request: RunRequest): Run {
    try {
      return this.#db.transaction(() => {
        const planned = this.#plan(request);
        const rows = this.#readRows(planned.plan, request);
        const { keyed } = planned.plan; // The SQL for incremental updates, if the query's form allows them.
        const matches = keyed === undefined ? undefined : this.#tryCollectMatches(planned.plan, keyed, request);
        return { planned, rows, isKeyed: matches !== undefined, matches: matches ?? [] };
      })();
    } catch (thrown) {
      throw thrown instanceof AppError ? thrown : sqlError(thrown);
    }
  }

  #plan({ spec, planned }: RunRequest): Planned {
    // Running a statement makes the connection notice a new schema. Merely compiling one would not.
    this.#db.prepare("SELECT 1 FROM sqlite_schema").get();
    const schemaVersion = Number(this.#db.pragma("schema_version", { simple: true }));
    if (planned?.schemaVersion === schemaVersion) return planned;
    try {
      return { plan: planOf(this.#db, this.#declared, spec), schemaVersion };
    } catch (thrown) {
      // If the query could be planned before, the new schema is the cause of the failure.
      throw planned === undefined ? thrown : schemaChanged(sqlError(thrown).message);
    }
  }

  #readRows({ keyed, sql, bound, columns }: Plan, { spec, rowsMax, resultBytesMax }: RunRequest): KeyedCells[] {
    const formatCells = spec.form === "typed" ? typedCellsText : cellsText;
    const rows: KeyedCells[] = [];
    const unique = duplicateNumberer();
    let bytes = 0;
    // `rowsSql` is the user's query, with any columns that identify a result row appended.
    for (const row of this.#iterate(keyed?.rowsSql ?? sql, bound)) {
      const cells = formatCells(row.slice(0, columns.length));
      if (rows.length === rowsMax) throw tooLarge(rowsMax, "rows");
      // The key depends on how much an update recomputes (`unit`):
      // - One row: the key is the row's match, such as (task 7, host 2).
      // - One group: the key is its GROUP BY values.
      // - The whole query: the row can only be recognised by its values.
      let key: string;
      if (keyed?.unit === "row") key = matchText(keyed, row, columns.length);
      else if (keyed?.unit === "group") key = unique(keyText(row.slice(columns.length)));
      else key = unique(cells);
      bytes += bytesOf(key, cells);
      if (bytes > resultBytesMax) throw tooLarge(resultBytesMax, "bytes");
      rows.push([key, cells]);
    }
    return rows;
  }

  /** Returns `Run.matches`, or undefined if incremental updates would be too expensive or unreliable for this query. */
  #tryCollectMatches(
    { bound, isCheap }: Plan,
    keyed: KeyedPlan,
    { matchesMax, groupRowsMax }: RunRequest,
  ): string[] | undefined {
    // Incremental updates run in a thread that cannot be killed, so the work for each row must be cheap.
    if (matchesMax === COLLECT_NO_MATCHES || !isCheap) return undefined;
    // In a plain join, the result rows' keys are the matches. Updates are possible, and nothing is left to collect.
    if (keyed.matchesSql === undefined) return [];
    const matches: string[] = [];
    const groupSizes = new Map<string, number>();
    try {
      for (const row of this.#iterate(keyed.matchesSql, bound)) {
        const match = matchText(keyed, row, 0);
        matches.push(match);
        if (matches.length > matchesMax) return undefined;
        if (keyed.unit === "row") continue;
        // An update rereads a whole group, so the group must be small. The update finds the group by its GROUP BY
        // values, which fails if those values contain invalid UTF-8.
        const group = groupOf(match);
        const size = (groupSizes.get(group) ?? 0) + 1;
        if (size > groupRowsMax || mayHaveInvalidUtf8(group)) return undefined;
        groupSizes.set(group, size);
      }
    } catch {
      // `matchesSql` also evaluates rows that the query never reaches, such as rows beyond its LIMIT. An expression can
      // fail on such a row although the query itself works.
      return undefined;
    }
    return matches;
  }

  #iterate(sql: string, parameters: Plan["bound"]): IterableIterator<SqlValue[]> {
    return this.#db.prepare(sql).raw().safeIntegers().iterate(parameters) as IterableIterator<SqlValue[]>;
  }
}

/** Returns a function that makes keys unique, by appending a running number to each key that it has seen before. */
function duplicateNumberer(): (key: string) => string {
  const countsByKey = new Map<string, number>();
  return (key) => {
    const count = countsByKey.get(key) ?? 0;
    countsByKey.set(key, count + 1);
    return count === 0 ? key : `${key}\n${count}`;
  };
}

export function schemaChanged(how: string): AppError {
  return new AppError("subscription-unknown", `the schema changed under the live query: ${how}`, {
    hint: "Subscribe again.",
  });
}
