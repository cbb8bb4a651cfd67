/** The tables and limits of the global tier: an index of apps by region, and one heartbeat row per region. */

/** Loaded in this order, beside the compiled program. */
export const SCHEMA_FILES: readonly URL[] = ["010-placements.sql", "020-regions.sql"].map(
  (name) => new URL(`../schema/${name}`, import.meta.url),
);

export const INDEX = {
  /** Rows per page of a region's index, small enough that resolutions do not wait. */
  rowsPerPageMax: 2000,
  /** A page of some parts ends after so many bytes, which a slow link carries in a second or two. */
  partBytesPerPage: 48_000,
  /** It also ends, perhaps empty, after so many rows were looked at, so that its answer is in time. */
  scannedPerPageMax: 100_000,
  /** Rows that are looked at before other work gets its turn. */
  scannedPerStep: 1000,
} as const;
