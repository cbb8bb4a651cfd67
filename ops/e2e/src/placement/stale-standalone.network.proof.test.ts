/** The three hosts of First steps stop listing dead machines during a fault, and revive none when it ends. */
import { Resolver } from "node:dns/promises";
import { PatinaClient } from "@patina/api/client";
import { API } from "@patina/contract";
import {
  buildRelease,
  cutPower,
  expectWithin,
  Fleet,
  type Host,
  LAST_RELEASE,
  needsRealNetwork,
  needsRelease,
  THREE_HOSTS,
  until,
  XdsClient,
} from "@patina/testkit";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { findingsOf, untilRecovered, untilRefusing } from "../testing/disks.ts";
import { idsAt, listedAt } from "../testing/lookups.ts";
import { WITHIN_MS } from "../testing/replicas.ts";

const FOLLOWS_WITHIN_MS = 15_000;
/** Long enough for the DNS to fall silent. */
const FROZEN_MS = 9000;
const GOSSIP_PORT = 7946;

let fleet: Fleet;
/** It runs no machine, so a frozen list leaves its proxy with nothing. */
let own: Host;
let others: Host[];
let consul: PatinaClient;

/** The machines' ports are from 9001 to 9009. */
const portsIn = (answer: unknown): string =>
  [...new Set(JSON.stringify(answer ?? "").match(/(?<=[Pp]ort":|\d:)900\d\b/g))].sort().join();

async function srv(name: string): Promise<unknown> {
  const resolver = new Resolver({ timeout: 4000, tries: 1 });
  resolver.setServers([own.dns]);
  return resolver.resolveSrv(name).catch(String);
}

async function firstEvent(path: string): Promise<unknown> {
  for await (const event of own.client.events(path)) return event;
  return undefined;
}

const LOOKUPS = Object.entries<(app: string) => Promise<unknown>>({
  endpoints: async (app) => listedAt(own, app),
  placement: async (app) => listedAt(own, app, "placement"),
  everywhere: async (app) => listedAt(own, app, "placement?everywhere=true"),
  watch: async (app) => firstEvent(`/v1/apps/${app}/watch`),
  "watch-everywhere": async (app) => firstEvent(`/v1/apps/${app}/watch?everywhere=true`),
  dns: async (app) => srv(`${app}.patina.internal`),
  "region-dns": async (app) => srv(`${app}.iad.patina.internal`),
  "consul-dns": async (app) => srv(`${app}.service.consul`),
  consul: async (app) => consul.request(`/v1/health/service/${app}?passing`),
});

/** Replaces the apps' machines on the healthy hosts. */
async function deploy(apps: readonly string[], port: number): Promise<void> {
  for (const host of others) for (const app of apps) host.registrar.add(app, { port });
  for (const host of others)
    for (const app of apps)
      await until(`${host.name} lists ${app}`, async () => portsIn(await listedAt(host, app)) === `${port}`, WITHIN_MS);
}

async function expectToFollow(port: number): Promise<void> {
  const xds = await XdsClient.open(own.xds, { apps: ["web"] });
  onTestFinished(xds.close);
  await deploy(["web"], port);
  const said: Record<string, string> = {};
  const follows = async (): Promise<boolean> => {
    for (const [name, lookUp] of LOOKUPS) said[name] = portsIn(await lookUp("web"));
    said["xds"] = portsIn(xds.lists("web").at(-1));
    return Object.values(said).every((it) => it === `${port}`);
  };
  const tookMs = await until(() => `every interface lists ${port}: ${JSON.stringify(said)}`, follows, WITHIN_MS);
  console.log(`every interface has followed after ${(tookMs / 1000).toFixed(1)} s`);
  expectWithin(FOLLOWS_WITHIN_MS, tookMs);
}

async function expectToBorrow(port: number): Promise<void> {
  await expectToFollow(port);
  // Each interface gets its own new app, so that each has to give the first answer about one.
  await deploy(
    LOOKUPS.map(([name]) => `${name}-${port}`),
    port,
  );
  for (const [name, lookUp] of LOOKUPS) expect(portsIn(await lookUp(`${name}-${port}`)), name).toBe(`${port}`);
  expect((await own.client.query(`SELECT id FROM machines WHERE address LIKE '%:${port}'`)).rows).toEqual([]);
}

async function expectDrainToFinish(): Promise<void> {
  const drain = await fleet.patina("workers", "drain", "iad-3", "--wait", "--grace", "1s", "--timeout", "15s");
  const listed = await idsAt(own, "web");
  const resume = await fleet.patina("workers", "resume", "iad-3");
  expect([drain.status, resume.status], drain.stderr + resume.stderr).toEqual([0, 0]);
  expect(listed).toEqual(["iad-2/file/web"]);
}

async function expectCurrentReports(): Promise<void> {
  const { apps } = await fleet.host("iad-2").client.call(API.listRegionApps);
  const { stdout } = await fleet.patina("status");
  expect(stdout).toMatch(new RegExp(`^iad +3 of 3 +${apps.length} `, "m"));
  expect(stdout).not.toContain("does not see the other side");
  const report = await own.client.call(API.explainInRegion, { path: { app: "web" } });
  expect(report.unreachable_workers).toEqual([]);
}

describe("a standalone fleet", needsRealNetwork(), () => {
  beforeAll(async () => {
    const settings = ({ xds }: Host) => ({ xds: { address: xds, anonymous: "read" } });
    fleet = await Fleet.start({ ...THREE_HOSTS, network: "real", settings });
    [own, others] = [fleet.host("iad-1"), fleet.hosts("iad").slice(1)];
    const token = await fleet.token("iad", "read");
    consul = new PatinaClient(own.consul, { sign: async () => `Bearer ${token}` });
  });
  afterAll(async () => fleet.stop());

  test("follows a deploy at a host with a full disk", async () => {
    await expectToFollow(9001);
    own.fillDisk();
    await untilRefusing(own, fleet.host("iad-2"));
    await expectToBorrow(9002);
    await expectDrainToFinish();
    own.freeDisk();
    await untilRecovered(own);
    await until("its lists are complete", async () => (await listedAt(own, "web")).complete, WITHIN_MS);
  });

  test("calls no old list current after its agent was frozen, and keeps that list out of the DNS", async () => {
    await srv("web.patina.internal");
    own.freeze();
    const thawMs = performance.now() + FROZEN_MS;
    await deploy(["web"], 9004);
    await until("the fault is over", () => performance.now() > thawMs, WITHIN_MS);
    const answer = srv("web.patina.internal");
    const first = listedAt(own, "web");
    own.thaw();
    const lists = [await first];
    while (portsIn(lists.at(-1)) !== "9004") lists.push(await listedAt(own, "web"));
    expect(lists.slice(0, -1).filter(({ complete }) => complete)).toEqual([]);
    expect(portsIn(await answer)).toBe("9004");
  });

  test("follows a deploy at a host whose gossip port is closed", async () => {
    onTestFinished(fleet.drop([own], { toPort: GOSSIP_PORT }));
    await expectToBorrow(9003);
    await until("it says so", async () => (await findingsOf(own)).includes("from a peer's HTTP port"), WITHIN_MS);
    await expectCurrentReports();
    await expectDrainToFinish();
  });

  test("does not revive the machine of a host that reboots without its registrar", async () => {
    const [peer, rebooted] = [fleet.host("iad-2"), fleet.host("iad-3")];
    const survivor = ["iad-2/file/web"];
    // One machine has a host name and the other an IP address, so demotion alone would not keep either out.
    for (const host of others) host.registrar.add("web", { port: 9007 });
    await until("both are deployed", async () => portsIn(await listedAt(peer, "web")) === "9007", WITHIN_MS);
    await expect.poll(async () => idsAt(peer, "web"), { timeout: WITHIN_MS }).toHaveLength(2);
    await fleet.untilEqual("iad", WITHIN_MS);
    await until("no worker is avoided", async () => !(await findingsOf(peer)).includes("traffic avoids"), WITHIN_MS);
    await fleet.powerOff(rebooted);
    await expect
      .poll(async () => (await peer.members()).some(({ state }) => state === "dead"), { timeout: WITHIN_MS })
      .toBe(true);
    await expect.poll(async () => idsAt(peer, "web"), { timeout: WITHIN_MS }).toEqual(survivor);
    await cutPower([]); // Changes the boot id.
    const listed = new Set<string>();
    // This outlasts the time for which peers wait for a restarted host's leases.
    const endMs = performance.now() + 20_000;
    const collect = async (): Promise<boolean> => {
      for (const host of [peer, rebooted])
        for (const id of (await idsAt(host, "web").catch(() => [])) ?? []) listed.add(id);
      return performance.now() > endMs;
    };
    rebooted.launch();
    await rebooted.registrar.kill();
    onTestFinished(() => rebooted.registrar.launch());
    await Promise.all([rebooted.ready(), until("the host has been back for a while", collect, WITHIN_MS)]);
    expect([...listed]).toEqual(survivor);
  });

  test("borrows from peers of the last release", needsRelease(LAST_RELEASE), async () => {
    await Promise.all(others.map(async (host) => host.downgrade(buildRelease(LAST_RELEASE))));
    await expectToFollow(9005);
    onTestFinished(fleet.drop([own], { toPort: GOSSIP_PORT }));
    await expectToBorrow(9006);
  });
});
