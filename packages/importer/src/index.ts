/**
 * Reads rows from CSV, JSON, the output of other tools and Corrosion's databases, and loads them into a table. It owns the
 * detection of formats, and the messages about bad lines. It must not write to a database itself; rows go through an agent's API
 * and its guards.
 */
export { namedTwice, plainName } from "./column-names.js";
export { copyCorrosion } from "./corrosion-database.js";
export { csvNumber } from "./csv-number.js";
export { assertReadable, atOffset, csvTable } from "./csv-table.js";
export { type LoadState, loadTable } from "./load-table.js";
export { RejectsFile } from "./rejects-file.js";
export { sourceLines } from "./source-lines.js";
export { IMPORT_FORMATS, type ImportFormat, type ReadFlags, withFile } from "./source.js";
export { Totals } from "./totals.js";
