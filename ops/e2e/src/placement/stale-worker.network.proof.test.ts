/** A worker whose copy is stale takes its region from a router, at every interface: with a full disk, and behind a cut. */
import { PatinaClient } from "@patina/api/client";
import { must } from "@patina/base";
import {
  expectWithin,
  Fleet,
  type Host,
  needsRealNetwork,
  Observer,
  type Service,
  proxyConfig,
  startTool,
  SteadyRequests,
  until,
  XdsClient,
} from "@patina/testkit";
import { Resolver } from "node:dns/promises";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { untilRecovered, untilRefusing } from "../testing/disks.ts";
import { WITHIN_MS } from "../testing/replicas.ts";

const FOLLOWS_WITHIN_MS = 15_000;
const SERVED_FOR_MS = 15_000;

let fleet: Fleet;
let token: string;
let own: Host;
let others: Host[];

interface Listed {
  readonly complete: boolean;
  readonly endpoints?: readonly { readonly port: number; readonly health: string }[];
}

const sorted = (ports: readonly (number | string)[]): string => ports.map(String).sort().join();
const passing = ({ endpoints = [] }: Listed): string =>
  sorted(endpoints.flatMap((it) => (it.health === "passing" ? it.port : [])));

async function put(at: Host, app: string, port: number, state = "started"): Promise<void> {
  const body = [{ id: `${app}-${port}`, app, address: `${at.ip}:${port}`, worker: at.name, state }];
  await at.client.request("/v1/tables/machines/rows", { method: "PUT", body });
}

async function listAt(host: Host, app: string, route = "endpoints"): Promise<Listed> {
  return host.client.request<Listed>(`/v1/apps/${app}/${route}`, { accept: [404, 503] });
}

/** The ports that each interface of the worker gives, as far as the observer does not ask it. */
async function portsByInterface(app: string, xds: XdsClient): Promise<Record<string, string>> {
  const resolver = new Resolver({ timeout: 4000, tries: 1 });
  resolver.setServers([own.dns]);
  const srv = async (name: string) => resolver.resolveSrv(name).then((all) => sorted(all.map((it) => it.port)), String);
  return {
    endpoints: passing(await listAt(own, app)),
    strict: passing(await listAt(own, app, "endpoints?regions=iad&max_age=2")),
    placement: passing(await listAt(own, app, "placement")),
    live: passing(await listAt(own, app, "placement?require=live")),
    region: await srv(`${app}.iad.patina.internal`),
    consul: await srv(`${app}.service.consul`),
    xds: sorted(
      xds
        .lists(app)
        .at(-1)
        ?.join(" ")
        .match(/(?<=:)\d+/g) ?? [],
    ),
  };
}

async function untilLists(app: string, ports: readonly number[]): Promise<number> {
  let said = "";
  const isRight = async (): Promise<boolean> => (said = passing(await listAt(own, app))) === sorted(ports);
  return until(() => `${own.name} lists ${ports.join()} of ${app}, and has said ${said}`, isRight, WITHIN_MS);
}

async function deploy(port: number): Promise<Service[]> {
  const services = others.map((host, n) => {
    const server = `require("node:http").createServer((_, it) => it.end("m-${port + n}")).listen(${port + n})`;
    return host.startService(`web-${port}`, [process.execPath, "-e", server]);
  });
  for (const [n, host] of others.entries()) {
    const answers = async (): Promise<boolean> => fetch(`http://${host.ip}:${port + n}`).then(Boolean, () => false);
    await until("the machine answers", answers);
    await put(host, "web", port + n);
  }
  return services;
}

