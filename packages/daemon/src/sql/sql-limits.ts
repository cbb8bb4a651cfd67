/**
 * Computes the time and memory limits of the child processes that run users' SQL. There are three kinds of process:
 * readers for queries, one writer for costly transactions, and the processes for live queries. The limits come from the
 * `[query]` section of the configuration, and their defaults are lower on a host with little memory.
 */
import { totalmem } from "node:os";
import { defaultLiveQueriesConfig, defaultReaderPoolConfig } from "@patina/queries";
import type { DaemonConfig } from "../config/config.ts";

/** The largest share of the host's or container's memory that one process may use, unless `query.memory_mib` is set. */
const MEMORY_SHARE = 1 / 4;
/**
 * The share of a process's memory that the rows of live queries may use. It is small, because the rows are copied
 * several times on their way into the agent.
 */
const LIVE_ROWS_SHARE = 1 / 4;
/**
 * The most transactions that can wait for the writer process. It equals the limit of the queue for ordinary commits.
 */
const WRITES_QUEUED_MAX = 4096;
const MIB = 2 ** 20;

export interface SqlLimits {
  readonly readers: typeof defaultReaderPoolConfig;
  readonly writer: typeof defaultReaderPoolConfig;
  readonly live: typeof defaultLiveQueriesConfig;
}

export function sqlLimits(query: DaemonConfig["query"], hostBytes = hostMemory()): SqlLimits {
  const memoryBytesMax = processMemoryLimit(query, defaultReaderPoolConfig.memoryBytesMax, hostBytes);
  const readers = { ...defaultReaderPoolConfig, workers: query.readers, deadlineMs: query.deadline_ms, memoryBytesMax };
  return { readers, writer: writerLimits(query, readers), live: liveQueryLimits(query, hostBytes) };
}

/** The writer runs in the same kind of process pool as the readers, but its pool has a single process. */
function writerLimits(query: DaemonConfig["query"], readers: SqlLimits["readers"]): SqlLimits["writer"] {
  // The deadline includes the time in the queue, so it must let a write wait behind another that uses all its time.
  const waitAndRunMs = 2 * query.write_deadline_ms;
  const deadlineMs = Math.max(defaultReaderPoolConfig.deadlineMs, query.deadline_ms, waitAndRunMs);
  return { ...readers, workers: 1, spareWorkers: 0, queriesQueuedMax: WRITES_QUEUED_MAX, deadlineMs };
}

/** A live query is a subscription to a query's result. Running it takes memory, and so does keeping its rows. */
function liveQueryLimits(query: DaemonConfig["query"], hostBytes: number): SqlLimits["live"] {
  const bytesForOneRun = processMemoryLimit(query, defaultLiveQueriesConfig.runBytesMax, hostBytes);
  const bytesForAllRows = liveRowsLimit(query, hostBytes);
  return { ...defaultLiveQueriesConfig, runBytesMax: bytesForOneRun, bytesTotalMax: bytesForAllRows };
}

/** On a host with 512 MiB, a process may use up to 128 MiB, so the rows of live queries get at most 32 MiB. */
function liveRowsLimit(query: DaemonConfig["query"], hostBytes: number): number {
  const processBytes = query.memory_mib === undefined ? hostBytes * MEMORY_SHARE : query.memory_mib * MIB;
  return Math.min(defaultLiveQueriesConfig.bytesTotalMax, Math.floor(processBytes * LIVE_ROWS_SHARE));
}

/** The configured limit in bytes, or else the default. A host with 512 MiB caps the default at 128 MiB. */
function processMemoryLimit(query: DaemonConfig["query"], defaultBytes: number, hostBytes: number): number {
  if (query.memory_mib !== undefined) return query.memory_mib * MIB;
  const bytes = Math.min(defaultBytes, hostBytes * MEMORY_SHARE);
  return Math.floor(bytes / MIB) * MIB;
}

/**
 * The memory of the host or container. Without a container limit, `constrainedMemory` returns zero, undefined or a huge
 * number, depending on Node's version.
 */
function hostMemory(): number {
  return Math.min(totalmem(), process.constrainedMemory() || Infinity);
}
