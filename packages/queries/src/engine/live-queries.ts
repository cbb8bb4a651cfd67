/**
 * Manages all live queries of one database. A live query is a SELECT whose clients first receive its rows and then
 * every change of them; a client that applies all those events has the current result. The live-query thread passes in
 * the keys of changed rows. This class finds the affected queries, updates them, stores their changes in the journal,
 * and hands the changes out. A query is updated _by key_ if possible, and otherwise by a _whole run_ of its SQL; a
 * _dormant_ query has no clients, and is not updated at all.
 */
import { AppError, must, FairShares } from "@patina/base";
import type { Database } from "@patina/sqlite";
import type { TableKeys } from "./changed-keys.js";
import { fairSize, queryToEvict, type Sized } from "./fair-sizes.js";
import { QueryIndex } from "./increments/query-index.js";
import type { Journal, StoredQuery } from "./journal.js";
import { displaced, type LiveQueriesLimits } from "./limits.js";
import { LiveQuery, type RunPorts, type QueryContext, type Unit } from "./live-query.js";
import type { LiveRow } from "./live-rows.js";
import { identityOf, type QuerySpec, sizeOfSpec } from "./query-spec.js";
import { addLiveFunctions } from "./sql-functions.js";

export interface LiveQueriesParts extends RunPorts {
  /** A read-only connection for this object alone. */
  readonly db: Database;
  readonly journal: Journal;
  readonly limits: LiveQueriesLimits;
  /** Must never return an id twice. */
  readonly newId: () => string;
  /**
   * Returns a new query's first change id, which must be far from all earlier ids. Clients resume by a query's text and
   * their last change id, which must not be mistaken for a change of a newer query with the same text.
   */
  readonly newFirstChangeId: () => number;
  readonly onChanges: (changes: readonly QueryChanges[]) => void;
  /** Called once for each query that fails or is closed. */
  readonly onEnded: (id: string, error: AppError) => void;
  /** Is called after each whole run, when the changes sent so far add up to the query's result in one snapshot. */
  readonly onExact?: (id: string) => void;
  /** Is called when a query becomes dormant, so that any run in progress can be cancelled. */
  readonly onRested?: (id: string) => void;
}

export interface QueryChanges {
  readonly id: string;
  /** NDJSON change lines, oldest first. */
  readonly lines: readonly string[];
  /** The number of the whole run that produced these changes. Undefined for an update by key. */
  readonly run: number | undefined;
}

/** The state of a query between two changes. It is valid only during the callback that receives it. */
export interface LiveView {
  readonly id: string;
  /** The same on every node for the same text and parameters. */
  readonly hash: string;
  readonly columns: readonly string[];
  readonly changeId: number;
  readonly rows: () => readonly LiveRow[];
  /**
   * Returns the lines of the changes after this id. Throws `subscription-unknown` if some of them have been dropped.
   */
  readonly changesAfter: (changeId: number) => string;
}

export interface QueryFacts {
  readonly id: string;
  readonly hash: string;
  readonly sql: string;
  /** The time that updates by key have taken. */
  readonly keyedMs: number;
}

const HASH_DIGITS = 16;
/** `isCrowded` is true once the queries use more than this fraction of a total limit. */
const CROWDED_SHARE = 0.5;

export class LiveQueries {
  /** Tracks which callers use each query id, so that the limits can be shared fairly. */
  readonly callers = new FairShares<string>();
  readonly #parts: LiveQueriesParts;
  readonly #context: QueryContext;
  readonly #queries = new Map<string, LiveQuery>();
  readonly #byIdentity = new Map<string, LiveQuery>();
  /** The sizes of the queries that `makeDormant` has put aside, oldest first. */
  readonly #dormantBytes = new Map<string, number>();
  #lastNumber = 0;

