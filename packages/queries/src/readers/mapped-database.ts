/**
 * Opens the database for a process that may die without harm. The file is mapped into memory, which saves a scan a system call for each
 * page. A page that the disk cannot read then ends the process with a signal, so the agent's own process must not open it this way.
 */
import { Database } from "@patina/sqlite";

/** SQLite reads the rest of a larger file page by page. Mapped pages are the system's file cache, and count against no limit of a query. */
const MAPPED_BYTES_MAX = 1 << 30;

export function openMapped(path: string): Database {
  const db = new Database(path, { readonly: true, fileMustExist: true });
  db.pragma(`mmap_size = ${MAPPED_BYTES_MAX}`);
  return db;
}
