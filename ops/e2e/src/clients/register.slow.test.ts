/** `patina register` against a real agent: containers, files, and services that register themselves. */
import { once } from "node:events";
import { mkdirSync, rmSync, writeFileSync } from "node:fs";
import { createServer, type ServerResponse } from "node:http";
import { join } from "node:path";
import { freePorts } from "@patina/security/testing";
import {
  type Fleet,
  guideBlock,
  needsPodman,
  PATINA,
  runPatina,
  type Started,
  startPodman,
  startProgram,
  withoutTls,
} from "@patina/testkit";
import Consul from "consul";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { NEEDS_EXAMPLES, replay } from "../testing/consul-replay.ts";
import { listenToLeases, type SentLease } from "../testing/leases.ts";
import { startQuietFleet } from "../testing/fleets.ts";
import { newToken } from "../testing/listeners.ts";
import {
  expectHiddenAt,
  expectHiddenAtRegistrar,
  explanationAt,
  plantSecret,
  withXds,
} from "../testing/planted-output.ts";
import { checkpointOf } from "../testing/undoing.ts";

/** Shorter than the registrar's full pass, so that only events can meet it. */
const SOON = { timeout: 25_000 };
const FAILING = '["patina.failing"]';
let fleet: Fleet;
let command: string[];
/** The worker's address, which its machines have by default. */
let ip: string;

beforeAll(async () => {
  fleet = await startQuietFleet({ global: 1, iad: 1, fra: 0 }, (host) => ({
    "consul.anonymous": "read",
    ...withXds(host),
  }));
  ({ ip } = fleet.host("iad-1"));
  command = ["register", "--agent", `unix:${fleet.host("iad-1").socket}`, "--state", fleet.dir];
  await fleet.client("iad-1").transact(["INSERT INTO machines (id, app, worker) VALUES ('by-hand', 'mine', 'iad-1')"]);
});

afterAll(async () => fleet.stop());

async function register(...args: readonly string[]): Promise<Started> {
  const started = startProgram(process.execPath, [PATINA, ...command, ...args]);
  onTestFinished(async () => started.stop());
  await expect.poll(started.output, SOON).toContain("registering for iad-1");
  return started;
}

async function expectRows(app: string, text: string): Promise<void> {
  const sql = "SELECT trim(state || ' ' || address || ' ' || tags) FROM machines WHERE app = ?";
  await expect.poll(async () => (await fleet.client("iad-1").query([sql, [app]])).rows.join(), SOON).toBe(text);
}

test("Podman's containers come and go", needsPodman(), async () => {
  const [podman, port] = [await startPodman(), await freePorts(1)];
  onTestFinished(podman.stop, 60_000);
  await register("--docker", podman.socket);
  await podman.serve("shop", ip, port);
  await expectRows("shop", `started ${ip}:${port}`);
  // As the first process of its container, the server ignores the signal. So it is still stopping when its row changes.
  const stopping = podman.run("stop", "--time=100", ip).catch(() => undefined);
  await expectRows("shop", `stopped ${ip}:${port}`);
  expect((await fetch(`http://${ip}:${port}/`)).status).toBe(200);
  await podman.run("kill", ip);
  await stopping;
  await podman.run("rm", ip);
  await expectRows("shop", "");
});

