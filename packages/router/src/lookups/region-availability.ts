/**
 * A router answers lookups from a cache of what each region has sent about an app. This file decides whether a lookup
 * can use one region's cached state, has to wait for it, or must treat the region as unreachable.
 */
import type { PlannedRequest } from "@patina/placement";
import {
  type DetailLevel,
  type MirrorEntry,
  type RegionLink,
  type RegionPart,
  rowsAwaitedUntilMs,
  whyOutdatedByRestore,
} from "@patina/view";

interface CachedApp {
  /** The region's entry in the lookup's plan. Its `generation` reveals a state from before the region was restored. */
  readonly ask: PlannedRequest;
  /** The connection to the region. */
  readonly link: RegionLink;
  /** The app's entry in that connection's cache. */
  readonly entry: Readonly<MirrorEntry<RegionPart>>;
}

type Availability =
  | { readonly kind: "awaited"; readonly untilMs: number }
  | { readonly kind: "live"; readonly appState: RegionPart }
  | { readonly kind: "unreachable"; readonly reason: string };

/**
 * Returns whether the region is awaited, live or unreachable for this app. `need` is `rows` if the lookup wants all
 * columns of the app's machines. `timeoutMs` is how long to wait for requested data.
 */
export function availabilityOf(cached: CachedApp, need: DetailLevel, timeoutMs: number, nowMs: number): Availability {
  const { ask, link, entry } = cached;
  const appState = entry.part;
  // The state is stale if its changes have stopped arriving, or if it predates the region's last restore.
  const staleReason = link.whyStale(entry, nowMs) ?? whyOutdatedByRestore(ask, appState);

  if (link.isAwaited(entry)) {
    // The cache has no state yet. Wait for the state, which was requested at `atMs`.
    const untilMs = entry.atMs + timeoutMs;
    if (nowMs < untilMs) return { kind: "awaited", untilMs };
  } else if (need === "rows" && staleReason === undefined) {
    // The lookup needs all columns, but an earlier lookup may have cached only the endpoint columns. If so, wait for
    // the whole rows. If the cache already has them, `untilMs` lies in the past.
    const untilMs = rowsAwaitedUntilMs(entry, timeoutMs);
    if (nowMs < untilMs) return { kind: "awaited", untilMs };
  }

  // There is nothing to wait for, or the wait has timed out, so decide by what the cache has.
  if (staleReason !== undefined) return { kind: "unreachable", reason: staleReason };
  if (appState === undefined) return { kind: "unreachable", reason: "no answer" };
  return { kind: "live", appState };
}
