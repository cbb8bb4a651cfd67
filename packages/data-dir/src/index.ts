/** The directory in which an agent keeps its identity and its database. Agents and restores share its lock. */
export { DataDir } from "./data-dir.js";
export { looksWritable, whyUnwritable } from "./disk-probe.js";
export { StandIn } from "./stand-in.js";
export { noteWait, readWait, type Wait } from "./waiting-note.js";
