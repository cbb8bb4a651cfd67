/** Decides from the members that are late whether this whole copy is stale, or only the writes of a minority are. */
import type { NodeId } from "@patina/base";

/** How current a copy is. Times are those of the monotonic clock. */
export interface Freshness {
  /** Set while the copy as a whole may lack changes: it has all that are older than this time. */
  readonly staleSinceMs: number | undefined;
  /** Members whose writes may be missing here, each with the time up to which none is. */
  readonly late: ReadonlyMap<NodeId, number>;
  /** Late members from which nothing has arrived for long. Dead ones count only while the copy is stale. */
  readonly stalled: readonly NodeId[];
  /** Nothing arrives here for long, although most members run or have the missing changes. So the fault is probably here. */
  readonly isStuck: boolean;
  /** Members that say so of themselves. */
  readonly stuck: readonly NodeId[];
  /** Some member is late here, or says that it is stale. */
  readonly isUneven: boolean;
}

export const FRESH: Freshness = {
  staleSinceMs: undefined,
  late: new Map(),
  stalled: [],
  isStuck: false,
  stuck: [],
  isUneven: false,
};

export interface LateMember {
  readonly node: NodeId;
  readonly currentAtMs: number;
  /**
   * `asked`: it runs, and was asked. `told`: it runs, and only others have streams to it. `silent`: it is dead or suspected.
   * `ended`: it is not alive, and its process has ended or this agent has never heard of it.
   */
  readonly kind: "asked" | "told" | "silent" | "ended";
  /** Another member holds its missing versions. */
  readonly isOffered: boolean;
  readonly isStalled: boolean;
}

export interface MemberCounts {
  /** The members that count, with this one. */
  readonly members: number;
  /** For how many members each one that was asked stands. It is 1 if all have streams to each other. */
  readonly weight: number;
}

export function verdictOf(
  all: readonly LateMember[],
  { members, weight }: MemberCounts,
): Omit<Freshness, "stuck" | "isUneven"> {
  const weightOf = (late: readonly LateMember[]): number =>
    late.reduce((sum, { kind }) => sum + (kind === "asked" ? weight : kind === "told" ? 0 : 1), 0);
  // Half of a region that is silent may be writing behind a cut. A process that has ended is not.
  const excess = weightOf(all) * 2 - members;
  const isMajority = excess > 0 || (excess === 0 && all.every(({ kind }) => kind !== "ended"));
  const causes = isMajority ? all : all.filter(({ isOffered }) => isOffered);
  const isStale = causes.length > 0;
  const stalled = all.filter(({ kind, isStalled }) => isStalled && (kind === "asked" || (isStale && kind !== "told")));
  const running = stalled.filter(({ kind }) => kind === "asked");
  return {
    staleSinceMs: isStale ? Math.min(...causes.map(({ currentAtMs }) => currentAtMs)) : undefined,
    late: new Map(all.map(({ node, currentAtMs }) => [node, currentAtMs])),
    stalled: stalled.map(({ node }) => node),
    isStuck: weightOf(running) * 2 > members || stalled.some(({ isOffered }) => isOffered),
  };
}

/** Ages grow from the time that was last told. A copy that lags but advances tells a new one this often. */
const RETOLD_AFTER_MS = 5000;

/** Whether the difference is worth the work of all who follow the copy. */
export function isNews(before: Freshness, after: Freshness): boolean {
  const hasMoved = (from: number | undefined, to: number | undefined): boolean =>
    from === undefined || to === undefined ? from !== to : to < from || to - from > RETOLD_AFTER_MS;
  return (
    hasMoved(before.staleSinceMs, after.staleSinceMs) ||
    before.late.size !== after.late.size ||
    [...after.late].some(([node, atMs]) => hasMoved(before.late.get(node), atMs)) ||
    before.isStuck !== after.isStuck ||
    before.isUneven !== after.isUneven ||
    before.stalled.join() !== after.stalled.join() ||
    before.stuck.join() !== after.stuck.join()
  );
}
