/** Decides which containers are services, and at which address. It also reads Registrator's `SERVICE_*` labels and variables. */
import { parseService } from "@patina/consul-protocol";
import type { Found } from "./registrar.js";

/** The used part of `GET /containers/ID/json`. */
export interface Container {
  readonly Id: string;
  readonly State: { readonly Status: string; readonly Health?: { readonly Status?: string } | null };
  readonly Config: {
    readonly Labels?: Readonly<Record<string, string>> | null;
    readonly Env?: readonly string[] | null;
    readonly ExposedPorts?: object | null;
  };
  readonly HostConfig?: { readonly NetworkMode?: string };
  readonly NetworkSettings?: {
    readonly Ports?: Readonly<
      Record<string, readonly { readonly HostIp: string; readonly HostPort: string }[] | null>
    > | null;
    readonly Networks?: Readonly<Record<string, { readonly IPAddress?: string }>> | null;
  };
}

type Labels = Readonly<Record<string, string | undefined>>;

/** Undefined for a container that names no app. Throws for invalid labels. `isInternal`: other machines reach the container's own address. */
export function serviceOf(container: Container, isInternal: boolean): Found | undefined {
  const variables = (container.Config.Env ?? []).flatMap((text) => [...text.matchAll(/^(SERVICE_\w+)=(.*)$/g)]);
  const labels: Labels = {
    ...Object.fromEntries(variables.map(([, name = "", value]) => [name, value])),
    ...container.Config.Labels,
  };
  const name = labels["patina.app"] ?? labels["SERVICE_NAME"] ?? labels["com.docker.compose.service"];
  const isIgnored = !["", "false"].includes(labels["patina.ignore"] ?? labels["SERVICE_IGNORE"] ?? "");
  // `compose run` makes containers with the labels of a service, which do not serve.
  if (name === undefined || isIgnored || labels["com.docker.compose.oneoff"] === "True") return undefined;
  const withPrefix = (prefix: string): [string, string | undefined][] =>
    Object.entries(labels).filter(([label]) => label.startsWith(prefix));
  const listed = (labels["patina.tags"] ?? labels["SERVICE_TAGS"] ?? "")
    .split(",")
    .map((tag) => tag.trim())
    .filter((tag) => tag !== "");
  const tags = [
    ...listed,
    ...withPrefix("traefik.")
      .map((pair) => pair.join("="))
      .sort(),
  ];
  const meta = Object.fromEntries(
    withPrefix("patina.meta.").map(([label, value]) => [label.slice("patina.meta.".length), value]),
  );
  const place = placeOf(container, labels, isInternal);
  const service = parseService({
    id: container.Id.slice(0, 12),
    name,
    tags,
    meta,
    ...place,
    check: place && checkIn(labels["patina.check"]),
  });
  return { ...service, state: stateOf(container), isUnreachable: place === undefined };
}

function stateOf({ State: { Status, Health } }: Container): NonNullable<Found["state"]> {
  if (Status !== "running") return Status === "created" ? "created" : "stopped";
  return Health?.Status === "starting" ? "created" : Health?.Status === "unhealthy" ? "stopped" : "started";
}

/** The lowest port, unless a label chooses one. An empty address stands for the worker's. */
function placeOf(
  { Config, HostConfig, NetworkSettings }: Container,
  labels: Labels,
  isInternal: boolean,
): { address: string; port: number } | undefined {
  const wanted = labels["patina.port"];
  if (wanted !== undefined && !/^\d+$/.test(wanted)) throw new Error(`patina.port=${wanted} is not a port`);
  const ports = Object.keys({ ...Config.ExposedPorts, ...NetworkSettings?.Ports }).sort(
    (a, b) => parseInt(a, 10) - parseInt(b, 10),
  );
  const port = parseInt(wanted ?? ports[0] ?? "0", 10);
  if (HostConfig?.NetworkMode === "host") return { address: "", port };
  if (isInternal) {
    const address = Object.values(NetworkSettings?.Networks ?? {}).find(({ IPAddress }) => IPAddress)?.IPAddress;
    return address === undefined ? undefined : { address, port };
  }
  const [published] = ports
    .filter((it) => wanted === undefined || parseInt(it, 10) === port)
    .flatMap((it) => NetworkSettings?.Ports?.[it] ?? []);
  return (
    published && {
      address: ["0.0.0.0", "::"].includes(published.HostIp) ? "" : published.HostIp,
      port: Number(published.HostPort),
    }
  );
}

function checkIn(label: string | undefined): object | undefined {
  if (label === undefined) return undefined;
  const [whole, path] = /^(?:tcp|http:(\/\S*))(?: +(?:every|timeout)=\S+)*$/.exec(label.trim()) ?? [];
  if (whole === undefined)
    throw new Error(`patina.check=${label}: write "tcp" or "http:/healthz every=10s timeout=2s"`);
  return {
    ...(path === undefined ? { tcp: true } : { http: path }),
    interval: / every=(\S+)/.exec(label)?.[1],
    timeout: / timeout=(\S+)/.exec(label)?.[1],
  };
}
