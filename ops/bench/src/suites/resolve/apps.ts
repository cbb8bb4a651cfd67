/** The apps of the suite, and how a client finds them. */
import { Agent, get } from "node:http";
import { text } from "node:stream/consumers";
import { must } from "@patina/base";
import { type Fleet, type Host, until } from "@patina/testkit";

export const [NEAR, FAR] = ["iad", "fra"];
export const [FEW, MANY] = [3, 40];
const CONNECTIONS = 64;
const LISTED_WITHIN_MS = 120_000;

/** Starts apps with so many machines each, on the workers of a region in turn. Returns their names. */
export async function startApps(fleet: Fleet, region: string, count: number, machines: number): Promise<string[]> {
  const workers = fleet.hosts(region);
  const apps = Array.from({ length: count }, (_, n) => `${region}-${machines}-${n}`);
  const onWorkers = (app: string): { app: string; worker: Host }[] =>
    Array.from({ length: machines }, (_, n) => ({ app, worker: must(workers[n % workers.length], "a worker") }));
  await fleet.machines.start(apps.flatMap(onWorkers));
  return apps;
}

/** A program's way to an agent's API. */
export interface Access {
  /** Without TLS. */
  readonly url: string;
  readonly secureUrl: string;
  readonly token: string;
}

/** wrk cannot look up the kit's host names, so these URLs have addresses. */
export async function accessTo(fleet: Fleet, { ip, api, cluster }: Host): Promise<Access> {
  const at = `${ip}:${new URL(api).port}`;
  return { url: `http://${at}`, secureUrl: `https://${at}`, token: await fleet.token(cluster, "read") };
}

export function endpointsPath(app: string): string {
  return `/v1/apps/${app}/endpoints`;
}

/** Asks for each app until the agent lists all its machines. The agent then follows these apps. */
export async function follow({ url, token }: Access, apps: readonly string[], machines: number): Promise<void> {
  const options = { agent: new Agent({ keepAlive: true }), headers: { authorization: `Bearer ${token}` } };
  const isListed = async (app: string): Promise<boolean> => {
    const body = await new Promise<string>((resolve, reject) => {
      get(url + endpointsPath(app), options, (response) => resolve(text(response))).once("error", reject);
    });
    return (JSON.parse(body) as { endpoints?: unknown[] }).endpoints?.length === machines;
  };
  const waiting = apps.values();
  const askInTurn = async (): Promise<void> => {
    for (const app of waiting) await until(`${url} lists ${app}`, async () => isListed(app), LISTED_WITHIN_MS);
  };
  try {
    await Promise.all(Array.from({ length: CONNECTIONS }, askInTurn));
  } finally {
    options.agent.destroy();
  }
}
