/**
 * What an operator has switched off at this router: rows to ignore, and features. The map keeps its present state of such rows.
 * Switches work without gossip, regions or a restart.
 */
export const FEATURES = ["hedge", "kept", "probe", "query", "watch", "dns"] as const;
export type Feature = (typeof FEATURES)[number];

export interface Switches {
  /** Tables whose rows are ignored. */
  readonly tables: readonly string[];
  /** Writers whose rows are ignored: a region's name, or a global agent's origin. */
  readonly origins: readonly string[];
  readonly features: readonly Feature[];
}

export const NOTHING_OFF: Switches = { tables: [], origins: [], features: [] };

/** Entries per list. */
export const SWITCHES_MAX = 100;

/** Why a row is ignored; undefined if it is not. */
export function switchedOff(
  { tables, origins }: Switches,
  row: { readonly table: string; readonly region: string; readonly origin: string },
): string | undefined {
  if (tables.includes(row.table)) return `table ${row.table} is switched off`;
  if (origins.includes(row.region)) return `region ${row.region} is switched off`;
  if (origins.includes(row.origin)) return `origin ${row.origin} is switched off`;
  return undefined;
}
