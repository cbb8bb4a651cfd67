/**
 * The background thread that `Maintenance` uses for slow work on the SQLite file, one request at a time. It checks the
 * stored rows for damage, and keeps the write-ahead log short by _writing it back_ to the database (a WAL checkpoint).
 *
 * The first commit after a complete write-back restarts the log, and has to sync the log's header. If the main thread
 * made that commit, it would wait for the disk, and serve no requests meanwhile. Two requests prevent that:
 *
 * 1. `write-back` copies the log's pages while writes continue. It leaves a read transaction open, the _pin_, which
 *    keeps writers from restarting the log.
 * 2. `start-over` follows once the main thread has paused its writes. It releases the pin, copies the last pages, and
 *    makes the first commit in this thread.
 */
import { workerData } from "node:worker_threads";
import { must } from "@patina/base";
import { Database } from "@patina/sqlite";
import { serveRequests } from "@patina/system";
import type { MaintenanceData, MaintenanceRequest, WrittenBack } from "./protocol.ts";

const { path } = workerData as MaintenanceData;
const db = new Database(path, { fileMustExist: true, timeout: 0 });
/** A connection that _pins_ the log: while its read transaction is open, no writer can restart the log. */
const pin = new Database(path, { fileMustExist: true, readonly: true });

/**
 * New pages arrive while old ones are being written back. The write-back is therefore repeated, up to this many times,
 * until so few pages are left that writers hardly have to wait for them.
 */
const PASSES_MAX = 8;
const FEW_PAGES = 500;
/**
 * How long to wait for readers to finish, and for the lock of a writer that is not paused. Without a wait, constant
 * writes would never leave a gap.
 */
const TURN_WAIT_MS = 200;
const READER_PAUSE_MS = 10;
/** Nothing ever changes this value, so `Atomics.wait` on it is a blocking sleep. */
const pause = new Int32Array(new SharedArrayBuffer(4));

interface LogState {
  /** The number of pages in the log, and how many of them are already in the database. */
  readonly log: number;
  readonly checkpointed: number;
}

async function perform(request: MaintenanceRequest): Promise<unknown> {
  switch (request.kind) {
    case "write-back":
      return writeBack();
    case "start-over":
      unpin();
      return restartLog(db, request.truncates ? "TRUNCATE" : "RESTART");
    case "start-over-other":
      return restartLogOfOtherFile(request.path);
    case "scrub": {
      // The code that checks rows is loaded on demand, since most agents only write the log back.
      const { scrub } = await import("@patina/database");
      return { findings: scrub(db) };
    }
    case "read-bucket": {
      const { readBucket } = await import("@patina/database");
      return readBucket(db, request.table, request.bucket);
    }
  }
}

/** Writes the log back without blocking anyone. If that succeeds, the log stays pinned until `start-over`. */
function writeBack(): WrittenBack {
  let mustStartOver = false;
  try {
    const pages = catchUpWithWriters();
    // While a reader still needs old pages, the log cannot restart, so the main thread need not pause for `start-over`.
    mustStartOver = writeBackUpTo(pages);
    return { mustStartOver };
  } finally {
    if (!mustStartOver) unpin();
  }
}

/** Repeats the write-back until few pages arrive between two passes. Returns the number of pages in the log. */
function catchUpWithWriters(): number {
  let pages = 0;
  for (let passes = 0; passes < PASSES_MAX; passes++) {
    const pagesBefore = pages;
    pages = pinAndWriteBack().log;
    if (pages - pagesBefore <= FEW_PAGES) break;
  }
  return pages;
}

/**
 * Writes back the log's first `pages` pages. Every writer and short query prevents that for a moment, so it retries.
 * Returns false if a reader keeps needing older pages.
 */
function writeBackUpTo(pages: number): boolean {
  for (let waitedMs = 0; waitedMs < TURN_WAIT_MS; waitedMs += READER_PAUSE_MS) {
    const { log: pagesInLog, checkpointed: pagesCopied } = pinAndWriteBack();
    if (pagesCopied >= Math.min(pages, pagesInLog)) return true;
    Atomics.wait(pause, 0, 0, READER_PAUSE_MS);
  }
  return false;
}

/**
 * Writes back as many pages as possible. SQLite copies no pages that are newer than an open read, including our own
 * pin, so the pin is first moved to the end of the log. If no pages are pending, the old pin stays, because a read that
 * begins after a complete write-back does not use the log, and would pin nothing.
 */
function pinAndWriteBack(): LogState {
  const before = checkpoint(db, "NOOP"); // Only reads the page counts.
  if (before.checkpointed >= before.log) return before;
  unpin();
  // `BEGIN` alone takes no lock, so read something to start the read transaction.
  pin.exec("BEGIN; PRAGMA user_version");
  return checkpoint(db, "PASSIVE");
}

function unpin(): void {
  if (pin.inTransaction) pin.exec("COMMIT");
}

/**
 * Writes back the last pages while writers are paused, and makes the first commit, which changes nothing. `RESTART`
 * reuses the file from its start, whereas `TRUNCATE` empties it. On the reference host, a commit is synced in 0.17 ms
 * in a reused file, and in 0.28 ms when the file has to grow.
 */
function restartLog(connection: Database, mode: "RESTART" | "TRUNCATE"): void {
  const dummyWrite = (): unknown =>
    connection.pragma(`user_version = ${Number(connection.pragma("user_version", { simple: true }))}`);
  connection.pragma(`busy_timeout = ${TURN_WAIT_MS}`);
  try {
    checkpoint(connection, mode);
    connection.transaction(dummyWrite).immediate();
  } finally {
    connection.pragma("busy_timeout = 0");
  }
}

/** Restarts the log of another SQLite file, whose writer has paused, so that this writer never has to sync either. */
function restartLogOfOtherFile(otherPath: string): void {
  const other = new Database(otherPath, { fileMustExist: true });
  try {
    restartLog(other, "RESTART");
  } finally {
    other.close();
  }
}

function checkpoint(connection: Database, mode: "NOOP" | "PASSIVE" | "RESTART" | "TRUNCATE"): LogState {
  const [state] = connection.pragma(`wal_checkpoint(${mode})`) as LogState[];
  return must(state, "the result of a WAL checkpoint");
}

serveRequests(perform);