  constructor(parts: LiveQueriesParts) {
    const { db, journal, nowMs } = parts;
    this.#parts = parts;
    const deadline = {
      untilMs: 0,
      check(): void {
        if (nowMs() > this.untilMs) throw new AppError("sql-deadline", "the query has used up its time");
      },
    };
    addLiveFunctions(db, () => deadline.check());
    const schemaVersion = db.prepare("PRAGMA schema_version").pluck();
    let seenVersion = schemaVersion.get();
    this.#context = {
      ...parts,
      index: new QueryIndex(db),
      collecting: new Set(),
      totals: { rows: 0, matches: 0, bytes: 0 },
      deadline,
      inOneSnapshot: db.transaction((work: () => void) => {
        const version = schemaVersion.get();
        if (version !== seenVersion) this.onNewSchema();
        seenVersion = version;
        work();
      }),
      publish: (query, run) => this.#publish([query], run),
      onExact: (id) => parts.onExact?.(id),
      end: (query, error) => this.#end(query, error),
      fairSize: (query, unit) => {
        const others = this.#sizes(unit).filter((it) => it.query !== query);
        return fairSize(others, this.callers.payerOf(query.id) ?? "", this.#totalMax(unit));
      },
      makeRoom: () => this.#makeRoom(),
    };
    for (const stored of journal.found.splice(0)) this.#add(stored);
  }

