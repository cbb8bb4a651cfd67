/**
 * Warns if all routers run in one region. Routers are the agents that index which regions run each app, so if they all
 * run in iad and iad fails, fra can no longer find the apps in syd.
 *
 * Routers form a cluster of their own (`GLOBAL`), and have no region. A router's location is therefore known only if it
 * shares a host with a region's worker. The warning appears only if every router's location is known.
 */
import { type ClusterFacts, GLOBAL } from "./facts.ts";
import { type Finding, findingOf } from "./finding.ts";

/** A loopback address says nothing about where a host is. */
const LOOPBACK = /^(127\.[\d.]+|\[::1\]|(.+\.)?localhost)$/;

/** Warns if the fleet has several regions, exactly one of them hosts routers, and that region hosts all of them. */
export function routerPlacementFindings(clusters: readonly ClusterFacts[]): Finding[] {
  const regions = clusters.filter((it) => it.cluster !== GLOBAL && hasStarted(it));
  if (regions.length < 2) return [];
  // `routerHosts` lists those of a cluster's hosts that run a router. In the global tier, that is every host.
  const allRouterHosts = clusters.find(({ cluster }) => cluster === GLOBAL)?.routerHosts ?? [];
  const regionsWithRouters = regions.filter((it) => allRouterHosts.some((host) => it.routerHosts?.includes(host)));
  const [region] = regionsWithRouters;
  if (region === undefined || regionsWithRouters.length > 1) return [];
  if (!allRouterHosts.every((host) => region.routerHosts?.includes(host))) return [];

  const detail = `If ${region.cluster} fails, the other regions cannot look up apps outside their own region`;
  const where = `routers run in ${region.cluster}`;
  return [
    findingOf("routers-in-one-region", GLOBAL, { title: `All ${where}`, detail, text: `all ${where}. ${detail}` }),
  ];
}

/** A region that has not started is ignored, because it has no host on which a router could run. */
function hasStarted({ unheardMs, isAllAsked: isAgentListComplete, agents }: ClusterFacts): boolean {
  // `unheardMs` is the age of an overdue heartbeat. It is undefined if none is overdue, and null if none ever came.
  const hasSentHeartbeat = unheardMs !== null;
  const hasNoAgents = isAgentListComplete === true && agents.length === 0;
  return hasSentHeartbeat && !hasNoAgents;
}

/**
 * Returns those of a cluster's hosts on which a router runs, given its members' URLs. For a region, also pass the
 * routers' URLs. For the global tier, omit them; the result is then undefined unless every member's host is known.
 */
export function routerHostsAmong(
  members: readonly (string | undefined)[],
  routers?: readonly string[],
): string[] | undefined {
  const memberHosts = knownHostsOf(members);
  if (routers !== undefined) return knownHostsOf(routers).filter((host) => memberHosts.includes(host));
  // Every member of the global tier is a router, and one with an unknown host could be in any region.
  const areAllHostsKnown = members.every((url) => hostOf(url) !== undefined);
  return areAllHostsKnown ? memberHosts : undefined;
}

/** The distinct hosts in these URLs, sorted. */
function knownHostsOf(urls: readonly (string | undefined)[]): string[] {
  return [...new Set(urls.flatMap((url) => hostOf(url) ?? []))].sort();
}

/** Extracts `10.0.0.7` from `https://10.0.0.7:7101`. The host is unknown if the URL is missing or a loopback URL. */
function hostOf(api: string | undefined): string | undefined {
  const host = /^https?:\/\/(\[[^\]]+\]|[^:/]+)/.exec(api?.toLowerCase() ?? "")?.[1];
  return host === undefined || LOOPBACK.test(host) ? undefined : host;
}
