/** Does slow work on the database file one request at a time: WAL checkpoints and integrity checks. */
import { statSync } from "node:fs";
import { workerData } from "node:worker_threads";
import { must } from "@patina/base";
import { Database } from "@patina/sqlite";
import { answer } from "@patina/system";
import type { MaintenanceData, MaintenanceRequest, WrittenBack } from "./protocol.js";

const { path, walLongBytes, startOverBytes } = workerData as MaintenanceData;
const db = new Database(path, { fileMustExist: true });
db.pragma("busy_timeout = 0");
const pageBytes = db.pragma("page_size", { simple: true }) as number;

/** New pages arrive while old ones are written back. This repeats until so few are left that writers hardly wait. */
const PASSES_MAX = 8;
const SHORT_PASSES_MAX = 4;
const FEW_PAGES = 500;
/** How long to wait for readers to finish, and for a writer that is not paused, since constant writes leave no gap. */
const TURN_WAIT_MS = 200;
const READER_PAUSE_MS = 10;
const pause = new Int32Array(new SharedArrayBuffer(4));

/**
 * Writes the log back without blocking anyone. When writes pause, SQLite then reuses the log's space from the start: such a
 * commit is synced in 0.17 ms on the reference host, and 0.28 ms when the file has to grow. During constant writes the log
 * keeps growing.
 */
function writeBack(): WrittenBack {
  const { log: pages } = checkpoint("PASSIVE");
  const isLong = isTooLong() || pages * pageBytes > startOverBytes;
  let [before, found] = [pages, pages];
  // A short log starts over only after a pass during which nothing was written.
  for (let pass = 1; pass < (isLong ? PASSES_MAX : SHORT_PASSES_MAX) && found > (isLong ? FEW_PAGES : 0); pass++) {
    const { log } = checkpoint("PASSIVE");
    [before, found] = [log, log - before];
  }
  // A pass that found nothing proves no pause: a write may have been under way. And while a reader still needs old pages, the log
  // cannot start over, so blocking writers would be useless.
  return { mustStartOver: isLong && writeBackUpTo(before) };
}

/** False if a reader needs older pages for long. Each writer and each short query needs them for a moment. */
function writeBackUpTo(pages: number): boolean {
  for (let waitedMs = 0; waitedMs < TURN_WAIT_MS; waitedMs += READER_PAUSE_MS) {
    const { log, checkpointed } = checkpoint("PASSIVE");
    if (checkpointed >= Math.min(pages, log)) return true;
    Atomics.wait(pause, 0, 0, READER_PAUSE_MS);
  }
  return false;
}

/** Writes back the last pages while writers are paused, so that the next write restarts the log. */
function startOver(): void {
  db.pragma(`busy_timeout = ${TURN_WAIT_MS}`);
  checkpoint(isTooLong() ? "TRUNCATE" : "RESTART");
  db.pragma("busy_timeout = 0");
}

/** Returns the number of pages in the log, and how many of them are already in the database. */
function checkpoint(mode: "PASSIVE" | "RESTART" | "TRUNCATE"): { log: number; checkpointed: number } {
  const [state] = db.pragma(`wal_checkpoint(${mode})`) as { log: number; checkpointed: number }[];
  return must(state, "what came of it");
}

/** By the file's size, however much of it is in use. */
function isTooLong(): boolean {
  return (statSync(`${path}-wal`, { throwIfNoEntry: false })?.size ?? 0) > walLongBytes;
}

async function perform(request: MaintenanceRequest): Promise<unknown> {
  switch (request.kind) {
    case "write-back":
      return writeBack();
    case "start-over":
      return startOver();
    case "shrink":
      checkpoint("PASSIVE"); // Leaves nothing to write while writers are locked out.
      return void checkpoint("TRUNCATE");
    case "scrub": {
      const { scrub } = await import("@patina/store"); // Loaded on demand, since most agents only write the log back.
      return { findings: scrub(db) };
    }
    case "read-bucket": {
      const { readBucket } = await import("@patina/store");
      return readBucket(db, request.table, request.bucket);
    }
  }
}

answer(perform);