  /** False while all queries are dormant, so that changed keys need not be reported. */
  get isAwake(): boolean {
    for (const { isDormant } of this.#queries.values()) if (!isDormant) return true;
    return false;
  }

  /** True if a new query might reach one of the limits that all queries share. */
  get isCrowded(): boolean {
    const { totals, limits } = this.#context;
    const usedFractions = [
      totals.rows / limits.rowsTotalMax,
      totals.bytes / limits.bytesTotalMax,
      totals.matches / limits.matchesTotalMax,
    ];
    return this.#queries.size >= limits.queriesMax || Math.max(...usedFractions) > CROWDED_SHARE;
  }

  /**
   * The ids of the queries that are waiting for a whole run, or are still applying the keys that changed during one.
   */
  running(): string[] {
    const ids: string[] = [];
    for (const { id, isDormant, isCurrent } of this.#queries.values()) if (!isDormant && !isCurrent) ids.push(id);
    return ids;
  }

  list(): QueryFacts[] {
    return [...this.#queries.values()].map(({ id, identity, spec, keyedMs }) => {
      return { id, hash: identity.slice(0, HASH_DIGITS), sql: spec.sql, keyedMs };
    });
  }

  /** Empty for an unknown id. */
  sqlOf(id: string): string {
    return this.#queries.get(id)?.spec.sql ?? "";
  }

  /** The id of the query that clients with this text and these parameters share. */
  find(spec: QuerySpec): string | undefined {
    return this.#byIdentity.get(identityOf(spec))?.id;
  }

  /**
   * Like `find`, but creates the query if necessary. It does not run until `join` is called. `share` identifies the
   * caller. Throws `too-many`.
   */
  open(spec: QuerySpec, share = ""): string {
    const existing = this.find(spec);
    if (existing !== undefined) return existing;
    if (this.#queries.size >= this.#parts.limits.queriesMax) {
      // A dormant query is closed first, because it has no clients. One without `columns` is spared, since it is new
      // and has yet to run. Otherwise, the caller with the most queries loses one.
      const dormantQuery = [...this.#queries.values()].find(
        ({ isDormant, columns }) => isDormant && columns !== undefined,
      );
      const loser = dormantQuery ?? this.#queries.get(this.callers.itemToEvictFor(share) ?? "");
      if (loser === undefined) throw tooManyQueries(this.#queries.size);
      this.#end(loser, loser === dormantQuery ? unknownQuery(loser.id) : displaced("queries"));
    }
    const id = this.#parts.newId();
    const changeId = this.#parts.newFirstChangeId();
    this.#add({ id, number: this.#lastNumber + 1, spec, columns: undefined, changeId, lastRowId: 0 });
    return id;
  }

  /**
   * Calls `take` between two changes of the query, so that a client misses none and gets none twice. Throws what `take` throws,
   * `subscription-unknown`, and the error of a run that fails meanwhile.
   */
  async join<T>(id: string, needsRows: boolean, take: (view: LiveView) => T): Promise<T> {
    const query = this.#queries.get(id);
    if (query === undefined) throw unknownQuery(id);
    this.#dormantBytes.delete(id);
    return new Promise((resolve, onFailure) => {
      // `begin` runs `take` synchronously. It is async only so that an exception becomes a rejection.
      const begin = async (): Promise<T> => take(this.#viewOf(query));
      query.whenReady(needsRows, { onReady: () => resolve(begin()), onFailure });
    });
  }

  /** Applies changed keys to the queries that they concern, in one snapshot of the database. */
  onChanges(changes: readonly TableKeys[]): void {
    const { collecting, index, limits, nowMs } = this.#context;
    // Queries that are in a whole run save the keys for later. Only the current queries are updated below.
    for (const query of collecting) query.collect(changes);
    const changesByQuery = new Map<LiveQuery, TableKeys[]>();
    this.#context.inOneSnapshot(() => {
      for (const { table, keys } of changes) {
        for (const key of keys) {
          const change = { table, keys: [key] };
          for (const query of index.concernedBy(table, key)) {
            if (changesByQuery.has(query)) changesByQuery.get(query)?.push(change);
            else if (query.isCurrent) changesByQuery.set(query, [change]);
          }
        }
      }
      const untilMs = nowMs() + limits.batchMs;
      for (const [query, queryChanges] of changesByQuery) {
        if (nowMs() > untilMs) query.runAgain();
        else query.update(queryChanges);
      }
    });
    this.#publish([...changesByQuery.keys()]);
  }

  /** Runs the queries of a table again, because its changed keys are not known. */
  onUnknownChanges(table: string): void {
    for (const query of this.#awake()) if (query.reads(table) || !query.isCurrent) query.runAgain();
  }

  /** A schema change can drop or recreate tables without reporting their keys, and outdates every plan. */
  onNewSchema(): void {
    this.#parts.db.prepare("SELECT 1 FROM sqlite_schema").get(); // Makes this connection read the new schema.
    for (const query of this.#awake()) {
      query.stopWatching();
      query.runAgain();
    }
  }

  /** Reruns the queries that read Patina's internal tables, whose changes are not reported. */
  poll(): void {
    for (const query of this.#awake()) if (query.planned?.plan.isPolled === true) query.runAgain();
  }

  /** Runs a query as a whole, unless such a run is under way. */
  runWhole(id: string): void {
    const query = this.#queries.get(id);
    if (query?.isCurrent === true) query.runAgain();
  }

  /** Makes a query dormant, as after a restart: it costs nothing until a client joins, and then runs again. */
  makeDormant(id: string): void {
    const query = this.#queries.get(id);
    if (query === undefined || query.isDormant) return;
    const { number, spec, columns, known } = query;
    // A dormant query is restored from the journal. That is impossible if it has had no result yet, or if the journal
    // has failed and lost its rows.
    if (columns === undefined || !this.#parts.journal.isOriginal) return this.close(id);
    // The query is replaced by a copy that has the same counters, but no rows in memory.
    const { changeId, lastRowId } = known.take();
    this.#queries.delete(id); // New queries replace dormant ones in the order of this map.
    query.close(unknownQuery(id));
    this.#add({ id, number, spec, columns, changeId, lastRowId });
    this.#parts.onRested?.(id);
    this.#dormantBytes.set(id, known.bytes + sizeOfSpec(spec));
    let total = [...this.#dormantBytes.values()].reduce((sum, bytes) => sum + bytes, 0);
    for (const [oldest, bytes] of this.#dormantBytes) {
      if (total <= this.#parts.limits.restingBytesMax) break;
      total -= bytes;
      this.close(oldest);
    }
  }

  /** Closes a query that has had no result yet, and that no client can therefore resume. */
  closeIfNew(id: string): void {
    if (this.#queries.get(id)?.columns === undefined) this.close(id);
  }

  /** Ignores an unknown id. */
  close(id: string): void {
    const query = this.#queries.get(id);
    if (query !== undefined) this.#end(query, unknownQuery(id));
  }

  #totalMax(unit: Unit): number {
    return this.#parts.limits[unit === "rows" ? "rowsTotalMax" : "bytesTotalMax"];
  }

  #sizes(unit: Unit): Sized<LiveQuery>[] {
    return [...this.#queries.values()].map((query) => {
      return { query, share: this.callers.payerOf(query.id) ?? "", size: query.counted[unit] };
    });
  }

  #makeRoom(): void {
    for (const unit of ["rows", "bytes"] as const) {
      while (this.#context.totals[unit] > this.#totalMax(unit)) {
        const loser = queryToEvict(this.#sizes(unit));
        if (loser === undefined) break;
        this.#end(loser, displaced(unit));
      }
    }
  }

  #awake(): LiveQuery[] {
    return [...this.#queries.values()].filter(({ isDormant }) => !isDormant);
  }

  #add(stored: StoredQuery): void {
    const query = new LiveQuery(this.#context, stored);
    this.#lastNumber = Math.max(this.#lastNumber, query.number);
    this.#queries.set(query.id, query);
    this.#byIdentity.set(query.identity, query);
  }

  #viewOf({ id, number, identity, columns, known }: LiveQuery): LiveView {
    const { changeId } = known;
    const changesAfter = (from: number): string => {
      const lines = this.#parts.journal.changesBetween(number, from, changeId);
      if (lines !== undefined) return lines;
      const why = from > changeId ? `it is only at change ${changeId}` : `its changes right after ${from} are gone`;
      throw new AppError("subscription-unknown", `live query ${id} cannot continue after change ${from}: ${why}`, {
        hint: "Start over: subscribe again without from.",
      });
    };
    const hash = identity.slice(0, HASH_DIGITS);
    return { id, hash, columns: must(columns, "a first result"), changeId, rows: () => known.rows(), changesAfter };
  }

  /**
   * Stores the queries' pending changes in the journal, and then hands them out. `run` numbers the whole run that
   * produced the changes, and is omitted after an update by key.
   */
  #publish(queries: readonly LiveQuery[], run?: number): void {
    const taken = queries
      .map(({ id, number, known }) => ({ id, number, changes: known.take() }))
      .filter(({ id, changes }) => changes.rows.size > 0 && this.#queries.has(id));
    if (taken.length === 0) return;
    this.#parts.journal.store(taken.map(({ number, changes }) => [number, changes]));
    // The rows of a first result are stored, but have no change lines.
    const withLines = taken
      .map(({ id, changes: { lines } }) => ({ id, lines, run }))
      .filter(({ lines }) => lines.length > 0);
    if (withLines.length > 0) this.#parts.onChanges(withLines);
  }

  #end(query: LiveQuery, error: AppError): void {
    // The query has already ended, or its dormant copy has replaced it.
    if (this.#queries.get(query.id) !== query) return;
    this.#queries.delete(query.id);
    this.#dormantBytes.delete(query.id);
    this.callers.delete(query.id);
    this.#byIdentity.delete(query.identity);
    this.#parts.journal.forget(query.number);
    query.close(error);
    this.#parts.onEnded(query.id, error);
  }
}

export function unknownQuery(name: string): AppError {
  return new AppError("subscription-unknown", `there is no live query ${name}`, {
    hint: "It was closed, or belongs to another agent; subscribe again with the query itself.",
  });
}

function tooManyQueries(count: number): AppError {
  return new AppError("too-many", `${count} live queries are open already`, {
    hint: "Close some, or share them: subscribers with the same text and parameters share one query.",
  });
}