// Podman has no health checks without systemd, so a small server sends Docker's answers.
test("Docker's health and stop signals count, a bad label stops no other container, and rows outlast Docker", async () => {
  const web = {
    Id: "web",
    State: { Status: "running", Health: { Status: "starting" } },
    Config: { Labels: { "traefik.enable": "true" }, Env: ["SERVICE_NAME=web"], StopSignal: "SIGWINCH" },
    NetworkSettings: { Ports: { "22/tcp": null, "80/tcp": [{ HostIp: "0.0.0.0", HostPort: "32768" }] } },
  };
  const all = [{ ...web, Id: "bad", Config: { Labels: { "patina.app": "web", "patina.check": "ping" } } }, web];
  let events: ServerResponse | undefined;
  const asked: string[] = [];
  const docker = createServer(({ url = "" }, response) => {
    asked.push(url);
    if (url.startsWith("/events")) (events = response).flushHeaders();
    else response.end(JSON.stringify(all.find(({ Id }) => url.includes(Id)) ?? all));
  });
  await once(docker.listen(join(fleet.dir, "docker.sock")), "listening");
  const send = (Action: string, signal = ""): unknown =>
    events?.write(`${JSON.stringify({ Action, Actor: { ID: "web", Attributes: { signal } } })}\n`);
  const { output } = await register("--docker", join(fleet.dir, "docker.sock"));
  const rest = `${ip}:32768 ["traefik.enable=true"]`;
  await expectRows("web", `created ${rest}`);
  await expect.poll(() => events, SOON).toBeDefined();
  send("kill", "3"); // Asks a JVM for its threads.
  for (const [health, row] of [
    ["unhealthy", `stopped ${ip}:32768 ["traefik.enable=true","patina.failing"]`],
    ["healthy", `started ${rest}`],
  ] as const) {
    web.State.Health.Status = health;
    send(`health_status: ${health}`);
    await expectRows("web", row);
  }
  asked.length = 0;
  send("kill", "28");
  await expectRows("web", `stopped ${rest}`);
  expect(asked).not.toContain("/containers/bad/json");
  docker.close().closeAllConnections();
  await expect.poll(output, SOON).toMatch(/container bad is left out[^]*the rows stay/);
  await expectRows("web", `stopped ${rest}`);
});

test("an undo leaves the rows of a running registrar alone", async () => {
  const dir = join(fleet.dir, "replaced");
  const serve = (name: string): void =>
    writeFileSync(join(dir, "it.json"), JSON.stringify({ service: { name, port: 80 } }));
  mkdirSync(dir);
  serve("ended");
  await register("--services", dir);
  await expectRows("ended", `started ${ip}:80`);
  const id = await checkpointOf(fleet);
  serve("running");
  await expectRows("running", `started ${ip}:80`);
  await expectRows("ended", "");
  const undone = await fleet.patina(
    "region",
    "undo",
    "--region",
    "iad",
    "--to",
    id,
    "--where",
    "app IN ('ended', 'running')",
    "--yes",
  );
  expect(undone.stdout).toMatch(/registered +2 +left alone: a running registrar or scheduler[^]*0 rows written/);
  rmSync(join(dir, "it.json"));
  await expectRows("running", "");
});

test("a service in a file follows its check, and outlasts a mistake in the file", async () => {
  const [dir, port] = [join(fleet.dir, "services"), await freePorts(1)];
  let status = 200;
  const service = createServer((_request, response) => response.writeHead(status).end()).listen(port, ip);
  onTestFinished(() => void service.close());
  mkdirSync(dir);
  writeFileSync(join(dir, "billing.toml"), guideBlock(fleet, "use/register", "toml").replace("9000", String(port)));
  writeFileSync(
    join(dir, "db.json"),
    `\uFEFF{"service": {"name": "db", "port": ${port}, "checks": [{"tcp": "${ip}:${port}"}]}}`,
  );
  const first = await register("--services", dir);
  await expectRows("billing", `started ${ip}:${port} ["v2"]`);
  await expectRows("db", `started ${ip}:${port}`);
  await first.stop("SIGTERM");
  writeFileSync(join(dir, "db.json"), "{");
  const { output } = await register("--services", dir);
  await expect.poll(output, SOON).toContain("db.json is ignored");
  expect(output()).not.toMatch(/stopped|removed/);
  status = 500;
  await expectRows("billing", `stopped ${ip}:${port} ["v2","patina.failing"]`);
  await expect.poll(output, SOON).toMatch(/billing: check service:billing fails: status 500$/m);
  rmSync(join(dir, "billing.toml"));
  await expectRows("billing", "");
  await expectRows("db", `started ${ip}:${port}`);
  rmSync(join(dir, "db.json"));
  await expectRows("db", "");
});