describe("one of three workers", needsRealNetwork("haproxy"), () => {
  beforeAll(async () => {
    const settings = ({ xds }: Host) => ({ xds: { address: xds, anonymous: "read" } });
    fleet = await Fleet.start({ network: "real", hosts: { global: 1, iad: 3 }, machines: 0, settings });
    [own, others] = [fleet.host("iad-1"), fleet.hosts("iad").slice(1)];
    token = await fleet.token("iad", "read");
  });
  afterAll(async () => fleet.stop());

  test("has a full disk during a deploy, and from 15 s later no request through its proxy fails", async () => {
    const old = await deploy(9001);
    const observed = await fleet.machines.spread("observed", 2, others);
    const config = proxyConfig(fleet, "haproxy", [own]);
    const proxy = await startTool(fleet, "haproxy", 0, config.replaceAll("hello", "web"));
    onTestFinished(async () => proxy.stop());
    await until("HAProxy has both machines", async () => (await proxy.hosts()) === "m-9001,m-9002", WITHIN_MS);
    const xds = await XdsClient.open(own.xds, { apps: ["web"] });
    onTestFinished(xds.close);
    const interfaces = ["endpoints", "placement", "everywhere", "watch", "dns", "consul"] as const;
    const observer = await Observer.start(fleet, {
      apps: ["observed"],
      interfaces,
      at: (it) => it === own,
      lagMs: 6000,
    });
    const watch = own.client.events("/v1/apps/web/watch");
    expect(JSON.stringify((await watch.next()).value)).toContain("web-9001");

    own.fillDisk();
    await untilRefusing(own, must(others[0], "a worker"));
    await deploy(9011);
    await fleet.machines.spread("observed", 2, others);
    await fleet.machines.stop(observed);
    for (const host of others)
      await host.client.transact([
        ["DELETE FROM machines WHERE app = 'web' AND worker = ? AND id < 'web-9010'", [host.name]],
      ]);
    for (const service of old) await service.kill();
    const deployedMs = performance.now();
    const failures: string[] = [];
    const requests = new SteadyRequests(proxy.entrance, (text, sentMs) => {
      if (sentMs > deployedMs + FOLLOWS_WITHIN_MS && !/^m-901[12]$/.test(text)) failures.push(text);
    });
    onTestFinished(async () => requests.stop());
    let said = {};
    const follows = async (): Promise<boolean> =>
      Object.values((said = await portsByInterface("web", xds))).every((it) => it === "9011,9012");
    await until(() => `every interface follows: ${JSON.stringify(said)}`, follows, WITHIN_MS);
    await observer.untilRight();
    expectWithin(FOLLOWS_WITHIN_MS, performance.now() - deployedMs);
    console.log(`every interface has followed after ${((performance.now() - deployedMs) / 1000).toFixed(1)} s`);
    for await (const line of watch)
      if (/web-9011/.test(JSON.stringify(line)) && !/web-9001/.test(JSON.stringify(line))) break;
    const endMs = deployedMs + FOLLOWS_WITHIN_MS + SERVED_FOR_MS;
    await until(
      "both machines still get requests",
      () => ["m-9011", "m-9012"].every((it) => (requests.lastSentMs.get(it) ?? 0) > endMs),
      WITHIN_MS,
    );
    expect([failures, (await listAt(own, "web")).complete]).toEqual([[], true]);
    expect(await observer.stop()).toMatchObject({ falseAges: 0, falseAbsences: 0 });
    expect((await own.client.query("SELECT id FROM machines WHERE app = 'web' ORDER BY id")).rows).toEqual([
      ["web-9001"],
      ["web-9002"],
    ]);
  });

  test("starts on that disk, and has the right first answer about an app that it has never stored", async () => {
    // The agent cannot catch up, so it answers without becoming ready.
    await own.stop();
    own.launch();
    await until("it responds", async () => listAt(own, "web").then(Boolean, () => false), WITHIN_MS);
    const follows = async (): Promise<boolean> => {
      const list = await listAt(own, "web");
      expect(list.complete && passing(list) === "9001,9002", "its own copy passes for complete").toBe(false);
      return passing(list) === "9011,9012";
    };
    expectWithin(FOLLOWS_WITHIN_MS, await until("it lists the new machines", follows, WITHIN_MS));
    const peer = must(others[0], "a worker");
    await put(peer, "unasked", 9021);
    expect(passing(await listAt(own, "unasked", "endpoints?regions=iad"))).toBe("9021");
    await put(peer, "unasked-too", 9022);
    const consul = new PatinaClient(own.consul, { sign: async () => `Bearer ${token}` });
    expect(await consul.request("/v1/health/service/unasked-too?passing")).toMatchObject([{ Service: { Port: 9022 } }]);
    own.freeDisk();
    await untilRecovered(own);
    await fleet.untilEqual("iad", WITHIN_MS);
  });

  test("is cut off from its peers: it prefers its machines, keeps its writes, and obeys a claim, a drain and a removal", async () => {
    const peer = must(others[0], "a worker");
    for (const port of [1, 2, 3]) await put(own, "api", port);
    await put(peer, "api", 4);
    await fleet.untilEqual("iad", WITHIN_MS);
    await untilLists("api", [1, 2, 3, 4]);
    onTestFinished(fleet.drop([own], { to: others }));
    await put(own, "api", 3, "stopped");
    await put(own, "api", 5);
    await put(peer, "api", 6);
    await until("the peers hide the worker", async () => passing(await listAt(peer, "api")) === "4,6", WITHIN_MS);
    const untilPrefersOwn = async (ports: readonly number[]): Promise<void> => {
      await untilLists("api", ports);
      const hasPeersWrite = async () => JSON.stringify(await listAt(own, "api", "placement")).includes("api-6");
      await until("the worker has borrowed its peer's new machine", hasPeersWrite, WITHIN_MS);
      await untilLists("api", ports);
    };
    await untilPrefersOwn([1, 2, 5]);
    expect((await listAt(own, "api")).complete).toBe(false);
    await own.restart();
    await untilPrefersOwn([1, 2, 5]);

    const claim = await fleet.patina(
      "handoff",
      "machines",
      "api-2",
      "--claim",
      "--region",
      "iad",
      "--agent",
      peer.name,
    );
    expect(claim).toMatchObject({ status: 0 });
    await put(peer, "api", 2, "stopped");
    await untilPrefersOwn([1, 5]);
    await peer.client.request(`/v1/workers/${own.name}/drain`, { method: "POST" });
    await untilLists("api", [4, 6]);
    await peer.client.request(`/v1/workers/${own.name}/resume`, { method: "POST" });
    await untilPrefersOwn([1, 5]);
    await peer.client.request(`/v1/workers/${own.name}`, { method: "DELETE" });
    await untilLists("api", [4, 6]);
  });
});
