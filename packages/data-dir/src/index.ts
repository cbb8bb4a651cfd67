/**
 * The directory in which an agent keeps its identity, its list of peers and its database. This package owns the names of those
 * files, and the lock that agents and restores share. It must not read or write rows.
 */
export { DataDir } from "./data-dir.js";
export { looksWritable, whyUnwritable } from "./disk-probe.js";
export { StandIn } from "./stand-in.js";
export { noteWait, readWait, type Wait } from "./waiting-note.js";
