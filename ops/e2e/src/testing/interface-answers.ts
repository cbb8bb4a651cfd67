/** Asks each of an agent's interfaces about one app, and puts their answers into the same words. */
import { Resolver } from "node:dns/promises";
import { messageOf } from "@patina/base";
import { DNS_DOMAIN, type Host, until, XdsClient } from "@patina/testkit";

/** A machine's port tells whether it ran before the fault, started during it, or runs in the other region. */
export const PORTS = { old: 9001, new: 9002, far: 9003 } as const;

export interface Answer {
  /**
   * The keys of `PORTS` that get traffic, or one of these words:
   * - `empty`: the app exists, but has no endpoint.
   * - `absent`: the app does not exist.
   * - `none`: one of the two, from a protocol that cannot tell them apart.
   * - `unknown`: the client keeps its last list.
   */
  readonly text: string;
  /** Undefined if the interface states no age. */
  readonly ageMs?: number | undefined;
}

interface EndpointList {
  readonly result?: string;
  readonly complete?: boolean;
  readonly endpoints?: readonly { readonly port: number }[];
  readonly regions?: readonly { readonly region: string; readonly ageMs: number }[];
  readonly ageMs?: number;
}

const DNS_TIMEOUT_MS = 4000;
/** xDS says `unknown` by sending nothing. */
const XDS_SILENCE_MS = 3000;

function textOf(ports: readonly (number | string)[], ifEmpty: string): string {
  const names = ports.map((port) => Object.entries(PORTS).find(([, it]) => it === Number(port))?.[0] ?? `${port}`);
  return names.sort().join("+") || ifEmpty;
}

function portsIn(text: string): string[] {
  return text.match(/(?<=:)900\d\b/g) ?? [];
}

async function overDns(host: Host, name: string): Promise<Answer> {
  const resolver = new Resolver({ timeout: DNS_TIMEOUT_MS, tries: 1 });
  resolver.setServers([host.dns]);
  const notFound = name.endsWith(".consul") ? "none" : "absent";
  const words: Record<string, string> = { ENOTFOUND: notFound, ENODATA: "empty", ESERVFAIL: "unknown" };
  try {
    const ports = (await resolver.resolveSrv(name)).map(({ port }) => port);
    return { text: textOf(ports, "empty") };
  } catch (thrown) {
    return { text: words[String((thrown as NodeJS.ErrnoException).code)] ?? messageOf(thrown) };
  }
}

function fromList({ result, endpoints, ageMs, regions }: EndpointList): Answer {
  if (result === "absent" || endpoints === undefined) return { text: result === "absent" ? result : "unknown" };
  const ports = endpoints.map(({ port }) => port);
  // A placement has an age for each region, and all changes happen in iad.
  return { text: textOf(ports, "empty"), ageMs: ageMs ?? regions?.find(({ region }) => region === "iad")?.ageMs };
}

async function overHttp({ client }: Host, path: string): Promise<Answer> {
  return fromList(await client.request<EndpointList>(path, { accept: [404, 503] }));
}

async function overFleetWatch({ client }: Host, app: string): Promise<Answer> {
  let answer: Answer | undefined;
  for await (const line of client.events(`/v1/apps/${app}/watch?everywhere=true&ages=true`)) {
    const snapshot = line["snapshot"] as EndpointList | undefined;
    const isAbsent = snapshot?.regions?.length === 0 && snapshot.complete === true;
    if (snapshot !== undefined) answer = isAbsent ? { text: "absent" } : fromList(snapshot);
    if (answer !== undefined && answer.ageMs === undefined) return answer;
    if (answer !== undefined && "openMs" in line) return { ...answer, ageMs: line["ageMs"] as number | undefined };
  }
  return { text: "ended" };
}

/** Reads a line of a worker's default watch, which has rows instead of endpoints. */
export function fromRegionLine(line: Record<string, unknown>): Answer {
  const started = (line["machines"] as { state: string }[]).filter(({ state }) => state === "started");
  const text = textOf(portsIn(JSON.stringify(started)), line["class"] === null ? "absent" : "empty");
  return { text, ageMs: line["age_ms"] as number };
}

async function overRegionWatch({ client }: Host, app: string): Promise<Answer> {
  for await (const line of client.events(`/v1/apps/${app}/watch`)) if ("class" in line) return fromRegionLine(line);
  return { text: "unknown" };
}

async function overXds(host: Host, app: string): Promise<Answer> {
  const xds = await XdsClient.open(host.xds, { apps: [app] });
  const endMs = performance.now() + XDS_SILENCE_MS;
  try {
    await until("xDS has had time to respond", () => xds.received.length > 0 || performance.now() > endMs);
    const list = xds.lists(app).at(-1);
    return { text: xds.ending ?? (list === undefined ? "unknown" : textOf(portsIn(list.join(" ")), "none")) };
  } finally {
    xds.close();
  }
}

/** `query` can make the request a blocking query. */
export async function overConsul(
  host: Host,
  app: string,
  query = "",
  signal?: AbortSignal,
): Promise<Answer & { readonly index?: string }> {
  const url = `http://${host.ip}:${host.ports.consul}/v1/health/service/${app}?passing${query}`;
  const response = await fetch(url, { signal: signal ?? null });
  const body = await response.text();
  if (!response.ok) return { text: response.status === 500 && /not known|is local/.test(body) ? "unknown" : body };
  const ports = (JSON.parse(body) as { Service: { Port: number } }[]).map(({ Service }) => Service.Port);
  const [ageMs, index] = [response.headers.get("x-consul-lastcontact"), response.headers.get("x-consul-index")];
  return { text: textOf(ports, "none"), ageMs: Number(ageMs), index: String(index) };
}

async function overPrometheus(host: Host, app: string): Promise<Answer> {
  const response = await host.fetch(`/v1/discovery/prometheus?app=${app}`);
  if (!response.ok) return { text: response.status === 503 ? "unknown" : await response.text() };
  const targets = ((await response.json()) as { targets: string[] }[]).flatMap((it) => it.targets);
  return { text: textOf(portsIn(targets.join(" ")), "none") };
}

export const INTERFACES = {
  dns: async (host, app) => overDns(host, `${app}.${DNS_DOMAIN}`),
  "query.consul": async (host, app) => overDns(host, `${app}.query.consul`),
  "service.consul": async (host, app) => overDns(host, `${app}.service.consul`),
  "/endpoints": async (host, app) => overHttp(host, `/v1/apps/${app}/endpoints`),
  "/placement": async (host, app) => overHttp(host, `/v1/apps/${app}/placement`),
  "fleet watch": overFleetWatch,
  "region watch": overRegionWatch,
  xds: overXds,
  consul: async (host, app) => overConsul(host, app),
  prometheus: overPrometheus,
} as const satisfies Record<string, (host: Host, app: string) => Promise<Answer>>;

export type Interface = keyof typeof INTERFACES;

/** Turns on the interfaces that are off by default. */
export function allInterfacesOn({ xds }: Host) {
  return { xds: { address: xds, anonymous: "read" }, "consul.anonymous": "read" };
}
