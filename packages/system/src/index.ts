/**
 * The `system` package wraps what an agent needs from its host: clocks, randomness, network addresses, threads, text
 * files and durable writes. It also lets long-running work share the main thread with requests. No other part of an
 * agent reads a clock or uses real randomness. This package must not know about clusters, rows or apps.
 */
export { tryParseAddress, isLoopback, listenError, parseAddress, unmapped } from "./address.ts";
export { bootId } from "./boot-id.ts";
export { hostNow, machineNs, monotonicMs, systemNow, useClock } from "./clock.ts";
export {
  makeDirectoryDurably,
  moveDurably,
  removeDurably,
  syncToDisk,
  syncTreeToDisk,
  writeDurably,
} from "./durable-write.ts";
export { newBytes, newCounter, newDbId, newKey, newNodeId, newSeed } from "./entropy.ts";
export { JSON_HINT, jsonMistake, parseJsonText, readJsonFile } from "./text/json-file.ts";
export { decodePem } from "./text/pem.ts";
export { readAtMost } from "./text/read-at-most.ts";
export { readSqlFiles } from "./text/sql-files.ts";
export { decodeText, readTextFile } from "./text/text-file.ts";
export { openText, type TextStream } from "./text/text-stream.ts";
export { raiseConnectAttemptTimeout } from "./connect-timeout.ts";
export { forFirstRequest } from "./first-request.ts";
export { fileFingerprint } from "./file-fingerprint.ts";
export { type NamedFile, writeTogether } from "./files-together.ts";
export { everySeconds, everySecondsWithoutOverlap, hasOverdueJobs, type Stop } from "./repeat.ts";
export { CleanupStack } from "./cleanup-stack.ts";
export { undoGroupWrite, writePublic, writeSecret } from "./secret-files.ts";
export { becomeExpendable } from "./threads/expendable.ts";
export { serveOneRequest, OneShotProcess } from "./threads/one-shot-process.ts";
export { serveRequests } from "./threads/rpc-server.ts";
export { RpcWorker } from "./threads/rpc-worker.ts";
export { limitHeapGrowth, YOUNG_HEAP_FLAG } from "./heap-growth.ts";
export { lowerHelperThreadPriority, lowerThreadPriority } from "./threads/thread-priority.ts";
export { hostCaContext, hostCaCertificates } from "./host-authorities.ts";
export { type HostSettings, hostSettings } from "./host-settings.ts";
export { type Priority, withPriority } from "./journal.ts";
export { addressesOfName, interfaceAddresses, OwnAddresses, sourceTowards } from "./own-addresses.ts";
export { whyUnreachable } from "./reachable.ts";
export { yieldUntilIdle, inSlices, SLICE_MS, Slices } from "./slices.ts";
export { BackgroundFile, writeInBackground } from "./background-file.ts";
