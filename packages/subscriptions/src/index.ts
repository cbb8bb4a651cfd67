/**
 * Live queries: changed keys come in, row changes for clients go out. The clock, threads and processes are the caller's.
 *
 *   live-queries.ts   all queries of a database; live-query.ts has the states of one
 *   whole-runs.ts     planning and running a whole query
 *   plan/             which tables a query reads, and the statements that update it by key
 *   increments/       updates by key, and the index that finds the queries of a changed row
 *   live-rows.ts      the rows that clients know, and their events
 *   journal.ts        the same on disk, for clients that resume
 */
export { ChangedKeys, type TableKeys } from "./changed-keys.js";
export { Journal } from "./journal.js";
export { defaultLiveQueriesLimits, type LiveQueriesLimits } from "./limits.js";
export type { LiveParams } from "./live-parameters.js";
export { LiveQueries, type LiveView, unknownQuery } from "./live-queries.js";
export { type LiveRow, liveRowLine } from "./live-rows.js";
export type { QuerySpec } from "./query-spec.js";
export { addJsonContains } from "./sql-functions.js";
export { realText, typedCellsText } from "./value-text.js";
export { type KeyedCells, type Run, type RunOrder, WholeRuns } from "./whole-runs.js";
