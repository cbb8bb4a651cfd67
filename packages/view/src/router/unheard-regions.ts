/**
 * Finds the regions whose entries in a router's index may be outdated although the regions work. Each region publishes
 * its apps and heartbeats to only one router. If fra publishes to a router that this one cannot reach, fra still
 * responds on its link, but its heartbeats stop arriving here. Such a region is "unheard".
 *
 * No region is unheard unless this router's replica of the index is stale. Staleness alone proves nothing, though: the
 * survivor of two routers is stale too, but receives every heartbeat.
 */
import type { Now } from "@patina/base";
import { gradeOf, type RouterConfig, type RouterView } from "@patina/placement";

export interface Unheard {
  /** The regions that are at least suspected of being unheard. The router distrusts their entries in the index. */
  readonly all: readonly string[];
  /** Those of them that have definitely missed a heartbeat. Only these are reported to clients. */
  readonly overdue: readonly string[];
}

/** A heartbeat is overdue after this share of the time for which a region stays fresh. */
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
    // If the index became stale 2 s ago, a region without a heartbeat in those 2 s is suspected before it is overdue.
    return {
      all: regionsWithoutHeartbeatFor(Math.min(overdueMs, staleMs)),
      overdue: regionsWithoutHeartbeatFor(overdueMs),
    };
  }
}
