/** Lookups that name the workers to which a client would send its traffic, and a way to repeat them during a fault. */
import { Resolver } from "node:dns/promises";
import { setTimeout as delay } from "node:timers/promises";
import { PatinaClient } from "@patina/api/client";
import { messageOf } from "@patina/base";
import { DNS_DOMAIN, type Host, seconds, until, XdsClient } from "@patina/testkit";
import { onTestFinished } from "vitest";
import { WITHIN_MS } from "./replicas.ts";

/** A machine's port tells its worker: 9000 to 9009 are on the first one, and so on. */
const WORKERS = ["iad-1", "iad-2", "iad-3", "fra-1"];
const FIRST_PORT = 9000;
const PORTS_PER_WORKER = 10;
const SAMPLE_EVERY_MS = 100;

export interface Answer {
  /** For a list: each machine's worker, sorted and separated by spaces. For a failed lookup: the error. */
  readonly text: string;
  readonly complete?: boolean;
  readonly ageMs?: number;
}

export interface Lookup {
  readonly name: string;
  readonly ask: () => Promise<Answer>;
}

export interface Sample extends Answer {
  readonly name: string;
  /** When the lookup began, counted from the start of the sampling. */
  readonly atMs: number;
}

interface Endpoint {
  readonly region: string;
  readonly port: number;
  readonly share?: number;
}

interface EndpointList {
  readonly endpoints?: readonly Endpoint[];
  readonly complete: boolean;
  readonly ageMs: number;
}

export function portOn(worker: string, n: number): number {
  return FIRST_PORT + PORTS_PER_WORKER * WORKERS.indexOf(worker) + n;
}

/** The text of a list with one machine on each of these workers. */
export function listOf(workers: readonly Pick<Host, "name">[]): string {
  const names = workers.map(({ name }) => name);
  return names.sort().join(" ");
}

export function listOfPorts(ports: readonly number[]): string {
  const workerOf = (port: number): string => WORKERS[Math.floor((port - FIRST_PORT) / PORTS_PER_WORKER)] ?? `${port}`;
  return listOf(ports.map((port) => ({ name: workerOf(port) })));
}

/** Without shares, the first region gets all traffic, and the others are backups. */
function listOfEndpoints(endpoints: readonly Endpoint[] = []): string {
  const used = endpoints.filter(({ region, share }) =>
    share === undefined ? region === endpoints[0]?.region : share > 0,
  );
  return listOfPorts(used.map(({ port }) => port));
}

export function lookup(name: string, ask: () => Promise<Answer>): Lookup {
  return { name, ask: async () => ask().catch((thrown: unknown) => ({ text: `error: ${messageOf(thrown)}` })) };
}

function overHttp(host: Host, app: string, tag?: string): Lookup {
  const path = `/v1/apps/${app}/endpoints${tag === undefined ? "" : `?tag=${tag}`}`;
  return lookup(`${path} at ${host.name}`, async () => {
    const { endpoints, complete, ageMs } = await host.client.request<EndpointList>(path);
    return { text: listOfEndpoints(endpoints), complete, ageMs };
  });
}

function overDns(host: Host, app: string, tag?: string): Lookup {
  const name = tag === undefined ? `${app}.${DNS_DOMAIN}` : `${tag}.${app}.service.consul`;
  const resolver = new Resolver({ timeout: 4000, tries: 1 });
  resolver.setServers([host.dns]);
  return lookup(`${name} at ${host.name}`, async () => {
    const records = await resolver.resolveSrv(name).catch((thrown: unknown) => {
      if (["ENOTFOUND", "ENODATA"].includes(String((thrown as NodeJS.ErrnoException).code))) return [];
      throw thrown;
    });
    return { text: listOfPorts(records.map(({ port }) => port)) };
  });
}

/** `/endpoints` and the DNS at each of these hosts. */
export function listsAt(hosts: readonly Host[], app: string, tag?: string): Lookup[] {
  return hosts.flatMap((host) => [overHttp(host, app, tag), overDns(host, app, tag)]);
}

