/** Consul's names, and how shares become records. */
import { defaultEndpointRules } from "@patina/endpoints";
import type { SrvAnswer } from "dns-packet";
import { describe, expect, test } from "vitest";
import { DOMAIN, machines, type Served, Tiers } from "./testing/tiers.ts";
import { recordsBySeats } from "./weights.ts";

const config = { domain: DOMAIN, ttlSeconds: 5, rules: defaultEndpointRules, recordsMax: 16 };
const SILENT = { hosts: { worker: { down: "dead" } } } as const;

const databases = (): Tiers =>
  new Tiers()
    .run("db", "iad", [
      { address: "10.0.0.1:5432", tags: "Primary,v1.2" },
      { address: "10.0.0.2:5432", tags: "replica" },
    ])
    .run("db", "fra", [{ address: "10.0.1.1:5432", tags: "replica,far" }])
    .run("auth.service", "iad", ["10.0.0.9:80"]);

describe.each([
  ["a router", async (tiers: Tiers) => tiers.atRouter()],
  ["a worker", async (tiers: Tiers) => tiers.atWorker()],
])("at %s", (_, serve: (tiers: Tiers) => Promise<Served>) => {
  test.each([
    ["primary.db.service.consul.", "10.0.0.1"],
    ["PRIMARY.DB.Service.IAD.Consul.", "10.0.0.1"],
    ["v1.2.db.service.consul.", "10.0.0.1"],
    ["_db._primary.service.consul.", "10.0.0.1"],
    ["_db._tcp.service.iad.consul.", "10.0.0.1 10.0.0.2"],
    ["db.service.fra.consul.", "10.0.1.1"],
    ["replica.db.service.fra.dc.consul.", "10.0.1.1"],
    ["far.db.query.consul.", "10.0.1.1"],
    ["primary.db.service.fra.consul.", "NXDOMAIN"],
    ["typo.db.query.consul.", "NXDOMAIN"],
    ["nobody.service.consul.", "NXDOMAIN"],
    ["db.service.mars.consul.", "SERVFAIL"],
    ["service.consul.", "NOERROR"],
    ["_tcp.service.consul.", "NOERROR"],
    ["service.fra.consul.", "NOERROR"],
    ["ip-0a010203.consul.", "10.1.2.3"],
    ["host-1.node.consul.", "NXDOMAIN"],
    ["intranet.consul.", "NXDOMAIN"],
    ["host-1.node.iad.consul.", "NXDOMAIN"],
    ["auth.service", "10.0.0.9"],
    ["primary.db", "NXDOMAIN"],
  ])("%s is %s", async (name, expected) => {
    expect(await (await serve(databases())).find(name)).toBe(expected);
  });

  test("a silent former primary is not listed while a machine passes in any region", async () => {
    const tiers = databases().run("db", "iad", [{ address: "10.0.0.1:5432", tags: "primary", worker: "down" }], SILENT);
    const served = await serve(tiers);
    expect(await served.find("primary.db.service.iad.consul.")).toBe("NXDOMAIN");
    tiers.run("db", "fra", []);
    await expect.poll(async () => served.find("primary.db.service.iad.consul.")).toBe("10.0.0.1");
  });
});

test("a worker's `service` names stay in its region, and their targets in Consul's domain", async () => {
  const served = await databases().atWorker();
  expect(await served.find("far.db.service.consul.")).toBe("NXDOMAIN");
  expect(await served.find("primary.db.service.consul.", "SRV")).toBe("ip-0a000001.consul");
});

test("names in a domain below `consul` keep their meaning", async () => {
  const tiers = databases().run("replica.db", "fra", ["10.0.1.7:80"]);
  const served = await tiers.atRouter({ config: { ...config, domain: "service.consul" } });
  expect(await served.find("replica.db.service.consul.")).toBe("10.0.1.7");
  expect(await served.find("primary.db.service.consul.")).toBe("10.0.0.1");
});

test("a worker without routers answers Consul's names in a domain below `consul`", async () => {
  const tiers = databases();
  tiers.isRouterFrozen = true;
  const { view } = await tiers.atWorker({ firstReplyMs: 50 });
  const served = await tiers.atRouter({ view, ownRegion: "iad", config: { ...config, domain: "service.consul" } });
  expect(await served.find("primary.db.service.consul.")).toBe("10.0.0.1");
});

async function services(served: Served, name: string): Promise<SrvAnswer["data"][]> {
  const { answers = [] } = await served.ask(name, "SRV", { bytes: 4096 });
  return (answers as SrvAnswer[]).map(({ data }) => data);
}

