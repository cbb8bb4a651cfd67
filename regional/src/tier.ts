/**
 * Constants of the regional tier. They name the files of a region's built-in schema, and set the publisher's time
 * limits.
 */

/** The files of the built-in schema, in loading order. They are located relative to the compiled program. */
export const SCHEMA_FILES: readonly URL[] = ["010-machines.sql", "020-app-placement.sql"].map(
  (name) => new URL(`../schema/${name}`, import.meta.url),
);

const OWNER = "-- @owner worker\n";
const LATER_COLUMNS = /,\n {2}(tags|meta) [^,\n]+/g;

/**
 * Converts the built-in schema to that of the first release, in which rows have no owner, `tags` or `meta`. It is used
 * unless `machine_owners` is set.
 */
export function asFirstReleased(schemaSql: string): string {
  return schemaSql.replace(OWNER, "").replaceAll(LATER_COLUMNS, "");
}

/** The time limits of the publisher, which sends the region's apps to the routers. */
export const PUBLISHER = {
  /** The deadline of a request to a global agent. */
  answerMs: 2000,
  /** A deadline is extended by the time that all unfinished requests and responses take at this rate. */
  slowestBytesPerSecond: 20_000,
} as const;
