/** The limits of the processes that run users' SQL, from the configuration and the size of the host. */
import { totalmem } from "node:os";
import { defaultLiveQueriesConfig, defaultReaderPoolConfig } from "@patina/queries";
import type { DaemonConfig } from "../config/config.js";

/** No such process takes more of the host's or the container's memory, unless the configuration says so. */
const MEMORY_SHARE = 1 / 4;
/** The part of that which the rows of live queries may take. On their way into the agent they are copied several times. */
const LIVE_ROWS_SHARE = 1 / 4;
/** As many as may wait for a commit. */
const WRITES_QUEUED_MAX = 4096;

export interface SqlLimits {
  readonly readers: typeof defaultReaderPoolConfig;
  readonly writer: typeof defaultReaderPoolConfig;
  readonly live: typeof defaultLiveQueriesConfig;
}

export function sqlLimits(query: DaemonConfig["query"], machineBytes = machineMemory()): SqlLimits {
  const mibMax = (usual: number): number =>
    query.memory_mib ?? Math.floor(Math.min(usual, machineBytes * MEMORY_SHARE) / 2 ** 20);
  const memoryBytesMax = mibMax(defaultReaderPoolConfig.memoryBytesMax) * 2 ** 20;
  const readers = { ...defaultReaderPoolConfig, workers: query.readers, deadlineMs: query.deadline_ms, memoryBytesMax };
  // A write outlasts the wait behind one that uses up its time.
  const deadlineMs = Math.max(defaultReaderPoolConfig.deadlineMs, query.deadline_ms, 2 * query.write_deadline_ms);
  const runBytesMax = mibMax(defaultLiveQueriesConfig.runBytesMax) * 2 ** 20;
  const processBytes = query.memory_mib === undefined ? machineBytes * MEMORY_SHARE : runBytesMax;
  const bytesTotalMax = Math.min(defaultLiveQueriesConfig.bytesTotalMax, Math.floor(processBytes * LIVE_ROWS_SHARE));
  return {
    readers,
    writer: { ...readers, workers: 1, spareWorkers: 0, queriesQueuedMax: WRITES_QUEUED_MAX, deadlineMs },
    live: { ...defaultLiveQueriesConfig, runBytesMax, bytesTotalMax },
  };
}

/** Without a limit, Node reports zero, nothing or a huge number, depending on its version. */
function machineMemory(): number {
  return Math.min(totalmem(), process.constrainedMemory() || Infinity);
}
