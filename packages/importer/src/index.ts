/**
 * Imports rows into a table from CSV, JSON, the output of kubectl or Docker, or a Corrosion database. This package
 * detects the input's format, and produces the messages about invalid lines. It never writes to a database itself: all
 * rows go through an agent's API, and are checked there like any other write.
 */
export { namedTwice, plainName } from "./column-names.ts";
export { copyCorrosion } from "./corrosion-database.ts";
export { csvNumber } from "./csv-number.ts";
export { assertReadable, errorAtOffset, csvTable } from "./csv-table.ts";
export { type LoadState, loadTable } from "./load-table.ts";
export { RejectsFile } from "./rejects-file.ts";
export { sourceLines } from "./source-lines.ts";
export { IMPORT_FORMATS, type ImportFormat, type ReadFlags, withFile } from "./source.ts";
export { Totals } from "./totals.ts";
