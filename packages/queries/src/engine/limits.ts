/**
 * The limits of the engine that keeps live queries (SQL subscriptions) up to date, and the errors for exceeding them. A
 * query is normally updated _by key_, which rereads only the changed rows. If that is too costly, it gets a _whole
 * run_, which executes the full query in a child process. The limits on threads and clients are in `live/config.ts`.
 */
import { AppError } from "@patina/base";

export interface LiveQueriesLimits {
  /**
   * The most open queries. Callers share this limit fairly, like the total rows and bytes; at the limit, a caller that
   * already has its share is rejected.
   */
  readonly queriesMax: number;
  /** The most rows of one query. A query with more fails. */
  readonly rowsMax: number;
  /**
   * The most rows of all queries together. At the limit, a growing query fails if it exceeds its fair share. Otherwise,
   * other callers' queries are closed to make room.
   */
  readonly rowsTotalMax: number;
  /** The largest result of one query. A larger result makes the query fail. */
  readonly resultBytesMax: number;
  /** The total size of the rows, SQL texts and parameters of all queries. It is enforced like `rowsTotalMax`. */
  readonly bytesTotalMax: number;
  /**
   * The total size of the queries without clients, whose rows are only in the journal, the file from which clients
   * resume. Beyond it, the oldest are closed.
   */
  readonly restingBytesMax: number;
  /**
   * The most _matches_ (combinations of joined rows) that one query, and all queries together, remember for updates by
   * key. A query with more uses whole runs.
   */
  readonly matchesMax: number;
  readonly matchesTotalMax: number;
  /** The most rows in one group of a GROUP BY. A query with a larger group uses whole runs. */
  readonly groupRowsMax: number;
  /** The number and the size of the changes that a disconnected client may miss and still resume. */
  readonly changesKeptMax: number;
  readonly missedBytesMax: number;
  /** The total size of the changes in the journal. Beyond it, the oldest changes are dropped. */
  readonly keptBytesMax: number;
  /** The most changed keys that are queued per table. Beyond it, the table's queries get a whole run. */
  readonly keysPendingMax: number;
  /** How long one query's update by key may delay the other queries, before the query gets a whole run instead. */
  readonly sliceMs: number;
  /** How long all queries together may take for one batch of keys. The remaining queries then get a whole run. */
  readonly batchMs: number;
  /** How long a query keeps using whole runs after updates by key have proved too costly. */
  readonly wholeForMs: number;
  /** Rows or keys that are handled before other queries get their turn. */
  readonly rowsPerChunk: number;
}

export const defaultLiveQueriesLimits: LiveQueriesLimits = {
  queriesMax: 1000,
  rowsMax: 100_000,
  rowsTotalMax: 1_000_000,
  resultBytesMax: 256 << 20,
  bytesTotalMax: 512 << 20,
  restingBytesMax: 128 << 20,
  matchesMax: 200_000,
  matchesTotalMax: 2_000_000,
  groupRowsMax: 2000,
  changesKeptMax: 50_000,
  missedBytesMax: 16 << 20,
  keptBytesMax: 64 << 20,
  keysPendingMax: 20_000,
  sliceMs: 50,
  batchMs: 2000,
  wholeForMs: 10_000,
  rowsPerChunk: 500,
};

export function tooLarge(limit: number, unit: "rows" | "bytes"): AppError {
  return new AppError("too-many", `the live query would hold more than ${limit} ${unit}`, {
    hint: "Narrow its WHERE, or close live queries that are not needed.",
  });
}

/** The error for a query that does not exist here, for example because it was closed while it had no clients. */
export function unknownQuery(name: string): AppError {
  return new AppError("subscription-unknown", `there is no live query ${name}`, {
    hint: "It was closed, or belongs to another agent; subscribe again with the query itself.",
  });
}

/** The error for a query or client that is closed to make room for another caller. */
export function evictionError(what: "clients" | "queries" | "rows" | "bytes"): AppError {
  return new AppError(
    "too-many",
    `live queries are at their limit of ${what}, and this caller had more than its share`,
    {
      hint: "Close live queries that are not needed, or use another agent.",
    },
  );
}
