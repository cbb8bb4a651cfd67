/**
 * Says what really happens to the traffic of a host or region that does not answer. That cannot be told from the kind
 * of finding: for example, an agent without any gossip keeps listing the peers that reply at their API port.
 */
import { type ClusterFacts, GLOBAL } from "./facts.ts";
import type { Finding } from "./finding.ts";
import { hasLocalApps } from "./local-app-findings.ts";

const HOST_IMPACTS = {
  listed: "Its machines are still in the endpoint lists",
  doubted:
    "Its machines are still in the endpoint lists, because the host may be running behind a closed gossip port. Removing a worker takes its machines out",
  avoided: "Its machines receive traffic only if their app has too few other machines",
  "last-resort": "Its machines receive traffic only if their app has no healthy machine",
  none: "Its machines receive no traffic",
};

type HostTraffic = keyof typeof HOST_IMPACTS;

/** A worker's entry in `/v1/workers`. An agent builds its endpoint lists from the same state. */
export interface WorkerTraffic {
  readonly out: string | null;
  readonly avoided?: string | undefined;
  readonly hosts?: readonly { readonly node: string; readonly state: string }[] | undefined;
  readonly registrars: Readonly<Record<string, string>>;
}

/** How lookups treat the machines of one of a worker's hosts. Undefined if that may differ between the machines. */
export function trafficOfHost(
  { out, avoided, hosts = [], registrars }: WorkerTraffic,
  node: string,
): HostTraffic | undefined {
  if (out !== null && out !== "down") return "none";
  const sharesName = hosts.some((it) => it.node !== node && it.state !== "gone" && it.state !== "removed");
  if (sharesName) return undefined;
  if (out === "down") return "last-resort";
  if (Object.values(registrars).includes("silent")) return undefined;
  if (avoided !== undefined) return "avoided";
  return hosts.some(({ state }) => state === "doubted") ? "doubted" : "listed";
}

/** Returns no impact if the traffic was not measured, or if a later release has reported an unknown value. */
export function hostImpact(traffic: string | undefined): { readonly impact?: string } {
  const isKnown = traffic !== undefined && Object.hasOwn(HOST_IMPACTS, traffic);
  return isKnown ? { impact: HOST_IMPACTS[traffic as HostTraffic] } : {};
}

/**
 * Adds to each lost region's finding that its traffic goes elsewhere. That is true only if a router has noticed the
 * loss too, and another region is running.
 */
export function withFailover(findings: readonly Finding[], clusters: readonly ClusterFacts[]): Finding[] {
  const hasRunningRegion = clusters.some(isRunningRegion);
  const exception = hasLocalApps(clusters) ? ", but never for a local app" : "";
  return findings.map((finding) => {
    const { name, cluster, subject, effects, impact } = finding;
    if (name !== "lost-region" || subject !== cluster || cluster === GLOBAL || !hasRunningRegion) return finding;
    const isLostAtRouters =
      effects.some((it) => it.name === name) ||
      clusters.some((it) => it.cluster === cluster && it.failure !== undefined);
    return isLostAtRouters
      ? { ...finding, impact: `${impact}. Traffic goes to other regions where possible${exception}` }
      : finding;
  });
}

function isRunningRegion({ cluster, failure, unheardMs, isAllAsked, agents }: ClusterFacts): boolean {
  if (cluster === GLOBAL || failure !== undefined || unheardMs === null) return false;
  return isAllAsked !== true || agents.some(({ state }) => state === "running");
}
