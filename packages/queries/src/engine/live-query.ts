/**
 * Keeps the result of one live query (a SQL subscription) up to date. Take `SELECT * FROM machines` as an example:
 *
 * 1. The query is `dormant` until a client arrives.
 * 2. It is then `running`: a child process executes the full SQL on a snapshot, which is called a _whole run_. Writes
 *    continue meanwhile, so the query collects the keys of changed rows, and rereads those rows after the run.
 * 3. It is then `current`. When a machine stops, only that row is reread, which is called an update _by key_. If a
 *    change cannot be handled that way, the query returns to step 2.
 *
 * Even after a whole run, clients are sent only the differences from the previous result.
 */
import { AppError, asAppError } from "@patina/base";
import { ChangedKeys, type TableKeys } from "./changed-keys.ts";
import { ChangeTracker } from "./increments/change-tracker.ts";
import type { StoredQuery } from "./journal.ts";
import { LiveRows } from "./live-rows.ts";
import { QueryBudget } from "./query-budget.ts";
import type { QueryContext } from "./query-context.ts";
import { hashOfSpec, type QuerySpec } from "./query-spec.ts";
import { bytesOf, COLLECT_NO_MATCHES, type Planned, type Run, type RunRequest, schemaChanged } from "./whole-runs.ts";

/** A client that is waiting to join the query. */
interface Waiter {
  readonly onReady: () => void;
  readonly onFailure: (error: AppError) => void;
}

export class LiveQuery {
  readonly id: string;
  /** The query's key in the journal, the database that stores results so that clients can resume. */
  readonly number: number;
  /** The hash of `spec`, by which clients with the same query share this object. */
  readonly identity: string;
  readonly spec: QuerySpec;
  /** The result as the clients know it. */
  readonly result: LiveRows;
  /** Undefined until the first result is complete. */
  columns: readonly string[] | undefined;
  /** The plan that the last whole run used. */
  planned: Planned | undefined;
  /** Counts the query's memory, and knows how much more it may use. */
  readonly budget: QueryBudget;
  /** Between whole runs, turns changed keys into changed result rows. */
  readonly tracker: ChangeTracker<LiveQuery>;
  /** Shared by all queries. Its `publish` sends a query's pending changes to the clients, and `end` closes a query. */
  readonly #engine: QueryContext<LiveQuery>;
  /** The keys of rows that changed after the run's snapshot. They are applied on top of the run's result. */
  readonly #changedDuringRun: ChangedKeys;
  #state: "dormant" | "running" | "current" = "dormant";
  /** Why the query was closed. It is undefined while the query is open. */
  #closeError: AppError | undefined;
  /** Whether a whole run has been requested since the last one began. */
  #isRunRequested = false;
  /** Counts the whole runs, to tell `publish` which run a chunk of changes comes from. */
  #runNumber = 0;
  /** Whether `result` is complete and in the query's order. Only a whole run makes it so. */
  #canServeNewClient = false;
  #waitingClients: Waiter[] = [];

  constructor(context: QueryContext<LiveQuery>, stored: StoredQuery) {
    this.#engine = context;
    this.id = stored.id;
    this.number = stored.number;
    this.spec = stored.spec;
    this.columns = stored.columns;
    this.identity = hashOfSpec(stored.spec);
    this.budget = new QueryBudget(stored.spec, context.limits, context.totals, (unit) => context.fairSize(this, unit));
    this.result = new LiveRows(stored);
    this.#changedDuringRun = new ChangedKeys(context.limits.keysPendingMax);
    this.tracker = new ChangeTracker<LiveQuery>(context, this);
  }

  get isDormant(): boolean {
    return this.#state === "dormant";
  }

  get isCurrent(): boolean {
    return this.#state === "current";
  }

