/**
 * Manages all live queries of one database. A live query is a SELECT whose clients first receive its rows and then
 * every change of them. Clients with the same text and parameters share one query, which is in one of three states:
 *
 * - dormant: it has no clients, and is not updated. Every query starts like this.
 * - in a whole run: a child process executes its full SQL, for example because a first client has joined.
 * - current: its result is up to date. If possible, it is kept so "by key", by rereading only the rows that change.
 *
 * After a write, the keys of the changed table rows come in through the method `onChanges`. The resulting changes of
 * the queries' rows are stored, so that clients can resume, and then go out through the callback `options.onChanges`.
 */
import { type AppError, FairShares } from "@patina/base";
import type { Database } from "@patina/sqlite";
import type { TableKeys } from "./changed-keys.ts";
import { Deadline } from "./increments/deadline.ts";
import { QueryIndex } from "./increments/query-index.ts";
import type { Journal, StoredQuery } from "./journal.ts";
import { evictionError, type LiveQueriesLimits, unknownQuery } from "./limits.ts";
import { LiveQuery } from "./live-query.ts";
import { createView, type LiveView, shortHash } from "./live-view.ts";
import { QueryCapacity } from "./query-capacity.ts";
import type { QueryContext, RunPorts } from "./query-context.ts";
import { hashOfSpec, type QuerySpec, sizeOfSpec } from "./query-spec.ts";
import { addLiveFunctions } from "./sql-functions.ts";

export interface LiveQueriesOptions extends RunPorts {
  /** A read-only connection for this object alone. */
  readonly db: Database;
  /** Stores each query's rows and changes, so that clients can resume. */
  readonly journal: Journal;
  readonly limits: LiveQueriesLimits;
  /** Must never return an id twice. */
  readonly newId: () => string;
  /**
   * Returns a new query's first change id, which must be far from all earlier ids. A client resumes with the query's
   * text and its last change id. If the query has been closed and recreated since, overlapping ids would let the client
   * resume from an unrelated change.
   */
  readonly newFirstChangeId: () => number;
  /** Called with the changes of the queries' results, which are to be sent to the clients. */
  readonly onChanges: (changes: readonly QueryChanges[]) => void;
  /** Called once for each query that fails or is closed. */
  readonly onEnded: (id: string, error: AppError) => void;
  /** Called after each whole run. At that moment, the clients have been sent exactly the result of one snapshot. */
  readonly onExact?: (id: string) => void;
  /** Called when a query becomes dormant, so that any run in progress can be cancelled. */
  readonly onDormant?: (id: string) => void;
}

export interface QueryChanges {
  readonly id: string;
  /** NDJSON change lines, oldest first. */
  readonly lines: readonly string[];
  /** The number of the whole run that produced these changes. Undefined for an update by key. */
  readonly run: number | undefined;
}

export interface QueryFacts {
  readonly id: string;
  readonly hash: string;
  readonly sql: string;
  /** The time that updates by key have taken. */
  readonly keyedMs: number;
}

export class LiveQueries {
  /** Tracks which API callers use each query id, so that the limits can be shared fairly among callers. */
  readonly callers = new FairShares<string>();
  readonly #options: LiveQueriesOptions;
  /** The state that all queries share, and the callbacks through which a query reaches this object. */
  readonly #context: QueryContext<LiveQuery>;
  readonly #queries = new Map<string, LiveQuery>();
  /** The same queries, by the hash of their text and parameters instead of their id. */
  readonly #queriesByHash = new Map<string, LiveQuery>();
  /** Chooses the queries to close when a limit is reached. */
  readonly #capacity: QueryCapacity;
  /** The journal identifies queries by a running number. */
  #lastJournalNumber = 0;

