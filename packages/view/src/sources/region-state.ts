/** Reads the state that a region has sent about an app, and tells whether its rows are complete. */
import type { Link } from "../link/link.ts";
import type { MirrorEntry } from "../link/mirror.ts";
import type { DetailLevel } from "../app-snapshot.ts";
import type { AnyPart, RegionPart } from "../wire/messages.ts";

export type RegionLink = Link<RegionPart>;

/** A deadline that has always passed, for when there is nothing to wait for. */
export const NOT_AWAITED = -Infinity;

/** Copies a part's machines and their optional details unchanged, apart from converting the names to camel case. */
export function machinesIn({
  machines,
  hosts,
  moves,
  out,
  left_out: leftOut,
  shortened,
  late_workers: lateWorkers,
}: RegionPart) {
  return {
    machines,
    ...(leftOut === undefined ? {} : { leftOut }),
    ...(shortened === undefined ? {} : { shortened }),
    ...(hosts === undefined ? {} : { hosts }),
    ...(moves === undefined ? {} : { moves }),
    ...(out === undefined ? {} : { out }),
    ...(lateWorkers === undefined ? {} : { lateWorkers }),
  };
}

/** The number of machines in a part, which counts towards the memory limits. */
export function sizeOfRegionPart(part: RegionPart): number | undefined {
  return part.class === null ? undefined : part.machines.length;
}

/**
 * Returns the part with the warning `shortened` set only if the caller needs whole rows, and the rows are incomplete.
 * Rows can be incomplete in two ways:
 * - The region has left out the long values of a very large app. The part then arrives with the warning.
 * - We have subscribed to only some columns. The warning is then added here.
 */
export function flagIncompleteRows(need: DetailLevel, part: RegionPart): RegionPart {
  if (need === "rows") return hasOnlySomeColumns(part) ? { ...part, shortened: true } : part;
  const { shortened, ...withoutWarning } = part;
  return shortened === undefined ? part : withoutWarning;
}

/** Returns the deadline for whole rows that we have requested but not yet received. Otherwise `NOT_AWAITED`. */
export function rowsAwaitedUntilMs(entry: Readonly<MirrorEntry<AnyPart>>, withinMs: number): number {
  const wholeRowsRequestedAtMs = entry.rowsSinceMs;
  if (wholeRowsRequestedAtMs === undefined) return NOT_AWAITED;
  return hasOnlySomeColumns(entry.part) ? wholeRowsRequestedAtMs + withinMs : NOT_AWAITED;
}

/** True if we subscribed to only the columns that endpoint lists use. */
function hasOnlySomeColumns(part: AnyPart | undefined): boolean {
  return part?.short === true;
}
