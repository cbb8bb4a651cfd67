/**
 * Builds the heartbeat that one agent of a region sends to a router (a global index server) every few seconds. It says
 * that the region is alive, at which URLs its agents can be reached, and how many apps it has.
 */
import { isUpFor, usableApi } from "@patina/base";
import type { Summary } from "../summary.ts";
import type { Heartbeat } from "./messages.ts";
import type { RegionView } from "./region-view.ts";

/** `summary` is the region's list of apps. At most `apisMax` URLs are listed, beginning with this agent's. */
export function heartbeatOf(view: RegionView, summary: Summary, apisMax: number): Heartbeat {
  const alive = view.members().filter(({ state }) => isUpFor("work", state));
  // An unfit member may still be the only one that a router reaches, but must not take a fit member's place in the list.
  const fitFirst = alive.toSorted((a, b) => Number(a.isUnfit === true) - Number(b.isUnfit === true));
  const agentUrls = [view.api, ...fitFirst.map(({ api }) => api)];
  const apis = agentUrls.flatMap((api) => usableApi(api) ?? []).slice(0, apisMax);
  const latestWrite = view.latestRegionTimestamp();
  // A region may publish only so many apps. Count the rest too, so that the router can tell that it lacks some.
  const appsBeyondLimit = summary.overflow.size;
  return { highWater: latestWrite, apis, agents: agentUrls.length, apps: summary.appCount + appsBeyondLimit };
}