  /**
   * Calls `onReady` as soon as a client can join, and never in the middle of a change. A client that `needsRows` may
   * have to wait for a whole run. A client that wants only changes can also join whenever the query is `current`.
   */
  whenReady(needsRows: boolean, waiter: Waiter): void {
    const canJoinWithoutRows = !needsRows && this.isCurrent;
    if (this.#canServeNewClient || canJoinWithoutRows) return waiter.onReady();
    this.#waitingClients.push(waiter);
    if (this.#state !== "running") this.requestWholeRun();
  }

  /** If a run is in progress, the requested run follows it. */
  requestWholeRun(): void {
    this.#isRunRequested = true;
    if (this.#state === "running" || this.#closeError !== undefined) return;
    // A dormant query that has had a result must first load its rows from the journal.
    const hasStoredRows = this.isDormant && this.columns !== undefined;
    this.#state = "running";
    this.#runUntilCurrent(hasStoredRows).catch((thrown: unknown) => this.#engine.end(this, asAppError(thrown)));
  }

  /** Whether the query reads this table. It is also true before the query has been planned. */
  reads(table: string): boolean {
    return this.planned?.plan.tables.includes(table) ?? true;
  }

  /** Keys of all tables are saved, because a new schema may make the query read other tables. */
  saveKeysDuringRun(changes: readonly TableKeys[]): void {
    for (const { table, keys } of changes) for (const key of keys) this.#changedDuringRun.add(table, key);
  }

  /**
   * Falls back to a whole run if the SQL does not allow updates by key, or if the update takes too long. The
   * changes stay pending until `publish` sends them.
   */
  updateByKey(changes: readonly TableKeys[]): void {
    const updates = this.tracker.readUpdates(changes);
    if (updates === "needs-whole-run") return this.requestWholeRun();
    for (const [key, cells] of updates) this.result.set(key, cells);
    // An update by key does not reorder rows, so a new client of a sorted query has to wait for a whole run.
    if (updates.size > 0 && this.planned?.plan.isSorted === true) this.#canServeNewClient = false;
    const limitError = this.budget.limitError(this.result.size, this.result.bytes);
    if (limitError !== undefined) return this.#engine.end(this, limitError);
    // For updates by key, the tracker remembers every _match_ (a combination of joined rows). If the matches exceed
    // their limit, start a whole run, which discards them.
    if (this.tracker.matchCount > this.budget.matchesMax()) this.requestWholeRun();
    this.#claimMemory(this.result.size, this.result.bytes);
  }

  close(error: AppError): void {
    this.#closeError = error;
    this.#engine.collecting.delete(this);
    this.tracker.stop();
    this.budget.release();
    for (const { onFailure } of this.#waitingClients.splice(0)) onFailure(error);
  }

  /** Repeats whole runs until no run is requested and no client is waiting, and then makes the query `current`. */
  async #runUntilCurrent(hasStoredRows: boolean): Promise<void> {
    if (hasStoredRows) await this.#runInChunks(this.#loadStoredRows());
    while (this.#isRunRequested || this.#waitingClients.length > 0) {
      // Each pass stops updates by key, runs the SQL, adopts its result, and catches up with what changed meanwhile.
      this.tracker.stop();
      const run = await this.#engine.run(this.id, () => this.#beginRun());
      await this.#adoptRunResult(run);
      // Do not add an `await` between this inner loop and the change to `current`. Keys that arrived during that wait
      // would be lost: the loop would no longer apply them, and the query would not yet receive updates by key.
      while (this.#applyCollectedKeys() === "more-keys") await this.#pause();
      this.#stopCollectingKeys();
    }
    this.#state = "current";
  }

  *#loadStoredRows(): Generator<void> {
    const { journal } = this.#engine;
    let rows = journal.rowsAfter(this.number, 0);
    while (rows.length > 0) {
      for (const row of rows) yield this.result.restore(row);
      rows = journal.rowsAfter(this.number, rows.at(-1)?.rowId ?? 0);
    }
    if (!journal.hasLostRows) return;
    throw new AppError("subscription-unknown", `the stored rows of live query ${this.id} are lost`, {
      hint: "Subscribe again.",
    });
  }

  /** Starts collecting changed keys, and returns the request for the child process, which then takes its snapshot. */
  #beginRun(): RunRequest {
    this.#throwIfClosed();
    this.#isRunRequested = false;
    this.#startCollectingKeys();
    return {
      spec: this.spec,
      planned: this.planned,
      rowsMax: this.budget.rowsMax(),
      resultBytesMax: Math.max(0, this.budget.bytesMax()),
      // Only updates by key need the matches, so collect none while the tracker has suspended those updates.
      matchesMax: this.tracker.isSuspended ? COLLECT_NO_MATCHES : this.budget.matchesMax(),
      groupRowsMax: this.#engine.limits.groupRowsMax,
    };
  }

  /** `LiveQueries` passes all changed keys to `saveKeysDuringRun` while the query is in the set `collecting`. */
  #startCollectingKeys(): void {
    this.#changedDuringRun.clear();
    this.#engine.collecting.add(this);
  }

  #stopCollectingKeys(): void {
    this.#engine.collecting.delete(this);
    this.#changedDuringRun.clear();
  }

