/**
 * Lookups through every interface that name the workers of all listed machines, including backups in other regions.
 * A lookup that gets no list answers `unknown`.
 */
import { Resolver } from "node:dns/promises";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import type { connect as connectClient } from "@patina/client";
import { DNS_DOMAIN, type Fleet, type Host, XdsClient } from "@patina/testkit";
import { onTestFinished } from "vitest";
import { listOfPorts, type Lookup, lookup } from "./failover-lists.ts";

export const UNKNOWN = "unknown";

export const withXds = ({ xds }: Host) => ({ xds: { address: xds, anonymous: "read" } });

function portLookup(name: string, ask: () => Promise<readonly (number | undefined)[] | undefined>): Lookup {
  return lookup(name, async () => {
    const ports = await ask();
    return { text: ports === undefined ? UNKNOWN : listOfPorts(ports.map(Number)) };
  });
}

function portsOf(list: { readonly endpoints?: readonly { readonly port?: number }[] }) {
  return list.endpoints?.map(({ port }) => port);
}

/** `path` follows `/v1/apps/`. */
export function overApi(host: Host, path: string): Lookup {
  return portLookup(`${path} at ${host.name}`, async () =>
    portsOf(await host.client.request(`/v1/apps/${path}`, { accept: [404, 503] })),
  );
}

export function overName(host: Host, name: string): Lookup {
  const resolver = new Resolver({ timeout: 4000, tries: 1 });
  resolver.setServers([host.dns]);
  return portLookup(`${name} at ${host.name}`, async () => {
    try {
      return (await resolver.resolveSrv(name)).map(({ port }) => port);
    } catch (thrown) {
      const { code } = thrown as NodeJS.ErrnoException;
      if (code === "ENOTFOUND" || code === "ENODATA") return [];
      if (code === "ESERVFAIL") return undefined;
      throw thrown;
    }
  });
}

/** `request` is a service with its query, which must include `passing`. */
export function overConsulApi(host: Host, request: string): Lookup {
  return portLookup(`Consul's ${request} at ${host.name}`, async () => {
    const response = await host.fetch(`/v1/consul?request=${encodeURIComponent(`/v1/health/service/${request}`)}`);
    const { status, body } = (await response.json()) as { status: number; body: string };
    if (status === 500) return undefined;
    return (JSON.parse(body) as { Service: { Port: number } }[]).map(({ Service }) => Service.Port);
  });
}

/** Answers with the healthy machines in the stream's last list. The stream ends with the test. */
export async function overStream(host: Host, name: string, region?: string): Promise<Lookup> {
  const xds = await XdsClient.open(host.xds, { apps: [name], ...(region !== undefined && { region }) });
  onTestFinished(xds.close);
  return portLookup(`xDS for ${name} from ${region ?? "anywhere"} at ${host.name}`, async () => {
    const localities = xds.lists(name).at(-1);
    return localities?.flatMap((line) => line.match(/(?<=:)\d+(?= |$)/g) ?? []).map(Number);
  });
}

/** The lookups of `app` at a worker that name no region, apart from the TypeScript client's. */
export async function unqualifiedAt(host: Host, app: string): Promise<Lookup[]> {
  const paths = ["endpoints", "endpoints?nearest=3", "endpoints?near=50,8", "placement", "placement?everywhere=true"];
  return [
    ...paths.map((path) => overApi(host, `${app}/${path}`)),
    ...[DNS_DOMAIN, "query.consul", "service.consul"].map((domain) => overName(host, `${app}.${domain}`)),
    overConsulApi(host, `${app}?passing`),
    await overStream(host, app),
    await overStream(host, app, "us-east-1"),
  ];
}

export async function byTagAt(host: Host, app: string, tag: string): Promise<Lookup[]> {
  return [
    overApi(host, `${app}/endpoints?tag=${tag}`),
    ...["query.consul", "service.consul"].map((domain) => overName(host, `${tag}.${app}.${domain}`)),
    overConsulApi(host, `${app}?passing&tag=${tag}`),
    await overStream(host, `${tag}.${app}.query.consul`),
  ];
}

/** The lookups at a router that say in which region the caller is. */
export async function fromRegionAt(router: Host, app: string, region: string): Promise<Lookup[]> {
  return [
    ...["endpoints", "placement"].map((route) => overApi(router, `${app}/${route}?near=${region}`)),
    overConsulApi(router, `${app}?passing&dc=${region}`),
    await overStream(router, app, region),
  ];
}

/** The three ways in which the TypeScript client looks an app up. `connect` may be that of an earlier release. */
export async function overClient(
  connect: typeof connectClient,
  fleet: Fleet,
  host: Host,
  app: string,
): Promise<Lookup[]> {
  const ended = new AbortController();
  onTestFinished(() => ended.abort());
  const ca = readFileSync(join(fleet.authority(host.cluster), "ca.crt"));
  const patina = connect(host.api, { token: await fleet.token(host.cluster, "read"), ca, onRetry: () => undefined });
  let watched: ReturnType<typeof portsOf>;
  const watch = async (): Promise<void> => {
    for await (const placement of patina.watch(app, { signal: ended.signal })) watched = portsOf(placement);
  };
  watch().catch(() => (watched = undefined));
  const unlessUnknown = (thrown: unknown): undefined => {
    if ((thrown as { code?: string }).code !== "app-unknown") throw thrown;
  };
  return [
    portLookup(`the client's watch of ${app}`, async () => watched),
    portLookup(`the client's resolve of ${app}`, async () => patina.resolve(app).then(portsOf, unlessUnknown)),
    portLookup(`the client's endpoints of ${app}`, async () => patina.endpoints(app).then(portsOf, unlessUnknown)),
  ];
}
