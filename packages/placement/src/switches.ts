/**
 * Defines a router's emergency switches. An operator can turn off features, or make the router ignore the index rows of
 * a table or a writer, in which case its map keeps their present state. Switches are local to the router, so they work
 * without gossip, without the regions, and without a restart.
 */

/**
 * Besides SQL queries, watches and DNS, an operator can turn off these features:
 *
 *   hedge    repeating a slow request at a second agent of the region
 *   kept     responding from memory, with a region's earlier response
 *   probe    asking a region about an app that the index does not list there
 */
export const FEATURES = ["hedge", "kept", "probe", "query", "watch", "dns"] as const;
export type Feature = (typeof FEATURES)[number];

export interface Switches {
  /** Tables whose rows are ignored. */
  readonly tables: readonly string[];
  /** Writers whose rows are ignored: a region's name, or the id (`origin`) under which a router writes rows. */
  readonly origins: readonly string[];
  readonly features: readonly Feature[];
}

export const NOTHING_OFF: Switches = { tables: [], origins: [], features: [] };

/** The most entries in each list of switches. */
export const SWITCHES_MAX = 100;

/** Why a row is ignored; undefined if it is not. */
export function whySwitchedOff(
  { tables, origins }: Switches,
  row: { readonly table: string; readonly region: string; readonly origin: string },
): string | undefined {
  if (tables.includes(row.table)) return `table ${row.table} is switched off`;
  if (origins.includes(row.region)) return `region ${row.region} is switched off`;
  if (origins.includes(row.origin)) return `origin ${row.origin} is switched off`;
  return undefined;
}