test("Consul's client registers, finds itself, and stays registered over kill -9", async () => {
  const port = await freePorts(1);
  const args = ["--consul", `127.0.0.1:${port}`, "--consul-catalog", withoutTls(fleet.host("global-1").consul)];
  const first = await register(...args);
  const consul = new Consul({ host: "127.0.0.1", port });
  await consul.agent.service.register({
    id: "api-1",
    name: "api",
    port: 81,
    check: { name: "alive", ttl: "5m", timeout: "1s" },
  });
  await expectRows("api", `stopped ${ip}:81 ${FAILING}`);
  await consul.agent.check.pass("service:api-1");
  await expect
    .poll(async () => consul.health.service({ service: "api", passing: true }), SOON)
    .toMatchObject([{ Service: { ID: "api-1" } }]);
  await consul.agent.check.register({ name: "disk", ttl: "10m", status: "passing", timeout: "1s" });
  await consul.agent.check.fail({ id: "disk", note: "full" });
  await first.stop();
  await register(...args);
  expect(await consul.agent.check.list()).toMatchObject({
    "service:api-1": { Status: "passing" },
    disk: { Status: "critical", Output: "(output hidden)" },
  });
  await expectRows("api", `stopped ${ip}:81 ${FAILING}`);
  await consul.agent.check.deregister("disk");
  await expectRows("api", `started ${ip}:81`);
  const fromPage = await fetch(`http://127.0.0.1:${port}/v1/agent/service/deregister/api-1`, {
    method: "PUT",
    headers: { origin: "https://example.org" },
  });
  expect(fromPage.status).toBe(403);
  await consul.agent.service.deregister("api-1");
  await expectRows("api", "");
});

test("without a flag it answers reads from its own agent, and maintenance outlasts a restart", async () => {
  const address = `127.0.0.1:${await freePorts(1)}`;
  const first = await register("--consul", address);
  const get = async (path: string): Promise<Response> => fetch(`http://${address}/v1/${path}`);
  const put = async (path: string, body = {}): Promise<number> =>
    (await fetch(`http://${address}/v1/agent/${path}`, { method: "PUT", body: JSON.stringify(body) })).status;
  const none = await get("health/service/cart?passing");
  expect(await none.json()).toEqual([]);
  const waiting = get(`health/service/cart?passing&index=${none.headers.get("x-consul-index")}`);
  const cart = { Name: "cart", Port: 82, Check: { TTL: "5m", Status: "passing" } };
  await put("service/register", cart);
  expect(await (await waiting).json()).toMatchObject([{ Service: { ID: "cart", Port: 82 } }]);
  const key = await get("kv/config/cart?index=1&wait=10ms");
  expect([key.status, key.headers.get("x-consul-index")]).toEqual([404, "1"]);

  expect(await (await get("agent/service/cart")).json()).toMatchObject({ ID: "cart", Port: 82 });
  expect(await (await get("agent/health/service/name/cart")).json()).toMatchObject([
    { AggregatedStatus: "passing", Service: { ID: "cart" }, Checks: [{ CheckID: "service:cart" }] },
  ]);
  for (const list of ["services", "checks"]) expect((await get(`agent/${list}?filter=Port==1`)).status).toBe(400);

  expect(await put("service/maintenance/cart?enable=true&reason=deploy")).toBe(200);
  const health = await get("agent/health/service/id/cart?format=text");
  expect([health.status, await health.text()]).toEqual([503, "maintenance"]);
  await expectRows("cart", `stopped ${ip}:82`);
  await first.stop();
  await register("--consul", address);
  expect([await put("service/register", cart), await put("check/pass/service:cart")]).toEqual([200, 200]);
  expect(await (await get("agent/checks")).json()).toMatchObject({ "_service_maintenance:cart": { Notes: "deploy" } });
  await expectRows("cart", `stopped ${ip}:82`);
  expect(await put("service/maintenance/cart?enable=false")).toBe(200);
  await expectRows("cart", `started ${ip}:82`);
});

test("a maintenance outlasts a restart without --consul", async () => {
  const [dir, address] = [join(fleet.dir, "kept"), `127.0.0.1:${await freePorts(1)}`];
  mkdirSync(dir);
  writeFileSync(join(dir, "kept.hcl"), 'service { name = "kept", port = 83 }');
  const first = await register("--services", dir, "--consul", address);
  await fetch(`http://${address}/v1/agent/service/maintenance/kept?enable=true&reason=disk`, { method: "PUT" });
  await expectRows("kept", `stopped ${ip}:83`);
  await first.stop();
  const { output } = await register("--services", dir);
  await expect.poll(output, SOON).toContain("kept: maintenance: (ending it needs --consul) disk");
  await expectRows("kept", `stopped ${ip}:83`);
});

