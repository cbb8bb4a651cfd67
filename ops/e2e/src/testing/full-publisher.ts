/** Fills the disk of iad's publisher, and measures how soon the other region finds an app that then starts in iad. */
import { Resolver } from "node:dns/promises";
import { must } from "@patina/base";
import { API } from "@patina/contract";
import { type Fleet, type Host, until } from "@patina/testkit";
import { untilRefusing } from "./disks.ts";
import { untilConsistent } from "./fleets.ts";
import { WITHIN_MS } from "./replicas.ts";

export const FOUND_WITHIN_MS = 5000;

/** Each lookup of `web` returns whether it has found a machine in the region. */
function lookupsAt(host: Host, region: string): Record<string, () => Promise<boolean>> {
  const resolver = new Resolver({ timeout: 2000, tries: 1 });
  resolver.setServers([host.dns]);
  const get = async <T>(path: string): Promise<Partial<T>> =>
    host.client.request(`/v1/apps/web/${path}`, { accept: [404, 503] });
  const inEndpoints = async (): Promise<boolean> => {
    const { endpoints = [] } = await get<{ endpoints: { region: string }[] }>(`endpoints?regions=${region}`);
    return endpoints.some((it) => it.region === region);
  };
  const inPlacement = (query: string) => async (): Promise<boolean> => {
    const { regions = [] } = await get<{ regions: { region: string; instances: unknown[] }[] }>(`placement${query}`);
    return regions.some((it) => it.region === region && it.instances.length > 0);
  };
  return {
    dns: async () => (await resolver.resolve4(`web.${region}.patina.internal`).catch(() => [])).length > 0,
    endpoints: inEndpoints,
    placement: inPlacement(host.role === "regional" ? "?everywhere=true" : ""),
    "placement by region": inPlacement(`?regions=${region}`),
  };
}

/** The slowest lookup at fra's worker and at the router, in milliseconds from now. */
async function timeToFind(fleet: Fleet, region: string): Promise<number> {
  const beganMs = performance.now();
  const waits = [fleet.host("fra-1"), fleet.host("global-1")].flatMap((host) =>
    Object.entries(lookupsAt(host, region)).map(async ([name, finds]) =>
      until(`${name} at ${host.name} finds web in ${region}`, finds, WITHIN_MS),
    ),
  );
  await Promise.all(waits);
  return performance.now() - beganMs;
}

export async function publishersOfIad(fleet: Fleet): Promise<Host[]> {
  const hosts = fleet.hosts("iad");
  const states = await Promise.all(hosts.map(async ({ client }) => client.call(API.getBorder)));
  return hosts.filter((_, n) => states[n]?.isPublishing);
}

/** `web` is healthy in fra and subscribed everywhere beforehand, so that no lookup has a reason to look further. */
export async function startAppBesideFullPublisher(fleet: Fleet): Promise<{ full: Host; foundAfterMs: number }> {
  await fleet.machines.spread("web", 1, [fleet.host("fra-1")]);
  await untilConsistent(fleet);
  await timeToFind(fleet, "fra");
  let publishers: Host[] = [];
  await until("one agent publishes", async () => (publishers = await publishersOfIad(fleet)).length === 1, WITHIN_MS);
  const full = must(publishers[0], "a publisher");
  const healthy = must(
    fleet.hosts("iad").find((host) => host !== full),
    "another worker",
  );
  full.fillDisk();
  await untilRefusing(full, healthy);
  await fleet.machines.spread("web", 1, [healthy]);
  const foundAfterMs = await timeToFind(fleet, "iad");
  console.log(`every lookup found the app after ${(foundAfterMs / 1000).toFixed(2)} s`);
  return { full, foundAfterMs };
}
