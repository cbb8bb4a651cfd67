/** What operators and Consul's clients see of registered machines: which of them fail, and their weights. */
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { API } from "@patina/contract";
import { freePorts } from "@patina/security/testing";
import { type Fleet, type Host, outputOf, PATINA, startProgram, withoutTls } from "@patina/testkit";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { registerCompose } from "../testing/compose-engine.ts";
import { startQuietFleet } from "../testing/fleets.ts";
import { runSuggested, undoAsSuggested } from "../testing/suggested.ts";
import { SOON } from "../testing/workers.ts";

/** More than a registrar's report names. */
const MACHINES = 150;

let fleet: Fleet;
let worker: Host;

beforeAll(async () => {
  fleet = await startQuietFleet({ global: 1, iad: 1 }, { "consul.anonymous": "read" });
  worker = fleet.host("iad-1");
});

afterAll(async () => fleet.stop());

/** Has these services in a file, and takes Consul's requests. */
async function register(name: string, services: readonly object[]) {
  const [dir, address] = [join(fleet.dir, name), `127.0.0.1:${await freePorts(1)}`];
  mkdirSync(join(dir, "files"), { recursive: true });
  writeFileSync(join(dir, "files", "all.json"), JSON.stringify(services));
  const flags = ["--agent", `unix:${worker.socket}`, "--state", dir, "--services", join(dir, "files")];
  const { stop, output } = startProgram(process.execPath, [PATINA, "register", ...flags, "--consul", address]);
  onTestFinished(async () => stop());
  await expect.poll(output, SOON).toContain("registering for iad-1");
  const url = `http://${address}/v1/agent`;
  const put = async (path: string, body = {}): Promise<void> =>
    expect((await fetch(`${url}/${path}`, { method: "PUT", body: JSON.stringify(body) })).status).toBe(200);
  return { url, put, stop };
}

async function expectCounts(passing: number, failing: number, silent: number): Promise<void> {
  const count = async (health: string): Promise<number> => worker.metric("patina_machines", `"${health}"`);
  await expect
    .poll(async () => Promise.all(["passing", "failing", "silent"].map(count)), SOON)
    .toEqual([passing, failing, silent]);
}

test("the list of apps has the hurt ones first, and its pages have each app once", async () => {
  const rows = [
    "a 10.0.0.1:80 started",
    "b http://b started",
    "c 10.0.0.1:80 stopped",
    "d http://d started",
    "e http://e started",
    "f 10.0.0.1:80 started",
  ];
  const insert = "INSERT INTO machines (id, app, address, state) VALUES (?1, ?1, ?2, ?3)";
  await worker.client.transact(rows.map((row) => [insert, row.split(" ")]));
  const pagesOf = async (query: object, after = ""): Promise<string> => {
    const { apps, next } = await fleet
      .client("global-1")
      .call(API.listAppHealth, { query: { ...query, limit: 2, after } });
    return apps.map(({ app }) => app).join("") + (next === null ? "" : ` ${await pagesOf(query, next)}`);
  };
  await expect.poll(async () => pagesOf({}), SOON).toBe("bd ea cf");
  const others = [{ order: "name" }, { health: "down" }, { health: "hurt", order: "name" }, { contains: "E" }];
  expect(await Promise.all(others.map(async (query) => pagesOf(query)))).toEqual(["ab cd ef", "bd e", "bd e", "e"]);
  expect(await fleet.patina("status")).toMatchObject({
    status: 0,
    stdout: expect.stringMatching(/^warning {2}3 apps are down: b, d, e \(in iad, the address is invalid\)/) as unknown,
  });
  expect((await fleet.patina("status", "--fail-on", "warning")).status).toBe(7);
  await expect.poll(async () => fleet.host("global-1").metric("patina_down_apps"), SOON).toBe(3);
});

