/**
 * Keeps the result of one live query (a SQL subscription) up to date, on behalf of `LiveQueries`. A _whole run_
 * executes the full query on one snapshot, in a child process; the keys that change meanwhile are collected, and
 * applied to its result. After that, the query is updated _by key_, which rereads only the changed rows. A query is in
 * one of three states:
 *
 *   dormant ──► running (a whole run) ──► current (updated by key)
 *                       ▲                     │
 *                       └─────────────────────┘  its SQL requires it, an update took too long, or keys were lost
 */
import { AppError, asAppError } from "@patina/base";
import type { Database } from "@patina/sqlite";
import { ChangedKeys, type TableKeys } from "./changed-keys.js";
import { Increments, type RowUpdates } from "./increments/increments.js";
import type { QueryIndex, TableUse } from "./increments/query-index.js";
import { TimeShare } from "./increments/time-share.js";
import type { Journal, StoredQuery } from "./journal.js";
import { type LiveQueriesLimits, tooLarge } from "./limits.js";
import { LiveRows } from "./live-rows.js";
import { identityOf, type QuerySpec, sizeOfSpec } from "./query-spec.js";
import { cellsText, typedCellsText } from "./value-text.js";
import { bytesOf, type Planned, type Run, type RunRequest, schemaChanged } from "./whole-runs.js";

export interface RunPorts {
  /** A monotonic clock. */
  readonly nowMs: () => number;
  /** Yields to the event loop, so that other queries can make progress. */
  readonly pause: () => Promise<void>;
  /**
   * Queues a whole run. It must call `begin` before each attempt, which returns the request, or throws if the query has
   * ended.
   */
  readonly run: (id: string, begin: () => RunRequest) => Promise<Run>;
}

/** The state and the services that all queries share. `LiveQueries` provides them. */
export interface QueryContext extends RunPorts {
  readonly db: Database;
  readonly limits: LiveQueriesLimits;
  readonly journal: Journal;
  readonly index: QueryIndex<LiveQuery>;
  /** The queries that collect keys during a run. */
  readonly collecting: Set<LiveQuery>;
  readonly totals: { rows: number; matches: number; bytes: number };
  /** The deadline of the current update by key. `check` throws after `untilMs`. */
  readonly deadline: { untilMs: number; check(): void };
  /** Runs `work` in a read transaction, after a check for a new schema. */
  inOneSnapshot(work: () => void): void;
  /** Stores and sends the query's new changes. */
  publish(query: LiveQuery, run?: number): void;
  /** Reports that the changes sent so far add up to the query's result in one snapshot. */
  onExact(id: string): void;
  end(query: LiveQuery, error: AppError): void;
  /** The size to which the query is entitled, even if other callers' queries must be closed to make room. */
  fairSize(query: LiveQuery, unit: Unit): number;
  /** Closes queries of the callers that use the most, until the totals are within their limits. */
  makeRoom(): void;
}

export type Unit = "rows" | "bytes";

/** A query's text counts this many times against the memory limit, because its plan contains several copies. */
const SPEC_COPIES = 4;

interface Waiter {
  readonly onReady: () => void;
  readonly onFailure: (error: AppError) => void;
}

export class LiveQuery {
  readonly id: string;
  /** The query's key in the journal. */
  readonly number: number;
  /** The hash of `spec`, by which clients with the same query share this object. */
  readonly identity: string;
  readonly spec: QuerySpec;
  /** The result as the clients know it. */
  readonly known: LiveRows;
  /** Undefined until the first result is complete. */
  columns: readonly string[] | undefined;
  planned: Planned | undefined;
  /** The time that updates by key have taken. */
  keyedMs = 0;
  readonly #context: QueryContext;
  readonly #counted = { rows: 0, matches: 0, bytes: 0 };
  readonly #specBytes: number;
  readonly #changedDuringRun: ChangedKeys;
  #state: "dormant" | "running" | "current" = "dormant";
  /** Why the query was closed. It is undefined while the query is open. */
  #closeError: AppError | undefined;
  /** Performs the updates by key. While it is undefined, any update needs a whole run. */
  #increments: Increments<LiveQuery> | undefined;
  /** The index entries of a query that cannot be updated by key, one for each table that it reads. */
  #tableUses: TableUse<LiveQuery>[] = [];
  #timeShare: TimeShare;
  /** Whether a whole run has been requested since the last one began. */
  #needsRun = false;
  #runNumber = 0;
  /** Whether the rows are a complete result in the query's order, so that they can be sent to a new client. */
  #isPresentable = false;
  #waiters: Waiter[] = [];
  /** When an update by key last failed or timed out. */
  #gaveUpMs = -Infinity;
  /** Until this time, the query uses only whole runs. */
  #wholeUntilMs = -Infinity;

