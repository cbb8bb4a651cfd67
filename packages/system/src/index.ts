/**
 * The `system` package wraps what an agent needs from its host: clocks, randomness, network addresses, threads, text
 * files and durable writes. It also lets long-running work share the main thread with requests. No other part of an
 * agent reads a clock or uses real randomness. This package must not know about clusters, rows or apps.
 */
export { tryParseAddress, isLoopback, listenError, parseAddress, unmapped } from "./address.js";
export { bootId } from "./boot-id.js";
export { hostNow, machineNs, monotonicMs, systemNow, useClock } from "./clock.js";
export {
  makeDirectoryDurably,
  moveDurably,
  removeDurably,
  syncToDisk,
  syncTreeToDisk,
  writeDurably,
} from "./durable-write.js";
export { newBytes, newCounter, newDbId, newKey, newNodeId, newSeed } from "./entropy.js";
export { JSON_HINT, jsonMistake, parseJsonText, readJsonFile } from "./text/json-file.js";
export { decodePem } from "./text/pem.js";
export { readAtMost } from "./text/read-at-most.js";
export { readSqlFiles } from "./text/sql-files.js";
export { decodeText, readTextFile } from "./text/text-file.js";
export { openText, type TextStream } from "./text/text-stream.js";
export { raiseConnectAttemptTimeout } from "./connect-timeout.js";
export { forFirstRequest } from "./first-request.js";
export { fileFingerprint } from "./file-fingerprint.js";
export { type NamedFile, writeTogether } from "./files-together.js";
export { everySeconds, everySecondsWithoutOverlap, hasOverdueJobs, type Stop } from "./repeat.js";
export { CleanupStack } from "./cleanup-stack.js";
export { undoGroupWrite, writePublic, writeSecret } from "./secret-files.js";
export { becomeExpendable } from "./threads/expendable.js";
export { serveOneRequest, OneShotProcess } from "./threads/one-shot-process.js";
export { serveRequests } from "./threads/rpc-server.js";
export { RpcWorker } from "./threads/rpc-worker.js";
export { limitHeapGrowth, YOUNG_HEAP_FLAG } from "./heap-growth.js";
export { lowerHelperThreadPriority, lowerThreadPriority } from "./threads/thread-priority.js";
export { hostCaContext, hostCaCertificates } from "./host-authorities.js";
export { type HostSettings, hostSettings } from "./host-settings.js";
export { type Priority, withPriority } from "./journal.js";
export { addressesOfName, interfaceAddresses, OwnAddresses, sourceTowards } from "./own-addresses.js";
export { whyUnreachable } from "./reachable.js";
export { yieldUntilIdle, inSlices, SLICE_MS, Slices } from "./slices.js";
export { BackgroundFile, writeInBackground } from "./background-file.js";
