/** Finds out whether the loss of one region would take all routers with it. A router's region is known only if it shares a worker's host. */
import { type ClusterFacts, GLOBAL } from "./facts.js";
import { type Finding, findingOf } from "./finding.js";

/** Such an address says nothing about where a host is. */
const LOOPBACK = /^(127\.[\d.]+|\[::1\]|(.+\.)?localhost)$/;

/**
 * The hosts of a cluster on which a router runs, from the URLs of its members. For a region, pass the routers' URLs too. For the global
 * tier, the result is undefined unless every member's host is known.
 */
export function routerHostsAmong(
  members: readonly (string | undefined)[],
  routers?: readonly string[],
): string[] | undefined {
  const hosts = new Set(members.map(hostOf));
  if (routers === undefined && hosts.has(undefined)) return undefined;
  const ofRouters = routers === undefined ? hosts : new Set(routers.map(hostOf));
  return [...ofRouters].flatMap((host) => (host !== undefined && hosts.has(host) ? host : [])).sort();
}

function hostOf(api: string | undefined): string | undefined {
  const host = /^https?:\/\/(\[[^\]]+\]|[^:/]+)/.exec(api?.toLowerCase() ?? "")?.[1];
  return host === undefined || LOOPBACK.test(host) ? undefined : host;
}

export function ofRouterPlacement(clusters: readonly ClusterFacts[]): Finding[] {
  const hosts = clusters.find(({ cluster }) => cluster === GLOBAL)?.routerHosts ?? [];
  // A region that has not started has no host for a router yet.
  const regions = clusters.filter(
    ({ cluster, unheardMs, isAllAsked, agents }) =>
      cluster !== GLOBAL && unheardMs !== null && (isAllAsked !== true || agents.length > 0),
  );
  const [home, ...others] = regions.filter(({ routerHosts }) => hosts.some((host) => routerHosts?.includes(host)));
  if (regions.length < 2 || home === undefined || others.length > 0) return [];
  if (!hosts.every((host) => home.routerHosts?.includes(host))) return [];
  const detail = `If ${home.cluster} fails, the other regions cannot look up apps outside their own region`;
  const where = `routers run in ${home.cluster}`;
  return [
    findingOf("routers-in-one-region", GLOBAL, { title: `All ${where}`, detail, text: `all ${where}. ${detail}` }),
  ];
}
