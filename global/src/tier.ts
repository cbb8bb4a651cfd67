/** The tables and limits of the global tier: an index of apps by region, and one heartbeat row per region. */

/** Loaded in this order, beside the compiled program. */
export const SCHEMA_FILES: readonly URL[] = ["010-placements.sql", "020-regions.sql"].map(
  (name) => new URL(`../schema/${name}`, import.meta.url),
);

/** Only publications of borders write these tables. */
export const DERIVED_TABLES = ["placements", "regions"] as const;

export const INDEX = {
  /** Rows per page of a region's index, small enough that resolutions do not wait. */
  rowsPerPageMax: 2000,
} as const;
