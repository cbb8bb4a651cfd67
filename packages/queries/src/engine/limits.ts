/** The limits of live queries that do not depend on threads or clients. */
import { AppError } from "@patina/base";

export interface LiveQueriesLimits {
  /** Callers share them, as they share the rows and bytes of all queries. One that has its share is refused. */
  readonly queriesMax: number;
  /** Rows per query, and of all queries together. A query that grows beyond them ends. */
  readonly rowsMax: number;
  readonly rowsTotalMax: number;
  /** The size of one run's result. A larger one ends its query. */
  readonly resultBytesMax: number;
  /** The rows, texts and parameters of all queries together. A query that grows beyond them ends. */
  readonly bytesTotalMax: number;
  /** The same for queries without clients, whose rows are only in the journal. Beyond it the oldest ones are closed. */
  readonly restingBytesMax: number;
  /** Combinations of source rows that a query remembers beside its result, and all queries together. With more it runs as a whole. */
  readonly matchesMax: number;
  readonly matchesTotalMax: number;
  /** Source rows of one group. A query with a larger group runs as a whole. */
  readonly groupRowsMax: number;
  /** The changes that a client may miss and still continue, and their size. */
  readonly changesKeptMax: number;
  readonly missedBytesMax: number;
  /** The kept changes of all queries. The oldest ones are dropped. */
  readonly keptBytesMax: number;
  /** Changed keys queued per table. Beyond the limit its queries run again as a whole. */
  readonly keysPendingMax: number;
  /** How long one query may hold up the others. After that it runs as a whole, elsewhere. */
  readonly sliceMs: number;
  /** The same for all queries and one batch of keys. */
  readonly batchMs: number;
  /** How long a query runs as a whole after updates by key have proved too costly. */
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

export function displaced(what: "clients" | "queries" | "rows" | "bytes"): AppError {
  return new AppError(
    "too-many",
    `live queries are at their limit of ${what}, and this caller had more than its share`,
    {
      hint: "Close live queries that are not needed, or use another agent.",
    },
  );
}
