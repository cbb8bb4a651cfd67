/**
 * The messages between `Maintenance`, in the main thread, and the background thread that does slow work on the SQLite
 * file. `write-back` copies the write-ahead log into the database, and `start-over` then restarts the log;
 * `start-over-other` does both for another file. `scrub` checks all rows against their hashes, and `read-bucket` reads
 * one part of a table for a repair.
 */
export type MaintenanceRequest =
  | { readonly kind: "write-back" }
  | { readonly kind: "start-over"; readonly truncates: boolean }
  | { readonly kind: "start-over-other"; readonly path: string }
  | { readonly kind: "scrub" }
  | { readonly kind: "read-bucket"; readonly table: string; readonly bucket: number };

/** The result of writing the log back. */
export interface WrittenBack {
  /**
   * True if the log has been written back, and the thread now prevents writers from restarting it. The caller must then
   * pause the writers, and send `start-over`.
   */
  readonly mustStartOver: boolean;
}

/** What the thread receives when it starts: the path of the database. */
export interface MaintenanceData {
  readonly path: string;
}
