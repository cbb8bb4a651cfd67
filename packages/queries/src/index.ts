/**
 * This package runs users' SELECTs and _live queries_ (subscriptions that stream every change of a SELECT's result),
 * and enforces their deadlines and memory limits. It must not run them on the agent's main thread, where one slow query
 * would stop all lookups and replication.
 *
 *   readers/   child processes for single queries, with deadlines and memory limits
 *   engine/    turns the keys of changed rows into changes of live queries. It has no clock, thread or process
 *   live/      the thread and the processes in which that engine runs, and the streams to its clients
 */
export { realText, typedCellsText } from "./engine/value-text.ts";
export { defaultLiveQueriesConfig } from "./live/config.ts";
export { LiveQueriesHost } from "./live/host.ts";
export { type Requester, defaultReaderPoolConfig, ReaderPool, type RunTrial } from "./readers/pool.ts";
export { serveQueries } from "./readers/serve-queries.ts";