/** As HAProxy computes it: in steps of 256, and without priorities. */
function percentAt(port: number, records: readonly SrvAnswer["data"][]): number {
  const sum = (some: typeof records): number => some.reduce((all, it) => all + Math.ceil((it.weight ?? 0) / 256), 0);
  return Math.round((100 * sum(records.filter((it) => it.port === port))) / sum(records));
}

test.each([
  [1, 99, 1],
  [3, 19, 5],
  [95, 1, 5],
])("beside %i machines of weight %i, a canary's SRV record has %i percent", async (count, weight, percent) => {
  const usual = machines(count).map((address) => ({ address, weight }));
  const canary = { address: "10.0.9.9:81", weight: (count * weight * percent) / (100 - percent) };
  const served = await new Tiers().run("web", "iad", [...usual, canary]).atRouter();
  for (const name of ["web", "web.iad", "web.all"]) expect(percentAt(81, await services(served, name))).toBe(percent);
});

test("a canary in one region gives no other region more of `all`", async () => {
  const tiers = new Tiers()
    .run("web", "iad", [...machines(12), { address: "10.0.9.9:80", weight: 0.5 }])
    .run("web", "fra", ["10.0.1.1:81"]);
  expect(percentAt(81, await services(await tiers.atRouter(), "web.all"))).toBe(7);
});

test("a canary never stands in for its whole region", async () => {
  const sick = machines(4).map((address, n) => ({ address, worker: n === 0 ? "up" : "down" }));
  const far = [
    ...machines(3, (n) => `10.0.1.${n}:80`).map((address) => ({ address, weight: 19 })),
    { address: "10.0.1.9:81", weight: 3 },
  ];
  const tiers = new Tiers().run("web", "iad", sick, SILENT).run("web", "fra", far);
  const { view } = await tiers.atWorker();
  const served = await tiers.atRouter({
    view,
    ownRegion: "iad",
    config: { ...config, rules: { ...config.rules, spills: true } },
  });
  await expect.poll(async () => services(served, "web")).toHaveLength(3);
  expect(percentAt(81, await services(served, "web"))).toBe(3);
});

test("equal records have the weight of the heaviest of unequal ones, so a machine that leaves gains no traffic", async () => {
  const served = await new Tiers()
    .run(
      "web",
      "iad",
      machines(3).map((address) => ({ address, weight: 7 })),
    )
    .atRouter();
  expect((await services(served, "web")).map(({ priority, weight }) => `${priority} ${weight}`)).toEqual([
    "0 65280",
    "0 65280",
    "0 65280",
  ]);
});

test("regions that share the traffic have one priority, a record for each seat, and whole address answers in turn", async () => {
  const sick = machines(12).map((address, n) => ({ address, worker: n === 0 ? "up" : "down" }));
  const tiers = new Tiers().run("web", "iad", sick, SILENT).run(
    "web",
    "fra",
    machines(4, (n) => `10.0.1.${n}:81`),
  );
  const { view } = await tiers.atWorker();
  const served = await tiers.atRouter({
    view,
    ownRegion: "iad",
    config: { ...config, rules: { ...config.rules, spills: true } },
  });
  await expect.poll(async () => services(served, "web")).toHaveLength(5);
  const records = await services(served, "web");
  expect([percentAt(81, records), new Set(records.map(({ priority }) => priority))]).toEqual([80, new Set([0])]);
  const answers = new Map<string, number>();
  for (let n = 0; n < 500; n++) {
    const found = await served.find("web");
    answers.set(found, (answers.get(found) ?? 0) + 1);
  }
  expect([...answers.keys()].sort()).toEqual(["10.0.0.1", "10.0.1.1 10.0.1.2 10.0.1.3 10.0.1.4"]);
  // Six standard deviations around 100.
  expect(Math.abs((answers.get("10.0.0.1") ?? 0) - 100)).toBeLessThan(55);
});

test.each([
  [
    [1, 4],
    [1, 4],
  ],
  [
    [1, 49],
    [1, 15],
  ],
  [
    [20, 2, 28],
    [6, 1, 9],
  ],
  [
    [0, 3],
    [0, 3],
  ],
])("the seats %j get the records %j", (seats, records) => {
  expect(recordsBySeats(seats, 16)).toEqual(records);
});

test.each([
  [undefined, 0],
  [7, 7],
])("with the lifetime %s, answers below `consul` may be cached for %i s", async (consulTtlSeconds, ttl) => {
  const served = await databases().atRouter({ config: { ...config, consulTtlSeconds } });
  for (const name of ["primary.db.service.consul.", "ip-0a010203.consul."])
    expect((await served.ask(name)).answers).toMatchObject([{ ttl }]);
  expect((await served.ask("nobody.service.consul.")).authorities).toMatchObject([{ ttl, data: { minimum: ttl } }]);
  expect((await served.ask("auth.service")).answers).toMatchObject([{ ttl: 5 }]);
});
