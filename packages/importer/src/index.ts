/**
 * Imports rows into a table from CSV, JSON, the output of kubectl or Docker, or a Corrosion database. This package
 * detects the input's format, and produces the messages about invalid lines. It never writes to a database itself: all
 * rows go through an agent's API, and are checked there like any other write.
 */
export { namedTwice, plainName } from "./column-names.js";
export { copyCorrosion } from "./corrosion-database.js";
export { csvNumber } from "./csv-number.js";
export { assertReadable, errorAtOffset, csvTable } from "./csv-table.js";
export { type LoadState, loadTable } from "./load-table.js";
export { RejectsFile } from "./rejects-file.js";
export { sourceLines } from "./source-lines.js";
export { IMPORT_FORMATS, type ImportFormat, type ReadFlags, withFile } from "./source.js";
export { Totals } from "./totals.js";
