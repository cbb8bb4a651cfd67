/** Where traffic goes when one worker's network is partly broken, at every interface, and what `patina status` says about it. */
import { PatinaClient } from "@patina/api/client";
import { must } from "@patina/base";
import { Fleet, type Host, needsRealNetwork, until, XdsClient } from "@patina/testkit";
import { Resolver } from "node:dns/promises";
import { afterAll, afterEach, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { WITHIN_MS } from "../testing/replicas.ts";

let fleet: Fleet;
let sick: Host;
let reader: Host;
let far: Host;

const sorted = (ports: readonly (number | string)[]): string => ports.map(String).sort().join();

async function put(at: Host, app: string, port: number, more: object = {}): Promise<void> {
  const body = [{ id: `${app}-${port}`, app, address: `${at.ip}:${port}`, worker: at.name, state: "started", ...more }];
  await at.client.request("/v1/tables/machines/rows", { method: "PUT", body });
}

async function srvAt(host: Host, name: string): Promise<string> {
  const resolver = new Resolver({ timeout: 4000, tries: 1 });
  resolver.setServers([host.dns]);
  return resolver.resolveSrv(name).then((all) => sorted(all.map((it) => it.port)), String);
}

async function listAt(host: Host, path: string): Promise<string> {
  const { endpoints = [] } = await host.client.request<{ endpoints?: { port: number }[] }>(`/v1/apps/${path}`);
  return sorted(endpoints.map(({ port }) => port));
}

async function untilSays(ask: () => Promise<string>, wanted: string | RegExp): Promise<void> {
  let said = "";
  const isRight = async (): Promise<boolean> => {
    said = await ask();
    return typeof wanted === "string" ? said === wanted : wanted.test(said);
  };
  await until(() => `the answer is ${String(wanted)}, and was ${said}`, isRight, WITHIN_MS);
}

const status = async (): Promise<string> => (await fleet.patina("status")).stdout.replaceAll(/\s+/g, " ");

describe("one of three workers", needsRealNetwork(), () => {
  beforeAll(async () => {
    const settings = ({ xds }: Host) => ({ xds: { address: xds, anonymous: "read" } });
    fleet = await Fleet.start({ network: "real", hosts: { global: 1, iad: 3, fra: 1 }, machines: 0, settings });
    [sick, reader, far] = [fleet.host("iad-1"), fleet.host("iad-2"), fleet.host("fra-1")];
    for (const [n, host] of [...fleet.hosts("iad"), far].entries())
      await put(host, "web", n + 1, { tags: n === 0 ? "primary" : "" });
    await put(sick, "alone", 5);
    await put(far, "alone", 6);
    for (const host of [sick, reader]) await untilSays(async () => listAt(host, "web/endpoints"), "1,2,3,4");
  });
  afterEach(async () => {
    await fleet.heal();
    await untilSays(async () => srvAt(reader, "web.patina.internal"), "1,2,3");
    await until("status passes", async () => (await fleet.patina("status")).status === 0, WITHIN_MS);
  });
  afterAll(async () => fleet.stop());

  test("cannot send its changes, so every interface prefers the other machines of its region", async () => {
    const xds = await XdsClient.open(reader.xds, { apps: ["web"] });
    onTestFinished(xds.close);
    const token = await fleet.token("iad", "read");
    const consul = new PatinaClient(reader.consul, { sign: async () => `Bearer ${token}` });
    const inConsul = async (query: string): Promise<string> => {
      const entries = await consul.request<{ Service: { Port: number } }[]>(`/v1/health/service/web?passing${query}`);
      return sorted(entries.map(({ Service }) => Service.Port));
    };
    fleet.drop([sick], { aboveBytes: 1400 });
    await put(sick, "large", 7, {
      meta: JSON.stringify({ text: crypto.getRandomValues(Buffer.alloc(3000)).toString("hex") }),
    });
    await untilSays(async () => listAt(reader, "web/endpoints"), "2,3,4");
    await untilSays(async () => listAt(far, "web/endpoints?regions=iad"), "2,3");
    await untilSays(async () => listAt(must(fleet.hosts("global")[0], "a router"), "web/endpoints"), "2,3,4");
    await untilSays(
      async () =>
        sorted(
          xds
            .lists("web")
            .at(-1)
            ?.join(" ")
            .match(/(?<=:)\d+/g) ?? [],
        ),
      "2,3,4",
    );
    await untilSays(async () => inConsul(""), "2,3");
    expect([await listAt(reader, "web/placement"), await srvAt(reader, "web.patina.internal")]).toEqual(["2,3", "2,3"]);

    const tagged = [
      await listAt(reader, "web/endpoints?tag=primary"),
      await srvAt(reader, "primary.web.service.consul"),
      await inConsul("&tag=primary"),
      await inConsul(`&filter=${encodeURIComponent('"primary" in Service.Tags')}`),
    ];
    expect([tagged, await srvAt(reader, "alone.patina.internal")]).toEqual([["1", "1", "1", "1"], "5"]);
    await untilSays(status, /traffic avoids iad-1 \(its changes are not arriving\)/);
    expect(await reader.client.request(`/v1/workers/${sick.name}`)).toMatchObject({ hosts: [{ state: "up" }] });
    expect(await reader.client.request(`/v1/workers/${sick.name}`)).toMatchObject({ avoided: "late", out: null });
    expect(JSON.stringify(await reader.client.request("/v1/explain/web"))).toContain("cannot be confirmed");
  });

  test("has a closed gossip port, and its callers stay in its region", async () => {
    fleet.drop([sick], { toPort: 7946 });
    await untilSays(status, /takes that region's endpoint lists from a router/);
    // Its region would count as lost ten seconds after the cut, and a probe of its peers would have failed by then too.
    const endMs = performance.now() + 10_000;
    const staysNear = async (): Promise<boolean> => {
      expect(await srvAt(sick, "web.patina.internal")).toBe("1,2,3");
      return performance.now() > endMs;
    };
    await until("ten more seconds have passed", staysNear, WITHIN_MS);
  });

  test("reaches only the routers and other regions, and its callers go there if it lacks the app", async () => {
    for (const [n, host] of [reader, far].entries()) await put(host, "elsewhere", n + 8);
    await untilSays(async () => listAt(sick, "elsewhere/endpoints"), "8,9");
    fleet.drop([sick], { to: fleet.hosts("iad").slice(1) });
    await untilSays(status, /reaches a router but no other host of iad, so it sends its clients to its own machines/);
    await untilSays(async () => srvAt(sick, "elsewhere.patina.internal"), "9");
    expect([await srvAt(sick, "web.patina.internal"), await listAt(sick, "web/placement?everywhere=true")]).toEqual([
      "1",
      "1,4",
    ]);
  });
});
