/**
 * Finds the "unheard" regions: those that are running, but whose heartbeats do not reach this router's index of apps.
 *
 * Each region publishes its apps and heartbeats to one router, which replicates them to the other routers. Suppose that
 * fra publishes to router A, and this router loses contact with A. This router's direct connection (link) to fra still
 * works, but fra's entries in the index are no longer updated.
 */
import type { Now } from "@patina/base";
import { gradeOf, type RouterConfig, type RouterView } from "@patina/placement";

export interface Unheard {
  /** The overdue regions, and those that are only suspected. A lookup that finds no healthy machine also asks these. */
  readonly all: readonly string[];
  /** The regions that have missed a heartbeat. Lookups ask them at once, and only they are reported to clients. */
  readonly overdue: readonly string[];
}

/** `freshMs` is three heartbeat intervals, so with this share of it, a heartbeat is overdue after 1.5 intervals. */
const OVERDUE_SHARE = 0.5;

export class UnheardRegions {
  readonly #config: RouterConfig;
  readonly #respondsOnLink: (region: string) => boolean;
  /** When the index became stale, or undefined while it is current. */
  #staleSinceMs: number | undefined;

  constructor(config: RouterConfig, respondsOnLink: (region: string) => boolean) {
    this.#config = config;
    this.#respondsOnLink = respondsOnLink;
  }

  /**
   * Returns the unheard regions. There are none unless the index is stale, meaning that it may lack changes from other
   * routers. Even then, each region is checked: if one of two routers dies, the survivor's index counts as stale, but
   * the survivor receives every heartbeat.
   */
  check(index: Pick<RouterView, "regions"> & { readonly isStale?: boolean }, now: Now): Unheard {
    if (index.isStale !== true) {
      this.#staleSinceMs = undefined;
      return { all: [], overdue: [] };
    }
    this.#staleSinceMs ??= now.monotonicMs;
    const regionsWithoutHeartbeatFor = (ms: number): string[] =>
      [...index.regions]
        .filter(([region, state]) => gradeOf(state, now, this.#config).ageMs > ms && this.#respondsOnLink(region))
        .map(([region]) => region);
    const overdueMs = this.#config.freshMs * OVERDUE_SHARE;
    const staleMs = now.monotonicMs - this.#staleSinceMs;
    // Suspicion starts early. If the index became stale 2 s ago, every region without a heartbeat in those 2 s is
    // suspected, even if its heartbeat is not overdue yet.
    return {
      all: regionsWithoutHeartbeatFor(Math.min(overdueMs, staleMs)),
      overdue: regionsWithoutHeartbeatFor(overdueMs),
    };
  }
}
