/**
 * Constants of the routers, the servers that index which regions run each app. Their schema has two tables: that index,
 * and one heartbeat row per region.
 */

/** The schema files, in loading order. They are located relative to the compiled program. */
export const SCHEMA_FILES: readonly URL[] = ["010-placements.sql", "020-regions.sql"].map(
  (name) => new URL(`../schema/${name}`, import.meta.url),
);

/** Limits for a region that reads its index rows back to check them, either all rows or some hash buckets ("parts"). */
export const INDEX = {
  /** The most rows in a page of a region's full index. It is small enough not to delay lookups. */
  rowsPerPageMax: 2000,
  /**
   * When only some parts of the index are requested, a page ends at this size, which a slow network carries in a second
   * or two.
   */
  partBytesPerPage: 48_000,
  /** Such a page also ends after this many scanned rows, even if it is empty, so that the response arrives in time. */
  scannedPerPageMax: 100_000,
  /** How many rows are scanned before yielding to other work. */
  scannedPerStep: 1000,
} as const;
