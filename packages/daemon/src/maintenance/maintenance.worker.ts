/**
 * Does slow work on the database file one request at a time: WAL checkpoints and integrity checks.
 *
 * The first commit after a complete write-back starts the log over, and syncs its header. This thread sees to it that the commit is its
 * own, or the main thread would wait for the disk and answer nobody.
 */
import { workerData } from "node:worker_threads";
import { must } from "@patina/base";
import { Database } from "@patina/sqlite";
import { answer } from "@patina/system";
import type { MaintenanceData, MaintenanceRequest, WrittenBack } from "./protocol.js";

const { path } = workerData as MaintenanceData;
const db = new Database(path, { fileMustExist: true, timeout: 0 });
/** While this connection reads from the log, no writer can start the log over. */
const pin = new Database(path, { fileMustExist: true, readonly: true });

/** New pages arrive while old ones are written back. This repeats until so few are left that writers hardly wait. */
const PASSES_MAX = 8;
const FEW_PAGES = 500;
/** How long to wait for readers to finish, and for a writer that is not paused, since constant writes leave no gap. */
const TURN_WAIT_MS = 200;
const READER_PAUSE_MS = 10;
const pause = new Int32Array(new SharedArrayBuffer(4));

/** Writes the log back without blocking anyone. */
function writeBack(): WrittenBack {
  let mustStartOver = false;
  try {
    let pages = pass().log;
    for (let passes = 1, found = pages; passes < PASSES_MAX && found > FEW_PAGES; passes++) {
      found = pass().log - pages;
      pages += found;
    }
    // While a reader still needs old pages, the log cannot start over, so blocking writers would be useless.
    mustStartOver = writeBackUpTo(pages);
    return { mustStartOver };
  } finally {
    if (!mustStartOver) unpin();
  }
}

/** False if a reader needs older pages for long. Each writer and each short query needs them for a moment. */
function writeBackUpTo(pages: number): boolean {
  for (let waitedMs = 0; waitedMs < TURN_WAIT_MS; waitedMs += READER_PAUSE_MS) {
    const { log, checkpointed } = pass();
    if (checkpointed >= Math.min(pages, log)) return true;
    Atomics.wait(pause, 0, 0, READER_PAUSE_MS);
  }
  return false;
}

/** The pin moves only while pages are left to write back. A read that begins without any would not use the log, and pin nothing. */
function pass(): LogState {
  const before = checkpoint(db, "NOOP");
  if (before.checkpointed >= before.log) return before;
  unpin();
  pin.exec("BEGIN; PRAGMA user_version");
  return checkpoint(db, "PASSIVE");
}

function unpin(): void {
  if (pin.inTransaction) pin.exec("COMMIT");
}

/**
 * Writes back the last pages while writers are paused, and makes the first commit, which changes nothing. A log that is not truncated is
 * used again from its start: such a commit is synced in 0.17 ms on the reference host, and in 0.28 ms when the file has to grow.
 */
function startOver(of: Database, truncates: boolean): void {
  const rewriteHeader = (): unknown =>
    of.pragma(`user_version = ${Number(of.pragma("user_version", { simple: true }))}`);
  of.pragma(`busy_timeout = ${TURN_WAIT_MS}`);
  try {
    checkpoint(of, truncates ? "TRUNCATE" : "RESTART");
    of.transaction(rewriteHeader).immediate();
  } finally {
    of.pragma("busy_timeout = 0");
  }
}

function startOverOther(otherPath: string): void {
  const other = new Database(otherPath, { fileMustExist: true });
  try {
    startOver(other, false);
  } finally {
    other.close();
  }
}

interface LogState {
  /** The number of pages in the log, and how many of them are already in the database. */
  readonly log: number;
  readonly checkpointed: number;
}

function checkpoint(of: Database, mode: "NOOP" | "PASSIVE" | "RESTART" | "TRUNCATE"): LogState {
  const [state] = of.pragma(`wal_checkpoint(${mode})`) as LogState[];
  return must(state, "what came of it");
}

async function perform(request: MaintenanceRequest): Promise<unknown> {
  switch (request.kind) {
    case "write-back":
      return writeBack();
    case "start-over":
      unpin();
      return startOver(db, request.truncates);
    case "start-over-other":
      return startOverOther(request.path);
    case "scrub": {
      const { scrub } = await import("@patina/database"); // Loaded on demand, since most agents only write the log back.
      return { findings: scrub(db) };
    }
    case "read-bucket": {
      const { readBucket } = await import("@patina/database");
      return readBucket(db, request.table, request.bucket);
    }
  }
}

answer(perform);
