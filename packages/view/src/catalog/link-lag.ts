/**
 * Estimates how far out of date an app is that was received from a region's agent. A change travels from its worker to
 * that sending agent, and from there over a connection (`link`) into the local cache (`link.mirror`). Either step can
 * lag.
 */
import type { MirrorEntry } from "../link/mirror.ts";
import type { RegionLink } from "../sources/region-state.ts";
import type { RegionPart } from "../wire/messages.ts";

type CachedApp = MirrorEntry<RegionPart>;

/** Without a cached app, the result is the lag of the link as a whole. */
export function linkLagMs(link: RegionLink, cached: CachedApp | undefined, nowMs: number): number {
  return Math.max(senderLagMs(link, cached, nowMs), cacheLagMs(link, cached, nowMs));
}

/** How far the sending agent is behind its region, with its whole replica or for this app alone. */
function senderLagMs(link: RegionLink, cached: CachedApp | undefined, nowMs: number): number {
  const replicaLagMs = link.staleness.msAt(nowMs);
  if (cached?.part?.age_ms === undefined) return Math.max(0, replicaLagMs);
  const appLagOnArrivalMs = cached.part.age_ms;
  const arrivedAtMs = cached.atMs;
  return Math.max(appLagOnArrivalMs + nowMs - arrivedAtMs, replicaLagMs);
}

/** How far the cache is behind the sending agent. */
function cacheLagMs(link: RegionLink, cached: CachedApp | undefined, nowMs: number): number {
  const isDelayed = cached?.staleSinceMs !== undefined || cached?.lateSinceMs !== undefined;
  if (isDelayed) return nowMs - link.mirror.completeAtOf(cached);
  const isLinkWorking = link.failure === undefined;
  return isLinkWorking ? 0 : nowMs - link.mirror.currentAtMs;
}
