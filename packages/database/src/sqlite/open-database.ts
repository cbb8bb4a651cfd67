/** Opens the store's connections, with the settings that durability and limits depend on. */
import { chmodSync, statSync } from "node:fs";
import { AppError, messageOf } from "@patina/base";
import { Database } from "@patina/sqlite";
import type { StoreLimits } from "./limits.js";

/**
 * For a new file; an existing one keeps its own, and every release reads any. A lone change writes four pages however little it changes in
 * each, so their size decides what a worker's disk takes.
 */
const PAGE_BYTES = 2048;
/** SQLite's page cache per connection. It holds all of a region with a hundred thousand rows. */
const CACHE_KIB = 64 << 10;

/** Throws `store-failed` if the file cannot be opened or is not SQLite's. */
function openDatabase(path: string, { pagesMax }: StoreLimits, walAutocheckpointPages: number): Database {
  let db: Database | undefined;
  try {
    db = new Database(path);
    closeToOthers(path);
    db.pragma(`page_size = ${PAGE_BYTES}`);
    db.pragma("journal_mode = WAL");
    db.pragma(`wal_autocheckpoint = ${walAutocheckpointPages}`);
    db.pragma(`max_page_count = ${pagesMax}`);
    db.pragma("temp_store = MEMORY");
    db.pragma(`cache_size = -${CACHE_KIB}`);
    // Writes wait only while the write-ahead log is reset, or for another process. A late write is better than a
    // refused one.
    db.pragma("busy_timeout = 1000");
    return db;
  } catch (cause) {
    db?.close();
    throw cannotOpen(path, cause);
  }
}

/** Files of earlier releases are readable for every user. SQLite gives a new log the mode of its database. */
function closeToOthers(path: string): void {
  for (const file of [path, `${path}-wal`, `${path}-shm`]) {
    const stats = statSync(file, { throwIfNoEntry: false });
    const isOpen = stats !== undefined && (stats.mode & 0o007) !== 0;
    if (isOpen && stats.uid === process.geteuid?.()) chmodSync(file, stats.mode & 0o770);
  }
}

export function cannotOpen(path: string, cause: unknown): AppError {
  if (cause instanceof AppError) return cause;
  return new AppError("store-failed", `cannot open the database ${path}: ${messageOf(cause)}`, {
    cause,
    hint: "Check that the directory exists, is writable and is not full; restore a file that is damaged.",
  });
}

/** Opens two connections to the file, or none. */
export function openBoth(
  path: string,
  limits: StoreLimits,
  walAutocheckpointPages: number,
): [sql: Database, plain: Database] {
  const sql = openDatabase(path, limits, walAutocheckpointPages);
  try {
    return [sql, openDatabase(path, limits, walAutocheckpointPages)];
  } catch (thrown) {
    sql.close();
    throw thrown;
  }
}