test("it vouches only for rows that it has checked, with a steady reason, and not while it cannot read its source", async () => {
  const [dir, port] = [join(fleet.dir, "vouched"), await freePorts(1)];
  const seen = { status: 200, probes: 0 };
  const service = createServer((_request, response) => response.writeHead(seen.status).end(`probe ${++seen.probes}`));
  service.listen(port, ip);
  onTestFinished(() => void service.close());
  const agent = await listenToLeases(fleet.host("iad-1").socket, join(fleet.dir, "between.sock"));
  onTestFinished(agent.stop);
  mkdirSync(dir);
  writeFileSync(
    join(dir, "pay.toml"),
    `name = "pay"\nport = ${port}\nprot = 1\n[check]\nhttp = "/"\ninterval = "100ms"\ntimeout = "20s"`,
  );
  const args = ["--services", dir, "--agent", agent.url];
  const problems = [`${dir}/pay.toml: service pay: "prot" is ignored: there is no such field`];
  const first = await register(...args);
  await expectRows("pay", `started ${ip}:${port}`);
  await expect
    .poll(() => agent.sent.at(-1), SOON)
    .toEqual({ request: "PUT /v1/registrars/file", failing: {}, problems });
  await first.stop("SIGTERM");
  expect(agent.sent.filter(({ request }) => !request.startsWith("PUT"))).toEqual([]);

  // As after a reboot: the row says `started`, and the service fails.
  const again = await listenToLeases(fleet.host("iad-1").socket, join(fleet.dir, "again.sock"));
  onTestFinished(again.stop);
  seen.status = 503;
  const { output } = await register(
    "--services",
    dir,
    "--agent",
    again.url,
    "--consul",
    `127.0.0.1:${await freePorts(1)}`,
  );
  const of = (source: string): SentLease[] => again.sent.filter(({ request }) => request.endsWith(source));
  await expect.poll(() => of("file").length, SOON).toBeGreaterThan(1);
  expect(of("file")[0]?.failing).toEqual({
    "iad-1/file/pay": expect.stringMatching(/503 Service Unavailable Output: probe/),
  });
  expect(of("file")[1]).toEqual(of("file")[0]);
  await expectRows("pay", `stopped ${ip}:${port} ${FAILING}`);

  rmSync(dir, { recursive: true });
  await expect.poll(output, SOON).toContain("their lease is not being renewed");
  // The other source's renewals show that time passes. One of the files' may still be on its way.
  const [files, others] = [of("file").length, of("consul").length];
  await expect.poll(() => of("consul").length, SOON).toBeGreaterThan(others + 2);
  expect(of("file").length).toBeLessThanOrEqual(files + 1);
});

test("it writes in batches, and vouches after the stale rows and before the others", async () => {
  const [dir, client] = [join(fleet.dir, "many"), fleet.client("iad-1")];
  mkdirSync(dir);
  const run = async (count: number, tag: string): Promise<string> => {
    const services = Array.from({ length: count }, (_, at) => ({ id: `m${at}`, name: "many", port: 1, tags: [tag] }));
    writeFileSync(join(dir, "many.json"), JSON.stringify({ services }));
    const agent = await listenToLeases(fleet.host("iad-1").socket, join(fleet.dir, `${tag}.sock`));
    onTestFinished(agent.stop);
    const registrar = await register("--services", dir, "--agent", agent.url);
    await expect.poll(registrar.output, SOON).toContain(`m${count - 1}: many is started`);
    await registrar.stop();
    const sql = "SELECT count(*), min(tags) FROM machines WHERE app = 'many'";
    expect((await client.query(sql)).rows).toEqual([[count, `["${tag}"]`]]);
    const steps: Record<string, string> = { "POST /v1/transactions": "w", "PUT /v1/registrars/file": "L" };
    return agent.requests.map((it) => steps[it] ?? "").join("");
  };
  await client.transact(["DELETE FROM machines WHERE id LIKE 'iad-1/file/%'"]);
  expect(await run(150, "first")).toMatch(/^(L+)w(L*)w(L*)$/);
  expect(await run(120, "second")).toMatch(/^w(L+)w(L*)w(L*)$/);
  await client.transact(["DELETE FROM machines WHERE app = 'many'"]);
});