  /** Replaces the rows with the run's result, and lets the waiting clients join. */
  async #adoptRunResult(run: Run): Promise<void> {
    this.#throwIfClosed();
    const { plan } = run.planned;
    const isFirst = this.columns === undefined;
    const hasOtherColumns = !isFirst && JSON.stringify(this.columns) !== JSON.stringify(plan.columns);
    if (hasOtherColumns) throw schemaChanged("its columns differ");

    // The child process has checked the size too, but other queries may have grown meanwhile.
    const bytes = run.rows.reduce((sum, [key, cells]) => sum + bytesOf(key, cells), 0);
    const limitError = this.budget.limitError(run.rows.length, bytes);
    if (limitError !== undefined) throw limitError;
    this.#claimMemory(run.rows.length, bytes);

    this.#runNumber++;
    this.planned = run.planned;
    this.#canServeNewClient = false; // Until the last chunk, `result` is a mix of old and new rows.
    // If the query can only be recomputed as a whole, as with LIMIT, its rows have no keys, and are compared by value.
    const isKeyless = plan.keyed === undefined || plan.keyed.unit === "query";
    const isRanked = plan.isSorted && this.spec.form === "ranked"; // Each row gets a number by which clients sort it.
    await this.#runInChunks(this.result.replace(run.rows, { isFirst, isKeyless, isRanked }));
    this.columns = plan.columns;
    if (isFirst) this.#engine.journal.storeDefinition(this, this.result.changeId); // The query now survives a restart.
    this.#canServeNewClient = true;

    for (const { onReady } of this.#waitingClients.splice(0)) onReady();
    this.#engine.onExact(this.id); // Reports that the clients' rows now equal the result in one snapshot.
    // If another whole run follows at once, there is no point in preparing for updates by key.
    if (!this.#isRunRequested) await this.#runInChunks(this.#prepareForLaterChanges(run));
  }

  /** Prepares for the changes after this run: they are applied by key if possible, and otherwise cause a whole run. */
  *#prepareForLaterChanges(run: Run): Generator<void> {
    const canUpdateByKey = run.isKeyed;
    if (!canUpdateByKey) return this.tracker.trackTables(run.planned.plan.tables);
    yield* this.tracker.trackKeys(run, this.spec.form);
    this.budget.record(run.rows.length, this.result.bytes, this.tracker.matchCount);
  }

  /** Applies one chunk of the keys that changed during the run. */
  #applyCollectedKeys(): "more-keys" | "done" {
    // If a table had too many changed keys to save, its keys were dropped. Only another whole run can then catch up.
    const tablesWithLostKeys = this.#changedDuringRun.takeOverflown();
    if (tablesWithLostKeys.some((table) => this.reads(table))) this.#isRunRequested = true;

    const chunk = this.#changedDuringRun.take(this.#engine.limits.rowsPerChunk);
    const changes = chunk.filter(({ table }) => this.reads(table));
    if (changes.length > 0) {
      this.#engine.inOneSnapshot(() => {
        // Test the flag inside the snapshot, because `inOneSnapshot` requests a run if it detects a new schema.
        if (!this.#isRunRequested) this.updateByKey(changes);
      });
    }
    this.#engine.publish(this);
    return this.#isRunRequested || this.#changedDuringRun.isEmpty ? "done" : "more-keys";
  }

  /** Records the result's new size. If all queries together are then too large, some are closed. */
  #claimMemory(rows: number, bytes: number): void {
    this.budget.record(rows, bytes, this.tracker.matchCount);
    this.#engine.evictUntilWithinLimits();
  }

  /** Runs a generator to its end. After each chunk of steps, it publishes the changes and lets other queries run. */
  async #runInChunks(steps: Iterator<void>): Promise<void> {
    for (let count = 1; steps.next().done !== true; count++) {
      if (count % this.#engine.limits.rowsPerChunk !== 0) continue;
      this.#engine.publish(this, this.#runNumber);
      await this.#pause();
    }
    this.#engine.publish(this, this.#runNumber);
  }

  async #pause(): Promise<void> {
    await this.#engine.pause();
    this.#throwIfClosed();
  }

  #throwIfClosed(): void {
    if (this.#closeError !== undefined) throw this.#closeError;
  }
}
