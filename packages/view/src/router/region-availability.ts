/**
 * A router answers lookups from a cache of what each region has sent about an app. This file decides whether a lookup
 * can use one region's cached state, has to wait for it, or must treat the region as unreachable.
 */
import type { Ask } from "@patina/placement";
import type { Need } from "../app-snapshot.js";
import type { MirrorEntry } from "../link/mirror.js";
import { type RegionLink, rowsAwaitedUntilMs, whyReplaced } from "../sources/region-answers.js";
import type { RegionPart } from "../wire/messages.js";

interface CachedApp {
  /** What the router's index says about the region. It shows whether the region has been restored from a backup. */
  readonly ask: Ask;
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
 * `need` is `rows` if the lookup wants every column of the app's machines, rather than only their endpoints. A region
 * has `timeoutMs` to reply to a request.
 */
export function availabilityOf(cached: CachedApp, need: Need, timeoutMs: number, nowMs: number): Availability {
  const { ask, link, entry } = cached;
  const appState = entry.part;
  // The state is stale if its changes have stopped arriving, or if it predates the region's last restore.
  const staleReason = link.whyStale(entry, nowMs) ?? whyReplaced(ask, appState);

  if (link.isAwaited(entry)) {
    // Wait for the app's first state, which was requested at `atMs`.
    const untilMs = entry.atMs + timeoutMs;
    if (nowMs < untilMs) return { kind: "awaited", untilMs };
  } else if (need === "rows" && staleReason === undefined) {
    // The state is current, but may have only the endpoints' columns, so wait for the others. If none are outstanding,
    // this deadline lies in the past.
    const untilMs = rowsAwaitedUntilMs(entry, timeoutMs);
    if (nowMs < untilMs) return { kind: "awaited", untilMs };
  }

  // There is nothing to wait for, or the wait has timed out, so decide by what the cache has.
  if (staleReason !== undefined) return { kind: "unreachable", reason: staleReason };
  if (appState === undefined) return { kind: "unreachable", reason: "no answer" };
  return { kind: "live", appState };
}