export function overConsul(host: Host, app: string, token: string): Lookup {
  const client = new PatinaClient(host.consul, { sign: async () => `Bearer ${token}` });
  return lookup(`Consul's ${app} at ${host.name}`, async () => {
    const entries = await client.request<{ Service: { Port: number } }[]>(`/v1/health/service/${app}?passing`);
    return { text: listOfPorts(entries.map(({ Service }) => Service.Port)) };
  });
}

/** Answers with the stream's last list. The stream ends with the test. */
export async function overXds(host: Host, app: string): Promise<Lookup> {
  const xds = await XdsClient.open(host.xds, { apps: [app] });
  onTestFinished(xds.close);
  return lookup(`xDS for ${app} at ${host.name}`, async () => {
    const healthyPorts =
      xds
        .lists(app)
        .at(-1)?.[0]
        ?.match(/(?<=:)\d+(?= |$)/g) ?? [];
    return { text: xds.ending ?? listOfPorts(healthyPorts.map(Number)) };
  });
}

/** Answers with the watch's last list. The watch ends with the test. */
export function overWatch(host: Host, app: string): Lookup {
  const ended = new AbortController();
  onTestFinished(() => ended.abort());
  let text = "no line yet";
  const follow = async (): Promise<void> => {
    const options = { signal: ended.signal, timeoutMs: WITHIN_MS };
    for await (const line of host.client.events(`/v1/apps/${app}/watch?everywhere=true`, options)) {
      const { endpoints } = (line["snapshot"] ?? line) as Pick<EndpointList, "endpoints">;
      if (endpoints !== undefined) text = listOfEndpoints(endpoints);
    }
    throw new Error("the watch has ended");
  };
  follow().catch((thrown: unknown) => (text = `error: ${messageOf(thrown)}`));
  return lookup(`a watch of ${app} at ${host.name}`, async () => ({ text }));
}

/** Asks once, and describes each answer that is not the wanted one. */
export async function wrongNow(lookups: readonly Lookup[], wanted: string | RegExp): Promise<string[]> {
  const answers = await Promise.all(lookups.map(async ({ name, ask }) => ({ name, ...(await ask()) })));
  return answers.filter(({ text }) => !matches(text, wanted)).map(({ name, text }) => `${name}: "${text}"`);
}

/** Waits until all lookups give the wanted answer in the same round. */
export async function untilAll(
  lookups: readonly Lookup[],
  wanted: string | RegExp,
  patienceMs = WITHIN_MS,
): Promise<void> {
  let wrong: string[] = [];
  const areRight = async (): Promise<boolean> => (wrong = await wrongNow(lookups, wanted)).length === 0;
  await until(() => `every answer is "${String(wanted)}", but got ${wrong.join(", ")}`, areRight, patienceMs);
}

/** Repeats each lookup for as long as `work` takes. Every lookup gives at least one sample. */
export async function sampleDuring(lookups: readonly Lookup[], work: () => Promise<unknown>): Promise<Sample[]> {
  const startMs = performance.now();
  const samples: Sample[] = [];
  const done = new AbortController();
  const loops = lookups.map(async ({ name, ask }) => {
    while (!done.signal.aborted) {
      const atMs = performance.now() - startMs;
      samples.push({ name, atMs, ...(await ask()) });
      await delay(SAMPLE_EVERY_MS);
    }
  });
  try {
    await work();
  } finally {
    done.abort();
    await Promise.all(loops);
  }
  return samples;
}

export function samplesOf(lookups: readonly Lookup[], samples: readonly Sample[]): Sample[] {
  return samples.filter(({ name }) => lookups.some((it) => it.name === name));
}

/** One line for each lookup and wrong answer, with the period in which it was seen. */
export function wrongIn(samples: readonly Sample[], wanted: string | RegExp): string[] {
  const times = new Map<string, number[]>();
  for (const { name, text, atMs } of samples.filter((it) => !matches(it.text, wanted))) {
    const line = `${name}: "${text}"`;
    times.set(line, [...(times.get(line) ?? []), atMs]);
  }
  return [...times].map(
    ([line, all]) => `${line}, ${all.length} times from ${seconds(Math.min(...all))} to ${seconds(Math.max(...all))}`,
  );
}

function matches(text: string, wanted: string | RegExp): boolean {
  return typeof wanted === "string" ? text === wanted : wanted.test(text);
}