  constructor(options: LiveQueriesOptions) {
    const { db, journal, limits, nowMs } = options;
    this.#options = options;
    this.#capacity = new QueryCapacity(this.#queries, this.callers, limits);
    const deadline = new Deadline(nowMs);
    addLiveFunctions(db, () => deadline.throwIfPassed()); // Lets running SQL check whether its time is up.
    this.#context = {
      ...options,
      index: new QueryIndex(db), // Finds the queries that a changed row may affect.
      collecting: new Set(), // The queries in a whole run, which collect changed keys to apply afterwards.
      totals: this.#capacity.totals, // The memory usage of all queries together.
      deadline,
      inOneSnapshot: schemaCheckingTransaction(db, () => this.onNewSchema()),
      publish: (query, run) => this.#storeAndSend([query], run),
      onExact: (id) => options.onExact?.(id),
      end: (query, error) => this.#end(query, error),
      fairSize: (query, unit) => this.#capacity.fairSize(query, unit), // The query's fair share of rows or bytes.
      evictUntilWithinLimits: () => this.#evictUntilWithinLimits(),
    };
    // Restore the queries that the journal held at startup. `splice` empties the journal's list of them.
    for (const stored of journal.found.splice(0)) this.#addAsDormant(stored);
  }

  /** False while all queries are dormant, so that changed keys need not be reported. */
  get hasActiveQueries(): boolean {
    for (const { isDormant } of this.#queries.values()) if (!isDormant) return true;
    return false;
  }

  get isNearSharedLimits(): boolean {
    return this.#capacity.isCrowded;
  }

  /** Returns the ids of the queries that are in a whole run, which includes catching up with changes made meanwhile. */
  running(): string[] {
    const ids: string[] = [];
    for (const { id, isDormant, isCurrent } of this.#queries.values()) if (!isDormant && !isCurrent) ids.push(id);
    return ids;
  }

  list(): QueryFacts[] {
    return [...this.#queries.values()].map(({ id, identity, spec, tracker }) => {
      return { id, hash: shortHash(identity), sql: spec.sql, keyedMs: tracker.keyedMs };
    });
  }

  /** Returns the query's SQL, or "" for an unknown id. */
  sqlOf(id: string): string {
    return this.#queries.get(id)?.spec.sql ?? "";
  }

  /** The id of the query that clients with this text and these parameters share. */
  find(spec: QuerySpec): string | undefined {
    return this.#queriesByHash.get(hashOfSpec(spec))?.id;
  }

  /** Like `find`, but creates the query if necessary. It does not run until `join` is called. Throws `too-many`. */
  open(spec: QuerySpec, caller = ""): string {
    const existing = this.find(spec);
    if (existing !== undefined) return existing;
    const eviction = this.#capacity.evictionForNewQuery(caller);
    if (eviction !== undefined) this.#end(eviction.query, eviction.error);
    const id = this.#options.newId();
    const changeId = this.#options.newFirstChangeId();
    this.#addAsDormant({ id, number: this.#lastJournalNumber + 1, spec, columns: undefined, changeId, lastRowId: 0 });
    return id;
  }

  /**
   * Adds a client to a query. Waits until the query is ready, and then calls `take` with a view of its columns, rows
   * and past changes. No change is applied during `take`, so the client neither misses a change nor gets one twice.
   * Throws what `take` throws, `subscription-unknown`, or the error of a run that fails during the wait.
   */
  async join<T>(id: string, needsRows: boolean, take: (view: LiveView) => T): Promise<T> {
    const query = this.#queries.get(id);
    if (query === undefined) throw unknownQuery(id);
    this.#capacity.removeDormant(id);
    // This runs `take` synchronously. It is async only so that an exception becomes a rejection.
    const takeNow = async (): Promise<T> => take(createView(query, this.#options.journal));
    return new Promise((resolve, reject) => {
      query.whenReady(needsRows, { onReady: () => resolve(takeNow()), onFailure: reject });
    });
  }

  /** Takes the keys of changed table rows, and updates the affected queries in one snapshot of the database. */
  onChanges(changes: readonly TableKeys[]): void {
    const { collecting: queriesInWholeRun, limits, nowMs } = this.#context;
    // A query in a whole run saves the keys, and applies them after the run. Only current queries are updated below.
    for (const query of queriesInWholeRun) query.saveKeysDuringRun(changes);
    const changesByQuery = new Map<LiveQuery, TableKeys[]>();
    this.#context.inOneSnapshot(() => {
      for (const tableKeys of changes) this.#groupKeysByQuery(tableKeys, changesByQuery);
      // If the batch takes too long, the remaining queries get whole runs, which do not block this thread.
      const untilMs = nowMs() + limits.batchMs;
      for (const [query, queryChanges] of changesByQuery) {
        if (nowMs() > untilMs) query.requestWholeRun();
        else query.updateByKey(queryChanges);
      }
    });
    this.#storeAndSend([...changesByQuery.keys()]);
  }

  /** Groups the keys by the queries that their rows may affect. Only current queries get an entry in the map. */
  #groupKeysByQuery({ table, keys }: TableKeys, changesByQuery: Map<LiveQuery, TableKeys[]>): void {
    for (const key of keys) {
      const change = { table, keys: [key] };
      for (const query of this.#context.index.queriesAffectedBy(table, key)) {
        const queryChanges = changesByQuery.get(query);
        if (queryChanges !== undefined) queryChanges.push(change);
        else if (query.isCurrent) changesByQuery.set(query, [change]);
      }
    }
  }

  /**
   * Handles a table with too many changed keys to list, by rerunning the queries that read the table. Every query in a
   * whole run is rerun too, because which tables it reads is not certain until that run has finished.
   */
  onUnknownChanges(table: string): void {
    for (const query of this.#nonDormantQueries()) if (query.reads(table) || !query.isCurrent) query.requestWholeRun();
  }

  /** Reruns all non-dormant queries. A new schema outdates every plan, and can drop tables without reporting keys. */
  onNewSchema(): void {
    this.#options.db.prepare("SELECT 1 FROM sqlite_schema").get(); // Makes this connection read the new schema.
    for (const query of this.#nonDormantQueries()) {
      query.tracker.stop(); // Stops the updates by key.
      query.requestWholeRun();
    }
  }

  /** Reruns the queries that read Patina's internal tables, whose changes are not reported. */
  poll(): void {
    for (const query of this.#nonDormantQueries()) if (query.planned?.plan.isPolled === true) query.requestWholeRun();
  }

  /** Starts a whole run of the query, unless the query is dormant or already running. */
  runWhole(id: string): void {
    const query = this.#queries.get(id);
    if (query?.isCurrent === true) query.requestWholeRun();
  }

  /**
   * Stops updating a query that has no clients. If the journal has the query's rows, they stay there for the next
   * `join`. Otherwise, the query is closed.
   */
  makeDormant(id: string): void {
    const query = this.#queries.get(id);
    if (query === undefined || query.isDormant) return;
    const { number, spec, columns, result } = query;
    const hasHadResult = columns !== undefined;
    const canRestoreFromJournal = hasHadResult && !this.#options.journal.hasLostRows;
    if (!canRestoreFromJournal) return this.close(id);

    // To free the rows in memory, replace the `LiveQuery` with a new one, which starts out dormant. Closing the old
    // object stops its work, but leaves the journal as it is.
    const { changeId, lastRowId } = result.takePendingChanges(); // The new object continues this numbering.
    this.#queries.delete(id); // Moves the id to the end of the map, so that older dormant queries are evicted first.
    query.close(unknownQuery(id));
    this.#addAsDormant({ id, number, spec, columns, changeId, lastRowId });
    this.#options.onDormant?.(id);

    // Dormant queries have a limit too, so older dormant queries may have to be closed.
    const idsToClose = this.#capacity.addDormant(id, result.bytes + sizeOfSpec(spec));
    for (const oldId of idsToClose) this.close(oldId);
  }

  /** Closes a query that has had no result yet, and that no client can therefore resume. */
  closeIfNew(id: string): void {
    if (this.#queries.get(id)?.columns === undefined) this.close(id);
  }

  /** Closes the query, if it exists. */
  close(id: string): void {
    const query = this.#queries.get(id);
    if (query !== undefined) this.#end(query, unknownQuery(id));
  }

  /** Closes queries until the total rows and bytes are within their limits. */
  #evictUntilWithinLimits(): void {
    for (const unit of ["rows", "bytes"] as const) {
      for (;;) {
        const loser = this.#capacity.nextToEvict(unit);
        if (loser === undefined) break;
        this.#end(loser, evictionError(unit));
      }
    }
  }

  #nonDormantQueries(): LiveQuery[] {
    return [...this.#queries.values()].filter(({ isDormant }) => !isDormant);
  }

  #addAsDormant(stored: StoredQuery): void {
    const query = new LiveQuery(this.#context, stored);
    this.#lastJournalNumber = Math.max(this.#lastJournalNumber, query.number);
    this.#queries.set(query.id, query);
    this.#queriesByHash.set(query.identity, query);
  }

  /**
   * Stores the queries' pending changes in the journal, and then sends them to the clients. `run` is the number of the
   * whole run that produced the changes, and is omitted after an update by key.
   */
  #storeAndSend(queries: readonly LiveQuery[], run?: number): void {
    const pending = queries
      .map(({ id, number, result }) => ({ id, number, changes: result.takePendingChanges() }))
      .filter(({ id, changes }) => changes.rows.size > 0 && this.#queries.has(id));
    if (pending.length === 0) return;
    this.#options.journal.store(pending.map(({ number, changes }) => [number, changes]));
    // A query's first result is stored, but is not a change, so it has no lines to send.
    const withLines = pending
      .map(({ id, changes: { lines } }) => ({ id, lines, run }))
      .filter(({ lines }) => lines.length > 0);
    if (withLines.length > 0) this.#options.onChanges(withLines);
  }

  #end(query: LiveQuery, error: AppError): void {
    // The query has already ended, or its dormant copy has replaced it.
    if (this.#queries.get(query.id) !== query) return;
    this.#queries.delete(query.id);
    this.#capacity.removeDormant(query.id);
    this.callers.delete(query.id);
    this.#queriesByHash.delete(query.identity);
    this.#options.journal.forget(query.number);
    query.close(error);
    this.#options.onEnded(query.id, error);
  }
}

/** Returns a function that runs `work` in a transaction, and first calls `onNewSchema` if the schema has changed. */
function schemaCheckingTransaction(db: Database, onNewSchema: () => void): (work: () => void) => void {
  const schemaVersion = db.prepare("PRAGMA schema_version").pluck();
  let seenVersion = schemaVersion.get();
  return db.transaction((work: () => void) => {
    const version = schemaVersion.get();
    if (version !== seenVersion) onNewSchema();
    seenVersion = version;
    work();
  });
}
