/**
 * Opens the agent's database read-only in a child process that runs users' queries. The file is mapped into memory,
 * which saves one system call per page during a scan. If the disk cannot read a mapped page, a signal kills the
 * process. That is harmless for a child process, but the agent's own process must never open the database in this way.
 */
import { Database } from "@patina/sqlite";

/**
 * The most bytes that are mapped; SQLite reads the rest of a larger file page by page. Mapped pages belong to the
 * system's file cache, and do not count against a query's memory limit.
 */
const MAPPED_BYTES_MAX = 1 << 30;

export function openMapped(path: string): Database {
  const db = new Database(path, { readonly: true, fileMustExist: true });
  db.pragma(`mmap_size = ${MAPPED_BYTES_MAX}`);
  return db;
}
