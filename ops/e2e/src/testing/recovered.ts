/** Judges a recovery by its traffic: the guide's HAProxy must reach a service that starts afterwards. */
import { must } from "@patina/base";
import { freePorts } from "@patina/security/testing";
import { type Fleet, type Host, proxyConfig, type RunningTool, startTool, until } from "@patina/testkit";
import { expect, onTestFinished } from "vitest";
import { idsAt } from "./lookups.ts";

const SOON = { timeout: 60_000, interval: 500 };

interface Hello {
  /** The body of its responses, which no other machine sends. */
  readonly body: string;
  /** Resolves once its row is gone. */
  readonly stop: () => Promise<void>;
}

/** Starts a web server, and waits until the host's registrar has found it healthy as a machine of `hello`. */
export async function startHello(host: Host): Promise<Hello> {
  const port = await freePorts(1);
  const body = `${host.name}:${port}`;
  const program = `require("node:http").createServer((_, it) => it.end("${body}")).listen(${port}, "${host.ip}")`;
  const server = host.startService("hello", [process.execPath, "-e", program]);
  const state = async (): Promise<string> =>
    (
      await host.client.query(["SELECT state FROM machines WHERE address = ?", [`${host.address}:${port}`]])
    ).rows.join();
  host.registrar.add("hello", { port, check: { http: "/", interval: "1s" } });
  await until(`hello is registered on ${host.name}`, async () => (await state()) === "started", SOON.timeout);
  const stop = async (): Promise<void> => {
    host.registrar.remove("hello");
    await until(`hello has left ${host.name}`, async () => (await state()) === "", SOON.timeout);
    await server.kill();
  };
  return { body, stop };
}

/** Starts a proxy for `hello`, whose name servers are the region's first workers. It stops with the test. */
export async function startProxy(fleet: Fleet, region: string): Promise<RunningTool> {
  const proxy = await startTool(fleet, "haproxy", 0, proxyConfig(fleet, "haproxy", fleet.hosts(region)));
  onTestFinished(async () => proxy.stop());
  return proxy;
}

/**
 * Sends requests to a new machine on `host`. If there is another region, they come from there, and then also go the
 * other way. `proxy` is one that has been running since before the incident.
 */
export async function expectRequestsServed(fleet: Fleet, host: Host, proxy?: RunningTool): Promise<void> {
  const remote = fleet.workers.find(({ cluster }) => cluster !== host.cluster);
  await expectServed(fleet, host, (remote ?? host).cluster, proxy);
  if (remote !== undefined) await expectServed(fleet, remote, host.cluster);
}

async function expectServed(fleet: Fleet, host: Host, fromRegion: string, running?: RunningTool): Promise<void> {
  const { body, stop } = await startHello(host);
  // The proxy's own health checks would hide a dead machine that is still listed.
  const resolver = must(fleet.hosts(fromRegion).at(-1), "a worker");
  await expect.poll(async () => idsAt(resolver, "hello"), SOON).toEqual([`${host.name}/file/hello`]);
  const proxy = running ?? (await startProxy(fleet, fromRegion));
  await expect.poll(proxy.hosts, SOON).toBe(body);
  await stop();
}