test("a failing check's output needs `read`, and reaches no lookup or log in any region", async () => {
  const other = await fleet.add("fra");
  const [planted, inOther] = await Promise.all([plantSecret(fleet.host("iad-1"), "till"), plantSecret(other, "safe")]);
  for (const host of fleet.hosts())
    await expectHiddenAt(host, await newToken(fleet, host.cluster, "--right", "discover"), planted);
  for (const registrar of [planted, inOther]) await expectHiddenAtRegistrar(registrar, planted);
  expect(await explanationAt(fleet.host("global-1"), "till")).toContain(planted.secret);
  expect(await fleet.client("iad-1").text("/v1/overview/workers/iad-1")).toContain(planted.secret);
});

test("a worker without a listener for Consul's clients answers the registrar's very first read", async () => {
  await fleet.host("iad-1").restart({ consul: undefined, prometheus: undefined });
  const address = `127.0.0.1:${await freePorts(1)}`;
  await register("--consul", address);
  expect(await (await fetch(`http://${address}/v1/catalog/services`)).json()).toHaveProperty("cart");
  await expect(fleet.client("iad-1").request("/v1/consul?request=x")).rejects.toMatchObject({ code: "bad-request" });
});

test("no reader can make a router without that listener fetch all machines", async () => {
  await fleet.host("global-1").restart({ consul: undefined });
  const asking = fleet.client("global-1").request("/v1/consul?request=/v1/catalog/services");
  await expect(asking).rejects.toMatchObject({ code: "switched-off" });
});

test("registrations are answered like Consul's", NEEDS_EXAMPLES, async () => {
  const address = `127.0.0.1:${await freePorts(1)}`;
  await register("--consul", address);
  expect(await replay(`http://${address}`, true)).toEqual({ replayed: 12, differences: [] });
});

test("a registrar that starts before its agent waits for it, but not with --leave or a mistake", async () => {
  const host = fleet.host("iad-1");
  const statusOf = async (...args: string[]): Promise<unknown> => (await runPatina([...command, ...args])).status;
  const consul = ["--consul", `127.0.0.1:${await freePorts(1)}`];
  expect(await statusOf(...consul, "--agent", host.api)).toBe(4); // It lacks the fleet's authority.
  expect(await statusOf(...consul, "--agent", host.api.replace("https:", "http:"))).toBe(1);

  await host.stop();
  const ofCluster = ["--kubernetes", "east", "--kubernetes-api", "https://127.0.0.1:1", "--agent", host.api];
  const registrars = [consul, ofCluster].map((args) =>
    startProgram(process.execPath, [PATINA, ...command, ...args], fleet.env),
  );
  for (const { stop } of registrars) onTestFinished(async () => stop());
  for (const { output } of registrars)
    await expect.poll(output, SOON).toMatch(/waiting for the agent: .* does not answer/);
  expect(await statusOf("--leave")).toBe(4);
  await host.start();
  for (const { output } of registrars)
    await expect.poll(output, SOON).toMatch(/registering (for iad-1|the pods of east)/);
});

test("--leave removes the registered rows and no others", async () => {
  expect((await runPatina([...command, "--consul", "0.0.0.0:8500"])).status).toBe(2);
  const agent = await listenToLeases(fleet.host("iad-1").socket, join(fleet.dir, "leaving.sock"));
  onTestFinished(agent.stop);
  expect((await runPatina([...command, "--leave", "--agent", agent.url])).status).toBe(0);
  expect(agent.sent).toEqual(["docker", "file", "consul"].map((it) => ({ request: `DELETE /v1/registrars/${it}` })));
  expect((await fleet.client("iad-1").query("SELECT id FROM machines")).rows).toEqual([["by-hand"]]);
});
