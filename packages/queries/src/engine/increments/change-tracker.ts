/**
 * Follows the table changes of one live query (a SQL subscription) between two _whole runs_, which execute its full
 * SQL. After each run, `LiveQuery` chooses one of two modes:
 *
 * - `trackKeys`: the query is updated _by key_, which rereads only the changed rows.
 * - `trackTables`: any change of the query's tables needs another whole run.
 *
 * Updates by key block the thread that all queries share, so they have a deadline. If two of them fail within
 * `wholeForMs`, they are _suspended_ for that long, and the query uses only whole runs.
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
  #increments: Increments<Query> | undefined;
  /** The index entries that `trackTables` has made. */
  #tableUses: TableUse<Query>[] = [];
  /** The query's time budget. It sets each update's deadline, from the number of keys and the time used lately. */
  #timeShare: TimeShare;
  #lastFailureMs = NEVER;
  #suspendedUntilMs = NEVER;

  constructor(context: TrackerContext<Query>, query: Query) {
    this.#context = context;
    this.#query = query;
    this.#timeShare = new TimeShare(context.limits.sliceMs);
  }

  /** The number of _matches_, which are the combinations of joined rows that updates by key have to remember. */
  get matchCount(): number {
    return this.#increments?.size ?? 0;
  }

  get isSuspended(): boolean {
    return this.#context.nowMs() < this.#suspendedUntilMs;
  }

  /** Loads a run's matches. It yields after each, so that the caller can let other queries run. */
  *trackKeys({ planned: { plan }, rows, matches }: Run, form: QuerySpec["form"]): Generator<void> {
    const { db, index, deadline, limits } = this.#context;
    this.#increments = new Increments({
      db,
      index,
      query: this.#query,
      plan,
      cellsText: form === "typed" ? typedCellsText : cellsText,
      onStep: () => deadline.check(),
    });
    this.#timeShare = new TimeShare(limits.sliceMs);
    // If the plan has no separate statement for its matches, the keys of the result rows are the matches.
    const allMatches = plan.keyed?.matchesSql === undefined ? rows.map(([key]) => key) : matches;
    // `stop` may clear `#increments` during a `yield`.
    for (const match of allMatches) yield this.#increments?.add(match);
  }

  /**
   * Registers the query for every change of these tables, without a filter on their rows (`equalities`). It also
   * suspends updates by key, so that the next runs do not try to collect matches again.
   */
  trackTables(tables: readonly string[]): void {
    if (!this.isSuspended) this.#suspend();
    this.#tableUses = tables.map((table) => ({ query: this.#query, table, key: [], equalities: undefined }));
    for (const use of this.#tableUses) this.#context.index.add(use);
  }

  /** Returns the result rows that these keys have changed. */
  readUpdates(changes: readonly TableKeys[]): RowUpdates | "needs-whole-run" {
    const { deadline, nowMs, limits } = this.#context;
    const keyCount = changes.reduce((sum, { keys }) => sum + keys.length, 0);
    deadline.untilMs = this.#timeShare.begin(nowMs(), keyCount);
    try {
      return this.#increments?.update(changes) ?? "needs-whole-run";
    } catch {
      // The update timed out, or a statement failed; the whole run will show whether the query itself is at fault. A
      // single failure may be due to a busy host, so only a second one suspends updates by key.
      if (nowMs() - this.#lastFailureMs < limits.wholeForMs) this.#suspend();
      this.#lastFailureMs = nowMs();
      return "needs-whole-run";
    } finally {
      this.keyedMs += this.#timeShare.end(nowMs());
    }
  }

  /** Takes the query out of the index. */
  stop(): void {
    this.#increments?.close();
    this.#increments = undefined;
    for (const use of this.#tableUses.splice(0)) this.#context.index.remove(use, []);
  }

  #suspend(): void {
    this.#suspendedUntilMs = this.#context.nowMs() + this.#context.limits.wholeForMs;
  }
}
