/** The tables of a region, and the view that defines which apps it publishes. */

/** Loaded in this order, beside the compiled program. */
export const SCHEMA_FILES: readonly URL[] = ["010-machines.sql", "020-app-placement.sql"].map(
  (name) => new URL(`../schema/${name}`, import.meta.url),
);

const OWNER = "-- @owner worker\n";
const LATER_COLUMNS = /,\n {2}(tags|meta) [^,\n]+/g;

/** The schema of the first release, whose machines belong to no worker and have no tags. */
export function asFirstReleased(schemaSql: string): string {
  return schemaSql.replace(OWNER, "").replaceAll(LATER_COLUMNS, "");
}

/** The view has a row `app, class` for each app of the region. Users can define their own. */
export const PLACEMENT_VIEW = "app_placement";

export const BORDER = {
  /** How long apps are examined at a time, so that a flood never blocks the thread. */
  lookMs: 2,
  /** The deadline of a request to a global agent. */
  answerMs: 2000,
  /** A request with many bytes, or with a large answer, also gets the time that they take at this rate. */
  slowestBytesPerSecond: 20_000,
} as const;
