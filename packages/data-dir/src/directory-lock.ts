/**
 * Keeps two processes, such as an agent and a restore, from using one data directory at the same time. The lock is an
 * open transaction on an empty SQLite database named `lock`. Closing that database releases it.
 */
import { join } from "node:path";
import { AppError, messageOf } from "@patina/base";
import { Database } from "@patina/sqlite";
import { makeDirectoryDurably } from "@patina/system";

/** Locks the directory with SQLite's file lock, which the kernel releases however the process exits. */
export function takeLock(path: string): Database {
  let lock: Database | undefined;
  try {
    makeDirectoryDurably(path);
    lock = new Database(join(path, "lock"), { timeout: 0 });
    lock.pragma("locking_mode = EXCLUSIVE");
    lock.pragma("journal_mode = MEMORY"); // A journal file could not be created on a full disk.
    lockFully(lock);
    return lock;
  } catch (cause) {
    lock?.close();
    if (cause instanceof Database.SqliteError && cause.code.startsWith("SQLITE_BUSY")) {
      throw new AppError("data-dir-in-use", `another process is using ${path}`, {
        cause,
        hint: "Stop that process first, or give this one a data directory of its own.",
      });
    }
    throw new AppError("store-failed", `cannot use the data directory ${path}: ${messageOf(cause)}`, {
      cause,
      hint: "Check that it exists, is writable and is not full.",
    });
  }
}

/**
 * Takes an exclusive lock. A read-only file allows only a shared lock, which still excludes any process that writes.
 */
function lockFully(lock: Database): void {
  try {
    lock.exec("BEGIN EXCLUSIVE");
  } catch (thrown) {
    if (!(thrown instanceof Database.SqliteError && thrown.code.startsWith("SQLITE_READONLY"))) throw thrown;
    lock.exec("BEGIN; SELECT count(*) FROM sqlite_schema");
  }
}
