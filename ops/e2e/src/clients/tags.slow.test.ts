/** A database's failover: the tag `primary` moves, and the DNS, xDS and `apps explain` follow. The DNS agrees with a real Consul's. */
import { needs } from "@patina/base/testing";
import { type Fleet, type Host, outputOf, runCommand, startConsul, XdsClient } from "@patina/testkit";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { startQuietFleet } from "../testing/fleets.ts";

const IPS = ["10.1.0.1", "10.1.0.2", "10.1.0.3"];
const NAMES = [
  "primary.db.service",
  "replica.db.service.iad",
  "db.service",
  "PRIMARY.db.service",
  "typo.db.service",
  "_db._primary.service",
];

let fleet: Fleet;
let worker: Host;

beforeAll(async () => {
  const settings = ({ xds }: Host) => ({ "checkpoint.schedule": "off", xds: { address: xds, anonymous: "read" } });
  fleet = await startQuietFleet({ global: 1, iad: 1 }, {}, { settings });
  worker = fleet.host("iad-1");
});
afterAll(async () => fleet.stop());

const tagOf = (ip: string, primary: string): string => (ip === primary ? "primary" : "replica");

async function promote(primary: string): Promise<void> {
  const body = IPS.map((ip) => {
    return { id: ip, app: "db", worker: "iad-1", state: "started", address: `${ip}:5432`, tags: tagOf(ip, primary) };
  });
  await worker.client.request("/v1/tables/machines/rows", { method: "PUT", body });
}

/** The status, and the sorted addresses. */
async function dig(server: string, name: string): Promise<string> {
  const [host = "", port = ""] = server.split(":");
  const said = await outputOf(
    runCommand("dig", [`@${host}`, "-p", port, "+noall", "+comments", "+answer", `${name}.consul`]),
  );
  const addresses = [...said.matchAll(/\sA\s+(\S+)/g)].map(([, address]) => address ?? "").sort();
  return [/status: (\w+)/.exec(said)?.[1], ...addresses].join(" ");
}

test("dig follows the tag, as it does at Consul", needs("dig", "consul"), async () => {
  const consul = await startConsul(fleet.dir, "iad", "iad-1");
  onTestFinished(async () => consul.stop());
  for (const primary of IPS.slice(0, 2)) {
    await promote(primary);
    for (const ip of IPS) {
      const body = JSON.stringify({ ID: ip, Name: "db", Address: ip, Port: 5432, Tags: [tagOf(ip, primary)] });
      expect((await fetch(`${consul.url}/v1/agent/service/register`, { method: "PUT", body })).status).toBe(200);
    }
    const servers = [consul.dns, worker.dns, fleet.host("global-1").dns];
    for (const server of servers) {
      await expect.poll(async () => dig(server, "primary.db.service")).toBe(`NOERROR ${primary}`);
      await expect
        .poll(async () => dig(server, "replica.db.service"))
        .toBe(`NOERROR ${IPS.filter((ip) => ip !== primary).join(" ")}`);
    }
    for (const name of NAMES) {
      const [wanted, ...own] = await Promise.all(servers.map(async (server) => dig(server, name)));
      expect(own, name).toEqual([wanted, wanted]);
    }
  }
});

test("an xDS client follows the tag, and an app with that very name comes first", async () => {
  const name = "primary.db.query.consul";
  const client = await XdsClient.open(worker.xds, { apps: [name] });
  onTestFinished(client.close);
  for (const primary of IPS) {
    await promote(primary);
    await expect.poll(() => client.lists(name).at(-1)).toEqual([`0 iad ${primary}:5432`]);
  }
  const body = [{ id: "odd", app: name, worker: "iad-1", state: "started", address: "10.1.0.9:1" }];
  await worker.client.request("/v1/tables/machines/rows", { method: "PUT", body });
  await expect.poll(() => client.lists(name).at(-1)).toEqual(["0 iad 10.1.0.9:1"]);
});

test("`/endpoints` and `apps explain` show weights and shares", async () => {
  const body = ["", "blue,patina.weight=3"].map((tags, n) => {
    return { id: `w${n}`, app: "web", worker: "iad-1", state: "started", address: `10.1.1.${n}:80`, tags };
  });
  await worker.client.request("/v1/tables/machines/rows", { method: "PUT", body });
  const endpoints = [
    { id: "w0", share: 0.25 },
    { id: "w1", share: 0.75, weight: 3, tags: ["blue"] },
  ];
  await expect
    .poll(async () => fleet.client("global-1").request("/v1/apps/web/endpoints"))
    .toMatchObject({ endpoints });
  expect(await outputOf(fleet.patina("apps", "explain", "web", "--near", "iad"))).toMatch(
    /iad +2 of 2 +100 % +it is the nearest region[^]*w0 +1 +25 %\n.*w1 +3 +75 %/,
  );
  expect(await outputOf(fleet.patina("apps", "explain", "web", "--tag", "blue"))).toMatch(/w1 +3 +100 %/);
  expect(await outputOf(fleet.patina("apps", "explain", "web", "--tag", "red"))).toContain(
    "none of its healthy machines has this tag",
  );
});
