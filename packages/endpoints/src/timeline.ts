/**
 * Defines the fleet's timeline, which lists operations, outages and changes of apps in order of time, and merges the
 * timelines of several clusters. Each kind of entry has its own limit, so that a flood of app changes cannot hide an
 * outage.
 */

export const TIMELINE_KINDS = ["operation", "region", "worker", "app"] as const;

export type TimelineKind = (typeof TIMELINE_KINDS)[number];

export interface TimelineEntry {
  readonly at: string;
  readonly cluster: string;
  readonly kind: TimelineKind;
  readonly action: string;
  readonly subject: string;
  readonly detail?: string | undefined;
  readonly names?: readonly string[] | undefined;
  readonly outcome?: "done" | "failed" | "interrupted" | "unfinished" | undefined;
  readonly by?: string | undefined;
  readonly user?: string | undefined;
  readonly reason?: string | undefined;
}

/** A cluster whose entries are missing or incomplete, and why. */
interface ClusterGap {
  readonly cluster: string;
  readonly reason: string;
}

export interface Timeline {
  readonly entries: readonly TimelineEntry[];
  /** For each kind, a lower bound on the number of earlier entries that were left out. */
  readonly more: Readonly<Partial<Record<TimelineKind, number>>>;
  /** The clusters that did not respond. */
  readonly missing: readonly ClusterGap[];
  /** The clusters whose history of app changes is incomplete for this period. */
  readonly gaps: readonly ClusterGap[];
}

/** The newest `limit` entries of each kind, the newest first. */
export function mergeTimelines(parts: readonly Partial<Timeline>[], limit: number): Timeline {
  const newestFirst = parts
    .flatMap(({ entries = [] }) => entries)
    .sort((a, b) => (a.at > b.at ? -1 : Number(a.at < b.at)));
  const counts = new Map<TimelineKind, number>();
  const entries = newestFirst.filter(({ kind }) => {
    const count = (counts.get(kind) ?? 0) + 1;
    counts.set(kind, count);
    return count <= limit;
  });
  const more = TIMELINE_KINDS.map((kind) => {
    const cut = Math.max(0, (counts.get(kind) ?? 0) - limit);
    return [kind, parts.reduce((sum, part) => sum + (part.more?.[kind] ?? 0), cut)] as const;
  });
  return {
    entries,
    more: Object.fromEntries(more.filter(([, count]) => count > 0)),
    missing: parts.flatMap(({ missing = [] }) => missing),
    gaps: parts.flatMap(({ gaps = [] }) => gaps),
  };
}
