/**
 * Manages the data directory, in which an agent keeps its identity, its list of peers and its database. This package
 * defines the names of those files, and the lock that keeps agents and restores from using a directory at the same
 * time. It never reads or writes the database's rows.
 */
export { DataDir } from "./data-dir.ts";
export { looksWritable, whyUnwritable } from "./disk-probe.ts";
export { FallbackCopy } from "./fallback-copy.ts";
export { noteWait, readWait, type Wait } from "./waiting-note.ts";
