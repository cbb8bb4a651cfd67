/**
 * Runs users' SELECTs and live queries, and owns their deadlines and memory limits. It must not run them on the agent's main
 * thread, where one slow query would stop all answers and replication.
 *
 *   readers/   child processes for single queries, with deadlines and memory limits
 *   engine/    live queries: changed keys come in, row changes for clients go out. It has no clock, thread or process
 *   live/      the thread and the processes in which that engine runs, and its clients
 */
export { addJsonContains } from "./engine/sql-functions.js";
export { realText, typedCellsText } from "./engine/value-text.js";
export { defaultLiveQueriesConfig } from "./live/config.js";
export { LiveQueriesHost } from "./live/host.js";
export { type Asker, defaultReaderPoolConfig, ReaderPool, type Rehearse } from "./readers/pool.js";
export { serveQueries } from "./readers/serve-queries.js";
