/** Time, randomness, addresses, text files and durable writes: the only package that reads a clock or draws real randomness. */
export { type Address, addressIn, isLoopback, listenError, parseAddress } from "./address.js";
export { bootId } from "./boot-id.js";
export { machineNs, monotonicMs, systemNow } from "./clock.js";
export { moveDurably, type Owner, syncAhead, writeDurably } from "./durable-write.js";
export { newBytes, newCounter, newDbId, newKey, newNodeId, newSeed } from "./entropy.js";
export { JSON_HINT, jsonMistake, parseJsonText, readJsonFile } from "./text/json-file.js";
export { decodePem } from "./text/pem.js";
export { readSqlFiles } from "./text/sql-files.js";
export { decodeText, readTextFile } from "./text/text-file.js";
export { openText, type TextStream } from "./text/text-stream.js";
export { Closing } from "./closing.js";
export { writePublic, writeSecret } from "./secret-files.js";
export { OneShotWorker } from "./threads/one-shot-worker.js";
export { answer } from "./threads/rpc-server.js";
export { RpcWorker } from "./threads/rpc-worker.js";
export { lowerHelperThreadPriority, lowerThreadPriority } from "./threads/thread-priority.js";
export { whyUnreachable } from "./reachable.js";
