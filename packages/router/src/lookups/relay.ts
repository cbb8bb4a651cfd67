/**
 * Builds a router's replies to a worker that reads its own region through the router, because the worker's replica is
 * stale. The router relays only data from an agent whose replica is current. Anything else might be no better than what
 * the worker has, and is reported as a failure.
 *
 * `link` is the router's connection to one agent of that region. Its `mirror` caches each app's `part`, which is the
 * app's state as that agent has sent it.
 */
import type { AppReply, FeedSource, RegionLink, RegionPart } from "@patina/view";

/** A region's agents report a number that increases with each restore from a backup. A router always sends 0. */
const ROUTER_GENERATION = 0;
const NOT_CURRENT = "the router reaches no agent of the region that is current";

/** Returns the app's state or a failure, or undefined while the router is still waiting for the app's whole rows. */
export function relayedReply(
  link: RegionLink | undefined,
  app: string,
  nowMs: number,
): AppReply<RegionPart> | undefined {
  const entry = link?.mirror.get(app);
  if (link?.isCurrent !== true || entry === undefined) return { app, failure: NOT_CURRENT };
  const { part, failure, staleSinceMs, atMs } = entry;
  if (failure !== undefined) return { app, failure };
  // The link has switched agents since it got this part, so the part may be as stale as the worker's own data.
  if (staleSinceMs !== undefined) return { app, failure: "its present agent has not sent the app yet" };
  // A relay needs whole rows, and a `short` part has only the columns for endpoints.
  if (part === undefined || part.short === true) return undefined;
  if (part.age_ms === undefined) return { app, part };
  // The part has aged further in the router's cache.
  return { app, part: { ...part, age_ms: Math.ceil(part.age_ms + nowMs - atMs) } };
}

/**
 * The status that the worker receives. Problems of other regions and of the index are left out, because no relayed data
 * depends on them. `unreached`, the number of regions without a current agent, is therefore at most 1.
 */
export function relayedStatus(link: RegionLink | undefined, nowMs: number): ReturnType<FeedSource["status"]> {
  if (link === undefined) return statusWithoutData();
  const routerBehindAgentMs = nowMs - link.mirror.allCurrentAtMs;
  // The lag is infinite until the link has confirmed that its cached apps are current.
  if (!Number.isFinite(routerBehindAgentMs)) return statusWithoutData();
  const agentBehindRegionMs = link.staleness.msAt(nowMs);
  // An app whose update is late is listed with its own lag, so that it does not increase `lag_ms` for all other apps.
  const lateAppLags = link.mirror
    .lateApps()
    .filter(([, currentAtMs]) => Number.isFinite(currentAtMs))
    .map(([app, currentAtMs]) => [app, nowMs - currentAtMs] as const);
  return {
    generation: ROUTER_GENERATION,
    lag_ms: routerBehindAgentMs,
    late: lateAppLags,
    excluded: link.excluded, // A stale worker learns from this list that it has been drained or removed.
    ...(!link.isCurrent && { unreached: 1 }),
    ...(agentBehindRegionMs > 0 && { stale_ms: agentBehindRegionMs }),
  };
}

function statusWithoutData(): ReturnType<FeedSource["status"]> {
  return { generation: ROUTER_GENERATION, lag_ms: 0, unreached: 1 };
}
