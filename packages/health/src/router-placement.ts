/**
 * Builds the warning `routers-in-one-region`, for a fleet in which the loss of one region would take all routers with
 * it. Routers do not belong to a region, so a router's location is known only if it shares a host with a worker. The
 * warning appears only if that is true of every router.
 */
import { type ClusterFacts, GLOBAL } from "./facts.js";
import { type Finding, findingOf } from "./finding.js";

/** A loopback address says nothing about where a host is. */
const LOOPBACK = /^(127\.[\d.]+|\[::1\]|(.+\.)?localhost)$/;

/**
 * Returns those of a cluster's hosts on which a router runs, given its members' URLs. For a region, also pass the
 * routers' URLs. For the global tier, omit them; the result is then undefined unless every member's host is known.
 */
export function routerHostsAmong(
  members: readonly (string | undefined)[],
  routers?: readonly string[],
): string[] | undefined {
  const hosts = new Set(members.map(hostOf));
  if (routers === undefined && hosts.has(undefined)) return undefined;
  const routerHostSet = routers === undefined ? hosts : new Set(routers.map(hostOf));
  return [...routerHostSet].flatMap((host) => (host !== undefined && hosts.has(host) ? host : [])).sort();
}

function hostOf(api: string | undefined): string | undefined {
  const host = /^https?:\/\/(\[[^\]]+\]|[^:/]+)/.exec(api?.toLowerCase() ?? "")?.[1];
  return host === undefined || LOOPBACK.test(host) ? undefined : host;
}

export function ofRouterPlacement(clusters: readonly ClusterFacts[]): Finding[] {
  const hosts = clusters.find(({ cluster }) => cluster === GLOBAL)?.routerHosts ?? [];
  // Ignore regions that have not started, because they have no host on which a router could run. Such a region has
  // never sent a heartbeat (`unheardMs` is null), or has a complete list of agents (`isAllAsked`) that is empty.
  const regions = clusters.filter(
    ({ cluster, unheardMs, isAllAsked, agents }) =>
      cluster !== GLOBAL && unheardMs !== null && (isAllAsked !== true || agents.length > 0),
  );
  // Warn only if the fleet has several regions, exactly one of them hosts routers, and that region hosts all of them.
  const [home, ...others] = regions.filter(({ routerHosts }) => hosts.some((host) => routerHosts?.includes(host)));
  if (regions.length < 2 || home === undefined || others.length > 0) return [];
  if (!hosts.every((host) => home.routerHosts?.includes(host))) return [];
  const detail = `If ${home.cluster} fails, the other regions cannot look up apps outside their own region`;
  const where = `routers run in ${home.cluster}`;
  return [
    findingOf("routers-in-one-region", GLOBAL, { title: `All ${where}`, detail, text: `all ${where}. ${detail}` }),
  ];
}
