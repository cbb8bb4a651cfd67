/**
 * Builds the status with which a router answers its workers' pings. The router caches apps over one connection (link)
 * to each region. The status says how far those links lag, so that a worker knows how far its apps lag. It also
 * lists the router's problems, so that a worker can prefer a better router.
 */
import type { AgentStatus, RegionLink } from "@patina/view";
import type { RegionLinks } from "./region-links.ts";

/**
 * The greatest lag at which a link counts as fast, as any healthy link to a nearby region does. The status has one
 * shared lag for all fast links, because listing each region would make the status several times as long.
 */
const SHARED_LAG_MAX_MS = 400;

export function routerStatus(links: RegionLinks, nowMs: number): AgentStatus {
  const allLinks = [...links.all()];
  // Count the regions for which this router has no current data.
  const unreached = allLinks.filter(([region, link]) => {
    // The link is down, or the agent at its other end has a stale replica.
    const lacksCurrentAgent = link.failure !== undefined || link.staleness.sinceMs !== undefined;
    const lacksHeartbeats = links.unheard.all.includes(region);
    return lacksCurrentAgent || lacksHeartbeats;
  }).length;

  // Leave out failed links. If the link to fra is down, each app with machines in fra carries that lag itself.
  const workingLinks = allLinks.filter(([, { failure, mirror }]) => failure === undefined && mirror.isInUse);
  const { sharedMs, slow } = summariseLags(workingLinks, nowMs);

  const problems: { behind?: true; unreached?: number; slow?: typeof slow } = {};
  if (!links.index.complete) problems.behind = true; // The router's map of apps to regions is incomplete.
  if (unreached > 0) problems.unreached = unreached;
  if (slow.length > 0) problems.slow = slow;
  // `generation` counts a region's restores. It does not apply to a router, which always sends 0.
  return { generation: 0, lag_ms: sharedMs, late: [...lagsOfLateApps(workingLinks, nowMs)], ...problems };
}

/**
 * Returns the greatest lag among the fast links, and by how much each slow link exceeds it. If iad, fra and syd lag by
 * 100, 300 and 900 ms, the result is `{ sharedMs: 300, slow: [["syd", 600]] }`.
 */
function summariseLags(links: readonly [region: string, link: RegionLink][], nowMs: number) {
  // A link's lag is the time since its cache (`mirror`) was last confirmed to be current. A link that was never
  // confirmed has an infinite lag, and is left out.
  const lags = links
    .map(([region, { mirror }]) => ({ region, ms: nowMs - mirror.allCurrentAtMs }))
    .filter(({ ms }) => Number.isFinite(ms));
  let sharedMs = 0;
  for (const { ms } of lags) if (ms <= SHARED_LAG_MAX_MS) sharedMs = Math.max(sharedMs, ms);
  const slow = lags.filter(({ ms }) => ms > sharedMs).map((it) => [it.region, Math.ceil(it.ms - sharedMs)] as const);
  return { sharedMs, slow };
}

/** Returns the apps that lag more than the rest of their link, each with its greatest lag in any region. */
function lagsOfLateApps(links: readonly [region: string, link: RegionLink][], nowMs: number): Map<string, number> {
  const lags = new Map<string, number>();
  for (const [, { mirror }] of links) {
    for (const [app, currentAtMs] of mirror.lateApps())
      if (Number.isFinite(currentAtMs)) lags.set(app, Math.max(lags.get(app) ?? 0, nowMs - currentAtMs));
  }
  return lags;
}
