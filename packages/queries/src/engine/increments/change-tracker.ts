/**
 * A live query (a SQL subscription) gets its first result from a _whole run_, which executes its full SQL. This class
 * then keeps the result up to date, preferably _by key_: if host 2 changes under `tasks JOIN hosts`, only the result
 * rows with host 2 are reread. For that, the run must collect the query's _matches_, the combinations of rows that it
 * joined, such as (task 7, host 2).
 *
 * If a run collects no matches, or updates by key keep failing, those updates are _suspended_ for a while. Any change
 * to the query's tables then causes another whole run.
 */
import type { Database } from "@patina/sqlite";
import type { TableKeys } from "../changed-keys.ts";
import type { LiveQueriesLimits } from "../limits.ts";
import type { QuerySpec } from "../query-spec.ts";
import { cellsText, typedCellsText } from "../value-text.ts";
import type { Run } from "../whole-runs.ts";
import type { Deadline } from "./deadline.ts";
import { IncrementalUpdater, type RowUpdates } from "./increments.ts";
import type { QueryIndex, TableUse } from "./query-index.ts";
import { TimeBudget } from "./time-share.ts";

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
  #keyUpdater: IncrementalUpdater<Query> | undefined;
  /** The index entries that `trackTables` has added, one for each of the query's tables. */
  #indexEntries: TableUse<Query>[] = [];
  /** The query's time budget. It sets each update's deadline, from the number of keys and the time used lately. */
  #timeBudget: TimeBudget;
  #lastFailureMs = NEVER;
  #suspendedUntilMs = NEVER;

  constructor(context: TrackerContext<Query>, query: Query) {
    this.#context = context;
    this.#query = query;
    this.#timeBudget = new TimeBudget(context.limits.sliceMs);
  }

  get matchCount(): number {
    return this.#keyUpdater?.size ?? 0;
  }

  get isSuspended(): boolean {
    return this.#context.nowMs() < this.#suspendedUntilMs;
  }

  /** Starts updates by key, by loading the run's matches. Yields after each match, so that other queries can run. */
  *trackKeys({ planned: { plan }, rows, matches }: Run, form: QuerySpec["form"]): Generator<void> {
    const { db, index, deadline, limits } = this.#context;
    this.#keyUpdater = new IncrementalUpdater({
      db,
      index,
      query: this.#query,
      plan,
      cellsText: form === "typed" ? typedCellsText : cellsText,
      onStep: () => deadline.throwIfPassed(),
    });
    this.#timeBudget = new TimeBudget(limits.sliceMs);
    // If each match has exactly one result row, the rows' keys are the matches, and `matches` is empty.
    const areRowKeysTheMatches = plan.keyed?.matchesSql === undefined;
    const allMatches = areRowKeysTheMatches ? rows.map(([key]) => key) : matches;
    // `stop` may clear `#keyUpdater` during a `yield`.
    for (const match of allMatches) yield this.#keyUpdater?.add(match);
  }

  /** Makes every change to these tables cause a whole run. Call this after a run that collected no matches. */
  trackTables(tables: readonly string[]): void {
    // Start a suspension, but never extend one. Every run during a suspension ends up here, so it might never expire.
    if (!this.isSuspended) this.#suspend();
    // With no key columns and no row filter (`equalities`), an entry applies to every change of its table.
    this.#indexEntries = tables.map((table) => ({ query: this.#query, table, key: [], equalities: undefined }));
    for (const use of this.#indexEntries) this.#context.index.add(use);
  }

  /** Performs an update by key: takes the keys of changed table rows, and returns the changed result rows. */
  readUpdates(changes: readonly TableKeys[]): RowUpdates | "needs-whole-run" {
    const { deadline, nowMs, limits } = this.#context;
    const keyCount = changes.reduce((sum, { keys }) => sum + keys.length, 0);
    // An update blocks the thread that all queries share, so it has a deadline.
    deadline.untilMs = this.#timeBudget.begin(nowMs(), keyCount);
    try {
      return this.#keyUpdater?.update(changes) ?? "needs-whole-run";
    } catch {
      // The update timed out, or a statement failed. The whole run will show whether the query itself is at fault. A
      // busy host can cause a single failure, so only a second failure soon afterwards starts a suspension.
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
    // These entries cover whole tables, so there are no row keys to remove with them.
    for (const use of this.#indexEntries.splice(0)) this.#context.index.remove(use, []);
  }

  /** Limits the query to whole runs for the next `wholeForMs`. */
  #suspend(): void {
    this.#suspendedUntilMs = this.#context.nowMs() + this.#context.limits.wholeForMs;
  }
}
