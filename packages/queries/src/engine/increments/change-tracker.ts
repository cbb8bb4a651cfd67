/**
 * Keeps a live query (a SQL subscription) up to date between two _whole runs_, which execute its full SQL. After each
 * run, `LiveQuery` chooses one of two modes:
 *
 * - `trackKeys`: the query is updated _by key_. If host 2 changes under `tasks JOIN hosts`, only the rows with host 2
 *   are reread. For that, the run must collect the _matches_: the keys that it joined, such as (task 7, host 2).
 * - `trackTables`: the run collected no matches, so any change of the query's tables needs another whole run.
 *
 * Updates by key block the thread that all queries share, so they have a deadline. If two of them fail within
 * `wholeForMs`, or a run could not collect the matches, updates by key are _suspended_ for `wholeForMs`. Meanwhile,
 * runs do not try to collect matches.
 */
import type { Database } from "@patina/sqlite";
import type { TableKeys } from "../changed-keys.js";
import type { LiveQueriesLimits } from "../limits.js";
import type { QuerySpec } from "../query-spec.js";
import { cellsText, typedCellsText } from "../value-text.js";
import type { Run } from "../whole-runs.js";
import type { Deadline } from "./deadline.js";
import { Increments, type RowUpdates } from "./increments.js";
import type { QueryIndex, TableUse } from "./query-index.js";
import { TimeShare } from "./time-share.js";

export interface TrackerContext<Query> {
  readonly db: Database;
  readonly limits: LiveQueriesLimits;
  /** Finds the queries that a changed row may affect. */
  readonly index: QueryIndex<Query>;
  readonly deadline: Deadline;
  readonly nowMs: () => number;
}

const NEVER = -Infinity;

export class ChangeTracker<Query> {
  /** The time that updates by key have taken. */
  keyedMs = 0;
  readonly #context: TrackerContext<Query>;
  readonly #query: Query;
  /** Performs the updates by key. It is set only by `trackKeys`. */
  #keyUpdater: Increments<Query> | undefined;
  /** The index entries that `trackTables` has made. */
  #indexEntries: TableUse<Query>[] = [];
  /** The query's time budget. It sets each update's deadline, from the number of keys and the time used lately. */
  #timeBudget: TimeShare;
  #lastFailureMs = NEVER;
  #suspendedUntilMs = NEVER;

  constructor(context: TrackerContext<Query>, query: Query) {
    this.#context = context;
    this.#query = query;
    this.#timeBudget = new TimeShare(context.limits.sliceMs);
  }

  /** The number of matches in memory. */
  get matchCount(): number {
    return this.#keyUpdater?.size ?? 0;
  }

  get isSuspended(): boolean {
    return this.#context.nowMs() < this.#suspendedUntilMs;
  }

  /** Loads a run's matches. It yields after each, so that the caller can let other queries run. */
  *trackKeys({ planned: { plan }, rows, matches }: Run, form: QuerySpec["form"]): Generator<void> {
    const { db, index, deadline, limits } = this.#context;
    this.#keyUpdater = new Increments({
      db,
      index,
      query: this.#query,
      plan,
      cellsText: form === "typed" ? typedCellsText : cellsText,
      onStep: () => deadline.check(),
    });
    this.#timeBudget = new TimeShare(limits.sliceMs);
    // If there is exactly one result row per match, the run does not list the matches again.
    const areRowKeysTheMatches = plan.keyed?.matchesSql === undefined;
    const allMatches = areRowKeysTheMatches ? rows.map(([key]) => key) : matches;
    // `stop` may clear `#keyUpdater` during a `yield`.
    for (const match of allMatches) yield this.#keyUpdater?.add(match);
  }

  /**
   * Registers the query for every change of these tables, with no key columns and no row filter (`equalities`). A
   * suspension that has already begun is not extended, so that updates by key eventually get another try.
   */
  trackTables(tables: readonly string[]): void {
    if (!this.isSuspended) this.#suspend();
    this.#indexEntries = tables.map((table) => ({ query: this.#query, table, key: [], equalities: undefined }));
    for (const use of this.#indexEntries) this.#context.index.add(use);
  }

  /** Returns the result rows that these keys have changed. */
  readUpdates(changes: readonly TableKeys[]): RowUpdates | "needs-whole-run" {
    const { deadline, nowMs, limits } = this.#context;
    const keyCount = changes.reduce((sum, { keys }) => sum + keys.length, 0);
    deadline.untilMs = this.#timeBudget.begin(nowMs(), keyCount);
    try {
      return this.#keyUpdater?.update(changes) ?? "needs-whole-run";
    } catch {
      // The update timed out, or a statement failed; the whole run will show whether the query itself is at fault. A
      // single failure may be due to a busy host, so only a second one suspends updates by key.
      const hasFailedRecently = nowMs() - this.#lastFailureMs < limits.wholeForMs;
      if (hasFailedRecently) this.#suspend();
      this.#lastFailureMs = nowMs();
      return "needs-whole-run";
    } finally {
      this.keyedMs += this.#timeBudget.end(nowMs());
    }
  }

  /** Takes the query out of the index. */
  stop(): void {
    this.#keyUpdater?.close();
    this.#keyUpdater = undefined;
    for (const use of this.#indexEntries.splice(0)) this.#context.index.remove(use, []);
  }

  #suspend(): void {
    this.#suspendedUntilMs = this.#context.nowMs() + this.#context.limits.wholeForMs;
  }
}
