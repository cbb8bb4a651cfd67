/** An operator declares `db` local. The tests follow one fleet, and depend on each other's changes. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { must } from "@patina/base";
import { needs } from "@patina/base/testing";
import { connect } from "@patina/client";
import { API } from "@patina/contract";
import { type CommandResult, DNS_DOMAIN, Fleet, type Host, PATINA, runCommand, until } from "@patina/testkit";
import { afterAll, beforeAll, expect, test } from "vitest";
import { portOn, sampleDuring, untilAll, wrongIn, wrongNow } from "../testing/failover-lists.ts";
import { findingsAt } from "../testing/failover-site.ts";
import {
  fromRegionAt,
  overApi,
  overClient,
  overConsulApi,
  overName,
  overStream,
  UNKNOWN,
  unqualifiedAt,
  withXds,
} from "../testing/local-lookups.ts";

let fleet: Fleet;
let iad: Host;
let fra: Host;
let router: Host;

async function put({ name, ip, client }: Host, app: string, state = "started"): Promise<void> {
  const body = [{ id: `${app}-${name}`, app, address: `${ip}:${portOn(name, 0)}`, worker: name, state }];
  await client.request("/v1/tables/machines/rows", { method: "PUT", body });
}

async function patternsAt({ client }: Host): Promise<readonly string[]> {
  return (await client.call(API.getLocalApps)).patterns;
}

beforeAll(async () => {
  fleet = await Fleet.start({ hosts: { global: 1, iad: 1, fra: 1 }, machines: 0, settings: withXds });
  [iad, fra, router] = [fleet.host("iad-1"), fleet.host("fra-1"), fleet.host("global-1")];
  for (const host of [iad, fra]) for (const app of ["db", "web"]) await put(host, app);
});

afterAll(async () => fleet.stop());

test("the command takes another region's database out of cached responses and open streams", async () => {
  await put(iad, "db", "stopped");
  const lookups = [...(await unqualifiedAt(iad, "db")), ...(await overClient(connect, fleet, iad, "db"))];
  const failingOver = lookups.filter(({ name }) => !/service\.consul|Consul's/.test(name));
  await untilAll(failingOver, "fra-1");

  const absent = overConsulApi(iad, "nobody?passing");
  await untilAll([absent], "");
  let added: CommandResult | undefined;
  const samples = await sampleDuring([absent], async () => {
    added = await fleet.patina("apps", "local", "add", "DB", "*-cache");
  });
  expect(wrongIn(samples, "")).toEqual([]);
  const { stdout, stderr, status } = must(added, "a result");
  expect(stderr).toMatch(/\*-cache matches no app yet\ndb matches db\n/);
  expect([status, stdout.match(/\*-cache db/g)?.length]).toEqual([0, 3]);
  await untilAll(lookups, "");
  await put(iad, "db");
  await untilAll(lookups, "iad-1");
  await untilAll([overApi(iad, "web/endpoints")], "fra-1 iad-1");
});

test("a caller reaches another region by naming it, and `everywhere` keeps all rows", async () => {
  const inFra = ["endpoints?near=fra", "endpoints?regions=fra", "placement?near=fra"];
  await untilAll(
    [
      ...inFra.map((path) => overApi(iad, `db/${path}`)),
      overName(iad, `db.fra.${DNS_DOMAIN}`),
      overConsulApi(iad, "db?passing&dc=fra"),
      await overStream(iad, "db", "fra"),
      ...(await fromRegionAt(router, "db", "fra")),
    ],
    "fra-1",
  );
  const inBoth = [iad, router].flatMap((host) => [
    overName(host, `db.all.${DNS_DOMAIN}`),
    overApi(host, "db/endpoints?regions=iad,fra"),
  ]);
  await untilAll(inBoth, "fra-1 iad-1");
  const placement = await iad.client.call(API.getPlacement, { path: { app: "db" }, query: { everywhere: true } });
  expect(placement).toMatchObject({ local: true, regions: [{ region: "iad" }, { region: "fra" }], complete: true });
  expect(await router.client.request("/v1/discovery/prometheus?app=db")).toHaveLength(2);
});

test("a router that is not told the caller's region answers `unknown`, and says why", async () => {
  const lookups = [...(await unqualifiedAt(router, "db")), overApi(router, "db/placement?max_age=60")];
  await untilAll([await overStream(router, "db", "iad")], "iad-1"); // By now, the other streams would have a list.
  for (const _round of ["first", "cached"]) expect(await wrongNow(lookups, UNKNOWN)).toEqual([]);
  for (const route of ["endpoints", "placement", "watch"]) {
    const { body } = await router.fetch(`/v1/apps/db/${route}`);
    const reader = body?.getReader();
    expect(Buffer.from((await reader?.read())?.value as Uint8Array).toString()).toContain("the app is local");
    await reader?.cancel();
  }
  await untilAll(findingsAt([router]), /regionless-clients/);
  expect(router.log()).toContain("db is local, and the client's locality names no region");
  expect((await fleet.patina("apps", "resolve", "db")).stderr).toContain("Add --near REGION");
  expect((await fleet.patina("apps", "resolve", "db", "--watch")).stderr).toContain("Add --near REGION");
  expect(await fleet.patina("apps", "resolve", "db", "--near", "iad")).toMatchObject({
    stdout: expect.stringContaining("db (local): found"),
    stderr: expect.stringContaining("only the machines in the caller's region"),
  });
});

test("dig shows the router's reason", needs("dig"), async () => {
  const [ip = "", port = ""] = router.dns.split(":");
  const { stdout } = await runCommand("dig", [`@${ip}`, "-p", port, `db.${DNS_DOMAIN}`]);
  expect(stdout).toMatch(/status: SERVFAIL[^]*EDE: 0 .*the app is local/);
});

test("another region's spelling of a local app hides no region's own from the DNS", async () => {
  await put(iad, "Pg-cache");
  await put(fra, "pg-cache");
  await untilAll([overApi(iad, "pg-cache/endpoints?regions=fra")], "fra-1");
  const names = [`pg-cache.${DNS_DOMAIN}`, "pg-cache.query.consul", `Pg-cache.${DNS_DOMAIN}`];
  for (const host of [iad, fra]) {
    const lookups = names.map((name) => overName(host, name));
    await untilAll(lookups, host.name);
    expect(await wrongNow(lookups, host.name)).toEqual([]);
  }
});

test("the command names the apps that a region would lose, and a dry run changes nothing", async () => {
  await put(fra, "wiki");
  const { stdout, stderr } = await fleet.patina("apps", "local", "add", "w*", "--dry-run", "-o", "json");
  expect(stderr).toContain("clients in iad will get no endpoints for wiki,");
  expect(JSON.parse(stdout)).toMatchObject({ cut_off: [{ region: "iad", apps: ["wiki"] }] });
  expect(await patternsAt(iad)).toEqual(["*-cache", "db"]);
});

test("on a terminal, the command asks before it cuts a region off", needs("script"), async () => {
  const answer = async (typed: string): Promise<unknown> => {
    const command = `exec ${process.execPath} ${PATINA} apps local add wiki`;
    const terminal = spawn("script", ["-qec", command, "/dev/null"], { env: { ...process.env, ...fleet.env } });
    const closed = once(terminal, "close");
    let shown = "";
    terminal.stdout.setEncoding("utf8").on("data", (text: string) => (shown += text));
    await until("the command asks", () => shown.includes("[y/N]"));
    terminal.stdin.write(typed);
    return [(await closed)[0] === 0, (await patternsAt(iad)).includes("wiki")];
  };
  for (const refusal of ["\r", "\u0003"]) expect(await answer(refusal)).toEqual([false, false]);
  expect(await answer("y\r")).toEqual([true, true]);
  await fleet.patina("apps", "local", "remove", "wiki");
});

test("bad patterns change nothing", async () => {
  const tooMany = Array.from({ length: 255 }, (_, n) => `app-${n}`);
  for (const body of [{}, { add: ["a,b"] }, { add: ["a"], remove: ["A"] }, { add: tooMany }])
    await expect(iad.client.call(API.changeLocalApps, { body })).rejects.toMatchObject({ code: "bad-request" });
  expect((await fleet.patina("apps", "local", "add", "a", "b c")).stderr).toContain('"b c" is neither');
  expect((await fleet.patina("apps", "local", "remove", "a-cache")).stderr).toContain("matches *-cache");
  expect(await patternsAt(iad)).toEqual(["*-cache", "db"]);
});

test("a new region copies the routers' record once, and the routers copy no region's", async () => {
  await iad.client.call(API.changeLocalApps, { body: { add: ["only-in-iad"] } });
  await fleet.addRegion("syd");
  const syd = await fleet.add("syd");
  await expect.poll(async () => patternsAt(syd), { timeout: 30_000 }).toEqual(["*-cache", "db"]);
  await untilAll([overApi(syd, "db/endpoints")], "");
  expect(await patternsAt(router)).toEqual(["*-cache", "db"]);
  expect((await fleet.patina("apps", "local", "list")).stderr).toContain("The clusters differ");
});

test("a worker that has looked nothing up knows the regions after a restart without routers", async () => {
  const idle = await fleet.add("iad");
  await until("it has saved the regions", () => existsSync(join(idle.nodeDir, "followed.db")));
  await router.stop();
  await idle.restart();
  await untilAll([overApi(idle, "db/endpoints?near=mars")], "iad-1");
  expect(await wrongNow([overApi(idle, "db/endpoints?near=fra")], UNKNOWN)).toEqual([]);
  await router.start();
});

test("an unreachable region's list is unknown, although the index lists the app only elsewhere", async () => {
  const inSyd = await fromRegionAt(router, "db", "syd");
  await untilAll(inSyd, "");
  await fleet.host("syd-1").stop();
  await untilAll([overApi(router, "db/endpoints?near=syd"), overApi(iad, "db/endpoints?near=syd")], UNKNOWN);
  await untilAll(await fromRegionAt(router, "db", "iad"), "iad-1");
  for (const { client } of [router, iad])
    expect(await client.call(API.getEndpoints, { path: { app: "db" }, query: { near: "iad" } })).toMatchObject({
      complete: true,
    });
});

test("the command changes the clusters that respond, and removing the pattern restores failover", async () => {
  const { status, stderr } = await fleet.patina("apps", "local", "remove", "db");
  expect([status, stderr]).toEqual([4, expect.stringContaining("missing syd")]);
  await untilAll([overApi(iad, "db/endpoints"), overApi(router, "db/placement")], "fra-1 iad-1");
});
