/** What has changed in a fleet: operations, outages and apps in one list. Each kind has its own limit, so no kind hides another. */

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

interface Lack {
  readonly cluster: string;
  readonly reason: string;
}

export interface Timeline {
  readonly entries: readonly TimelineEntry[];
  /** At least so many earlier entries of each kind are left out. */
  readonly more: Readonly<Partial<Record<TimelineKind, number>>>;
  readonly missing: readonly Lack[];
  readonly gaps: readonly Lack[];
}

/** The newest `limit` entries of each kind, the newest first. */
export function mergeTimelines(parts: readonly Partial<Timeline>[], limit: number): Timeline {
  const all = parts.flatMap(({ entries = [] }) => entries).sort((a, b) => (a.at > b.at ? -1 : Number(a.at < b.at)));
  const counts = new Map<TimelineKind, number>();
  const entries = all.filter(({ kind }) => (counts.set(kind, (counts.get(kind) ?? 0) + 1).get(kind) ?? 0) <= limit);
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