  constructor(context: QueryContext, stored: StoredQuery) {
    this.#context = context;
    this.id = stored.id;
    this.number = stored.number;
    this.spec = stored.spec;
    this.columns = stored.columns;
    this.identity = identityOf(stored.spec);
    this.#specBytes = SPEC_COPIES * sizeOfSpec(stored.spec);
    this.known = new LiveRows(stored);
    this.#changedDuringRun = new ChangedKeys(context.limits.keysPendingMax);
    this.#timeShare = new TimeShare(context.limits.sliceMs);
  }

  get isDormant(): boolean {
    return this.#state === "dormant";
  }

  get isCurrent(): boolean {
    return this.#state === "current";
  }

  /** This query's contribution to the totals of all queries. */
  get counted(): Readonly<Record<Unit, number>> {
    return this.#counted;
  }

  /** Calls `onReady` between two changes, as soon as a client can begin. */
  whenReady(needsRows: boolean, waiter: Waiter): void {
    if (this.#isPresentable || (!needsRows && this.isCurrent)) return waiter.onReady();
    this.#waiters.push(waiter);
    if (this.#state !== "running") this.runAgain();
  }

  /** Requests a whole run. If one is in progress, another follows it. */
  runAgain(): void {
    this.#needsRun = true;
    if (this.#state === "running" || this.#closeError !== undefined) return;
    // A dormant query that has had a result must first load its rows from the journal.
    const isRestored = this.isDormant && this.columns !== undefined;
    this.#state = "running";
    this.#runUntilCurrent(isRestored).catch((thrown: unknown) => this.#context.end(this, asAppError(thrown)));
  }

  /** Whether the query reads this table. It is also true before the query has been planned. */
  reads(table: string): boolean {
    return this.planned?.plan.tables.includes(table) ?? true;
  }

  /**
   * Saves changed keys until the run's result arrives. Keys of all tables are saved, because a new schema may make the
   * query read other tables.
   */
  collect(changes: readonly TableKeys[]): void {
    for (const { table, keys } of changes) for (const key of keys) this.#changedDuringRun.add(table, key);
  }

  /** Applies changed keys, or starts a whole run if that is not possible. Nothing is sent before `publish`. */
  update(changes: readonly TableKeys[]): void {
    const updates = this.#updatesOf(changes);
    if (updates === undefined) return this.runAgain();
    for (const [key, cells] of updates) this.known.set(key, cells);
    // An update by key does not reorder rows, so a new client of a sorted query has to wait for a whole run.
    if (updates.size > 0 && this.planned?.plan.isSorted === true) this.#isPresentable = false;
    const excess = this.#limitError(this.known.size, this.known.bytes);
    if (excess !== undefined) return this.#context.end(this, excess);
    if ((this.#increments?.size ?? 0) > this.#matchesMax) this.runAgain();
    this.#updateTotals(this.known.size, this.known.bytes);
    this.#context.makeRoom();
  }

  close(error: AppError): void {
    this.#closeError = error;
    this.#context.collecting.delete(this);
    this.stopWatching();
    this.#updateTotals(0, 0);
    for (const { onFailure } of this.#waiters.splice(0)) onFailure(error);
  }

  /** Takes the query out of the index. */
  stopWatching(): void {
    this.#increments?.close();
    this.#increments = undefined;
    for (const use of this.#tableUses.splice(0)) this.#context.index.remove(use, []);
  }

  /** Returns the result rows that these keys have changed, or undefined if a whole run is needed. */
  #updatesOf(changes: readonly TableKeys[]): RowUpdates | undefined {
    const { deadline, nowMs, limits } = this.#context;
    const count = changes.reduce((sum, { keys }) => sum + keys.length, 0);
    deadline.untilMs = this.#timeShare.begin(nowMs(), count);
    try {
      return this.#increments?.update(changes);
    } catch {
      // The update timed out, or a statement failed; the whole run will show whether the query itself is at fault. A
      // single failure may be due to a busy host, so only a second one suspends updates by key.
      if (nowMs() - this.#gaveUpMs < limits.wholeForMs) this.#wholeUntilMs = nowMs() + limits.wholeForMs;
      this.#gaveUpMs = nowMs();
      return undefined;
    } finally {
      this.keyedMs += this.#timeShare.end(nowMs());
    }
  }

  async #runUntilCurrent(isRestored: boolean): Promise<void> {
    const { collecting, run, limits } = this.#context;
    if (isRestored) await this.#inChunks(this.#restore());
    while (this.#needsRun || this.#waiters.length > 0) {
      this.stopWatching();
      await this.#applyRun(await run(this.id, () => this.#beginRun()));
      // There must be no `await` between the end of this loop and the change of state, or keys that arrived then would
      // be lost.
      while (this.#catchUp(limits.rowsPerChunk)) await this.#pause();
      collecting.delete(this);
      this.#changedDuringRun.clear();
    }
    this.#state = "current";
  }

  #beginRun(): RunRequest {
    if (this.#closeError !== undefined) throw this.#closeError;
    const { limits, collecting, nowMs } = this.#context;
    this.#needsRun = false;
    this.#changedDuringRun.clear();
    collecting.add(this);
    const { groupRowsMax } = limits;
    const resultBytesMax = Math.max(0, this.#bytesMax());
    // A limit of 0 tells the run that the query will not be updated by key.
    const matchesMax = nowMs() < this.#wholeUntilMs ? 0 : this.#matchesMax;
    return {
      spec: this.spec,
      planned: this.planned,
      rowsMax: this.#rowsMax(),
      resultBytesMax,
      matchesMax,
      groupRowsMax,
    };
  }

  async #applyRun(run: Run): Promise<void> {
    if (this.#closeError !== undefined) throw this.#closeError;
    const { plan } = run.planned;
    const isFirst = this.columns === undefined;
    if (!isFirst && JSON.stringify(this.columns) !== JSON.stringify(plan.columns))
      throw schemaChanged("its columns differ");
    const bytes = run.rows.reduce((sum, [key, cells]) => sum + bytesOf(key, cells), 0);
    const excess = this.#limitError(run.rows.length, bytes); // Other queries may have grown meanwhile.
    if (excess !== undefined) throw excess;
    this.#updateTotals(run.rows.length, bytes);
    this.#context.makeRoom();
    this.#runNumber++;
    this.planned = run.planned;
    this.#isPresentable = false;
    // A result that can only be recomputed as a whole has no row keys, so its rows are identified by their cells.
    const isKeyless = plan.keyed === undefined || plan.keyed.unit === "query";
    const isRanked = plan.isSorted && this.spec.form === "ranked";
    await this.#inChunks(this.known.replace(run.rows, { isFirst, isKeyless, isRanked }));
    this.columns = plan.columns;
    if (isFirst) this.#context.journal.define(this, this.known.changeId);
    this.#isPresentable = true;
    for (const { onReady } of this.#waiters.splice(0)) onReady();
    this.#context.onExact(this.id);
    if (!this.#needsRun) await this.#inChunks(this.#watch(run));
  }

  /**
   * Enters the query into the index after a run. If it cannot be updated by key, any change of its tables causes a new
   * run.
   */
  *#watch({ planned: { plan }, rows, matches, isKeyed }: Run): Generator<void> {
    const { db, index, deadline, limits, nowMs } = this.#context;
    if (!isKeyed) {
      if (nowMs() >= this.#wholeUntilMs) this.#wholeUntilMs = nowMs() + limits.wholeForMs;
      this.#tableUses = plan.tables.map((table) => ({ query: this, table, key: [], equalities: undefined }));
      for (const use of this.#tableUses) index.add(use);
      return;
    }
    const text = this.spec.form === "typed" ? typedCellsText : cellsText;
    const onStep = (): void => deadline.check();
    this.#increments = new Increments<LiveQuery>({ db, index, query: this, plan, cellsText: text, onStep });
    this.#timeShare = new TimeShare(limits.sliceMs);
    // If the plan has no separate statement for its matches (the combinations of joined rows), the rows' keys are the
    // matches. `#increments` may be cleared by `stopWatching` during a `yield`.
    for (const match of plan.keyed?.matchesSql === undefined ? rows.map(([key]) => key) : matches) {
      yield this.#increments?.add(match);
    }
    this.#updateTotals(rows.length, this.known.bytes);
  }

  /** Applies some of the keys that changed during the run. True if more are waiting. */
  #catchUp(keysMax: number): boolean {
    // If too many keys of a table have changed, they were dropped, and only another whole run can catch up.
    if (this.#changedDuringRun.takeOverflown().some((table) => this.reads(table))) this.#needsRun = true;
    const changes = this.#changedDuringRun.take(keysMax).filter(({ table }) => this.reads(table));
    // `#needsRun` is checked inside the snapshot, because `inOneSnapshot` may detect a new schema and request a run.
    if (changes.length > 0) this.#context.inOneSnapshot(() => (this.#needsRun ? undefined : this.update(changes)));
    this.#context.publish(this);
    return !this.#needsRun && !this.#changedDuringRun.isEmpty;
  }

  *#restore(): Generator<void> {
    const { journal } = this.#context;
    let rows = journal.rowsAfter(this.number, 0);
    for (; rows.length > 0; rows = journal.rowsAfter(this.number, rows.at(-1)?.rowId ?? 0)) {
      for (const row of rows) yield this.known.restore(row);
    }
    if (journal.isOriginal) return;
    throw new AppError("subscription-unknown", `the stored rows of live query ${this.id} are lost`, {
      hint: "Subscribe again.",
    });
  }

  /** Runs a generator to its end. After each chunk of steps, it publishes the changes and lets other queries run. */
  async #inChunks(steps: Iterator<void>): Promise<void> {
    for (let count = 1; steps.next().done !== true; count++) {
      if (count % this.#context.limits.rowsPerChunk !== 0) continue;
      this.#context.publish(this, this.#runNumber);
      await this.#pause();
    }
    this.#context.publish(this, this.#runNumber);
  }

  async #pause(): Promise<void> {
    await this.#context.pause();
    if (this.#closeError !== undefined) throw this.#closeError;
  }

  #limitError(rows: number, bytes: number): AppError | undefined {
    const rowsMax = this.#rowsMax(rows);
    const bytesMax = this.#bytesMax(bytes);
    if (rows > rowsMax) return tooLarge(rowsMax, "rows");
    return bytes > bytesMax ? tooLarge(Math.max(0, bytesMax), "bytes") : undefined;
  }

  /**
   * The most rows that this query may have, given the other queries. The caller's fair share is computed only if the
   * `wanted` rows are not free.
   */
  #rowsMax(wanted = this.#context.limits.rowsMax): number {
    const { limits, totals } = this.#context;
    const free = limits.rowsTotalMax - totals.rows + this.#counted.rows;
    return Math.min(limits.rowsMax, wanted <= free ? free : Math.max(free, this.#context.fairSize(this, "rows")));
  }

  /** Like `#rowsMax`, for bytes. It is negative if the other queries leave no room even for this query's text. */
  #bytesMax(wanted = this.#context.limits.resultBytesMax): number {
    const { limits, totals } = this.#context;
    const free = limits.bytesTotalMax - totals.bytes + this.#counted.bytes;
    const room = wanted + this.#specBytes <= free ? free : Math.max(free, this.#context.fairSize(this, "bytes"));
    return Math.min(limits.resultBytesMax, room - this.#specBytes);
  }

  get #matchesMax(): number {
    const { limits, totals } = this.#context;
    return Math.max(0, Math.min(limits.matchesMax, limits.matchesTotalMax - totals.matches + this.#counted.matches));
  }

  #updateTotals(rows: number, rowBytes: number): void {
    const bytes = this.#closeError === undefined ? rowBytes + this.#specBytes : 0;
    this.#context.totals.bytes += bytes - this.#counted.bytes;
    const matches = this.#increments?.size ?? 0;
    this.#context.totals.rows += rows - this.#counted.rows;
    this.#context.totals.matches += matches - this.#counted.matches;
    Object.assign(this.#counted, { rows, matches, bytes });
  }
}
