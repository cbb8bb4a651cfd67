/**
 * Opens the two SQLite connections of an agent's database: one for users' SQL, and one for all other work. Both get the
 * same settings, such as write-ahead logging, the cache size and the file's size limit. The files are also made
 * inaccessible to other users of the host.
 */
import { chmodSync, statSync } from "node:fs";
import { AppError, messageOf } from "@patina/base";
import { Database } from "@patina/sqlite";
import type { DatabaseLimits } from "./limits.ts";

/**
 * The page size of a new file. An existing file keeps its page size, and every release can read any size. Even the
 * smallest change writes four whole pages, so small pages reduce the load on a worker's disk. Pages of 1 KiB
 * would fit only two typical rows.
 */
const PAGE_BYTES = 2048;
/**
 * SQLite's page cache per connection, which is large enough for a region with a hundred thousand rows. Larger regions
 * rely on the kernel's file cache, because the host's apps need the memory.
 */
const CACHE_KIB = 64 << 10;

/** Throws `store-failed` if the file cannot be opened or is not SQLite's. */
function openDatabase(path: string, { pagesMax }: DatabaseLimits, walAutocheckpointPages: number): Database {
  let db: Database | undefined;
  try {
    db = new Database(path);
    restrictFileModes(path);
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

/**
 * Removes other users' access, because earlier releases created world-readable files. A write-ahead log that SQLite
 * creates later inherits the database's mode.
 */
function restrictFileModes(path: string): void {
  for (const file of [path, `${path}-wal`, `${path}-shm`]) {
    const stats = statSync(file, { throwIfNoEntry: false });
    const isAccessibleToOthers = stats !== undefined && (stats.mode & 0o007) !== 0;
    // Only a file's owner may change its mode.
    if (isAccessibleToOthers && stats.uid === process.geteuid?.()) chmodSync(file, stats.mode & 0o770);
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
  limits: DatabaseLimits,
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