test("after a wrong DELETE, the commands that `status` suggests bring the app back", async () => {
  await worker.client.call(API.createCheckpoint);
  await fleet.client("global-1").call(API.getEndpoints, { path: { app: "f" } });
  await worker.client.transact(["DELETE FROM machines"]);
  let screen = "";
  await expect
    .poll(async () => (screen = await outputOf(fleet.patina("status"))), SOON)
    .toMatch(/^note +2 apps lost their last endpoint.*: f \(1 machine deleted .*\), a \(/);
  const explained = await runSuggested(fleet, screen, "apps explain");
  expect(explained).toMatch(/^f has no endpoints: 1 machine deleted in iad[^]* deleted +10\.0\.0\.1:80/);
  const emptied = async () => fleet.client("global-1").call(API.listAppHealth, { query: { health: "emptied" } });
  expect(await emptied()).toMatchObject({ apps: [{ app: "f", emptied: { deleted: 1 } }, { app: "a" }] });
  expect(await undoAsSuggested(fleet, explained)).toContain("6 rows written");
  await expect.poll(emptied, SOON).toMatchObject({ apps: [] });
  await worker.client.transact(["DELETE FROM machines"]);
});

test("any number of failing machines is counted, and an app whose checks all fail is reported", async () => {
  const services = Array.from({ length: MACHINES }, (_, n) => {
    return { id: `web-${n}`, name: "web", port: 1000 + n, check: { ttl: "1h" } };
  });
  const { put, stop } = await register("failing", services);
  await expectCounts(0, MACHINES, 0);
  const status = async (): Promise<string> => (await fleet.patina("status")).stdout;
  await expect.poll(status, SOON).toMatch(/^note +1 app is starting .*: web \(0 of /m);
  expect(await status()).not.toContain("is down");
  expect(await outputOf(fleet.patina("apps", "explain", "web"))).toMatch(/^web has no endpoints yet/);

  // A machine that has passed its check is no longer starting.
  await put("check/pass/service:web-2");
  await expectCounts(1, MACHINES - 1, 0);
  await put("check/fail/service:web-2");
  await expectCounts(0, MACHINES, 0);
  await fleet.skip({ seconds: 20 });
  await expect.poll(async () => worker.metric("patina_failing_apps"), SOON).toBe(1);
  await expect
    .poll(async () => (await fleet.patina("status", "-o", "json")).stdout, SOON)
    .toMatch(/iad: no machine of these apps is healthy in this region: web \(failing on iad-1/);
  expect(await status()).toMatch(/1 app is down: web \(in iad, iad-1\/file\/web-\d+ is failing: /);
  await expect
    .poll(async () => fleet.patina("apps", "resolve", "web"), SOON)
    .toMatchObject({
      status: 0,
      stderr: expect.stringContaining(`no machine is healthy in iad: ${MACHINES} failing`),
    });

  await put("check/pass/service:web-0");
  // Of these two, the report names only the first.
  for (const id of ["web-1", "web-99"]) await put(`service/maintenance/${id}?enable=true`);
  await expectCounts(1, MACHINES - 3, 0);
  expect(await worker.metric("patina_failing_apps")).toBe(0);
  expect(await worker.metric("patina_mostly_failing_apps")).toBe(1);
  const counts = `1 of ${MACHINES - 2} healthy in iad`;
  await expect.poll(status, SOON).toMatch(new RegExp(`web \\(${counts}, (starting|failing) on iad-1`));
  expect(await outputOf(fleet.patina("apps", "list"))).toContain(counts);
  const explained = async (): Promise<string> => outputOf(fleet.patina("apps", "explain", "web", "--near", "iad"));
  await expect.poll(explained, SOON).toContain(`1 of ${MACHINES - 2}`);

  await stop();
  await expectCounts(0, 0, MACHINES - 2);
});

test("weights of files and registrations reach Consul's clients, and nobody sees a reserved tag", async () => {
  const { url, put } = await register("weights", [
    { name: "shop", port: 1, tags: ["a"], weight: 2.6, check: { ttl: "1h" } },
  ]);
  const Weights = { Passing: 10, Warning: 1 };
  await put("service/register", { ID: "own", Name: "shop", Port: 2, Tags: ["a"], Weights });
  expect(await (await fetch(`${url}/service/own`)).json()).toMatchObject({ Tags: ["a"], Weights });
  const listed = async (): Promise<string[]> => {
    const answer = await fetch(`${withoutTls(worker.consul)}/v1/catalog/service/shop`);
    const all = (await answer.json()) as { ServiceTags: string[]; ServiceWeights: typeof Weights }[];
    return all.map((it) => `${it.ServiceTags.join()} ${it.ServiceWeights.Passing}`).sort();
  };
  await expect.poll(listed, SOON).toEqual(["a 10", "a 3"]);
  for (const path of ["services", "checks"])
    expect(await (await fetch(`${url}/${path}`)).text()).not.toContain("patina.");
  const targets = async (): Promise<unknown> => worker.client.request("/v1/discovery/prometheus?app=shop&all=true");
  await expect.poll(targets, SOON).toMatchObject([1, 2].map(() => ({ labels: { __meta_patina_tags: ",a," } })));
});

test("Compose projects share an app only through patina.app, as in a blue-green deploy", async () => {
  const compose = await registerCompose(worker);
  const portsOf = async (app: string): Promise<number[]> => {
    const path = `/v1/apps/${app}/endpoints`;
    const list = await worker.client.request<{ endpoints?: { port: number }[] }>(path, { accept: [404, 503] });
    return (list.endpoints ?? []).map(({ port }) => port).sort((a, b) => a - b);
  };
  const expectPorts = async (...ports: number[][]): Promise<void> =>
    expect.poll(async () => Promise.all(["store", "blue-db", "green-db", "db"].map(portsOf)), SOON).toEqual(ports);
  const shared = { "patina.app": "store" };
  compose.up("blue", "web", 8001, shared);
  compose.up("blue", "db", 5001);
  await expectPorts([8001], [5001], [], []);
  compose.up("green", "web", 8003, { ...shared, "com.docker.compose.hook": "pre_start" });
  compose.up("green", "web", 8002, shared);
  compose.up("green", "db", 5002);
  await expectPorts([8001, 8002], [5001], [5002], []);
  expect((await fleet.patina("status")).stdout).not.toContain("share the app");
  for (const port of [8001, 5001]) compose.down(port);
  await expectPorts([8002], [], [5002], []);
});

test("a local pattern that misses a Compose service's app is refused, and fails `status` if the app comes later", async () => {
  const compose = await registerCompose(worker);
  compose.up("shop", "pg", 5003);
  await expect.poll(async () => (await fleet.patina("apps", "resolve", "shop-pg")).stdout, SOON).toContain(":5003");
  const refused = await fleet.patina("apps", "local", "add", "pg");
  expect(refused).toMatchObject({ status: 2, stderr: expect.stringContaining("patina apps local add pg shop-pg`") });
  expect((await fleet.patina("apps", "local", "list")).stdout).not.toContain("pg");
  expect(await runSuggested(fleet, refused.stderr, "apps local add")).toMatch(/iad +pg shop-pg/);

  compose.up("blog", "pg", 5004);
  const missed = "matches the Compose service pg, but not its app blog-pg";
  await expect
    .poll(async () => fleet.patina("status"), SOON)
    .toMatchObject({ status: 7, stdout: expect.stringMatching(`problem .*${missed}`) });
  await runSuggested(fleet, (await fleet.patina("status")).stdout, "apps local add");
  await expect.poll(async () => (await fleet.patina("status")).stdout, SOON).not.toContain("Compose service");
  await fleet.patina("apps", "local", "remove", "pg", "shop-pg", "blog-pg");
});

test("without a router, `apps resolve` and `apps explain` ask a worker, and a drain names the apps that it could not check", async () => {
  await worker.client.transact([
    "INSERT INTO machines (id, app, address, state, worker) VALUES ('g', 'g', '10.0.0.7:80', 'started', 'iad-1')",
  ]);
  await fleet.host("global-1").kill();
  for (const command of ["resolve", "explain"]) {
    expect(await fleet.patina("apps", command, "g")).toMatchObject({
      status: 0,
      stdout: expect.stringContaining("10.0.0.7:80"),
      stderr: expect.stringContaining("the worker iad-1 in iad"),
    });
  }
  expect(
    JSON.parse(await outputOf(fleet.patina("workers", "drain", "iad-1", "--dry-run", "-o", "json"))),
  ).toMatchObject({
    only_here: null,
    unchecked: { apps: expect.arrayContaining(["g"]) },
  });
});
