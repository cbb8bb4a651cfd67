/**
 * Decides whether a router's lookup can use what one region has sent about an app, has to wait for it, or must treat
 * the region as unreachable.
 */
import type { Ask } from "@patina/placement";
import type { Need } from "../app-snapshot.js";
import type { MirrorEntry } from "../link/mirror.js";
import { type RegionLink, rowsAwaitedUntilMs, whyReplaced } from "../sources/region-answers.js";
import type { RegionPart } from "../wire/messages.js";

interface CachedApp {
  /** Names the region, and its generation: a number that increases when it is restored from a backup. */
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

/** A region has `timeoutMs` to reply to a request. */
export function availabilityOf(cached: CachedApp, need: Need, timeoutMs: number, nowMs: number): Availability {
  const { ask, link, entry } = cached;
  const appState = entry.part;
  // The state is stale if its changes have stopped arriving, or if it predates the region's last restore.
  const staleReason = link.whyStale(entry, nowMs) ?? whyReplaced(ask, appState);

  if (link.isAwaited(entry)) {
    // Nothing has arrived yet, and `atMs` is when the app was requested.
    const untilMs = entry.atMs + timeoutMs;
    if (nowMs < untilMs) return { kind: "awaited", untilMs };
  } else if (need === "rows" && staleReason === undefined) {
    // If the region has sent only some columns so far, a caller that needs whole rows waits for the rest.
    const untilMs = rowsAwaitedUntilMs(entry, timeoutMs);
    if (nowMs < untilMs) return { kind: "awaited", untilMs };
  }

  if (staleReason !== undefined) return { kind: "unreachable", reason: staleReason };
  if (appState === undefined) return { kind: "unreachable", reason: "no answer" };
  return { kind: "live", appState };
}
