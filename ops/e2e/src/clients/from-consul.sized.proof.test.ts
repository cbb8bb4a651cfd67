/** A registrar follows a real Consul with ACLs and TLS, and then stands in for it. The page's whole way is in the proof beside this file. */
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { must } from "@patina/base";
import { missingPrograms, needs, sized } from "@patina/base/testing";
import { freePorts } from "@patina/security/testing";
import {
  type CommandResult,
  type Fleet,
  type Host,
  manualBlocks,
  outputOf,
  PATINA,
  runCommand,
  runPatina,
  type Service,
  succeeds,
  until,
  withoutTls,
} from "@patina/testkit";
import { afterAll, beforeAll, expect, test } from "vitest";
import { startQuietFleet } from "../testing/fleets.ts";

const SOON = { timeout: 30_000 };
const MASTER = "a-master-token";
const READ_ALL = 'service_prefix "" { policy = "read" }';
const [WEB, DB] = ['web started 127.0.0.21:80 ["v1","patina.weight=3"] {"a":"b"}', "db/1 started 127.0.0.22:81"];
const RACK = ["--accept", "NodeMeta:rack"];
const FAILING_DB = 'db/1 stopped 127.0.0.22:81 ["patina.failing"]';

let fleet: Fleet;
let worker: Host;
let consul: Service;
let registrar: Service;
let [port, dir, policy] = [0, "", ""];

async function admin(path: string, body: object = {}, method = "PUT"): Promise<Record<string, string>> {
  const init = { method, headers: { "x-consul-token": MASTER }, body: JSON.stringify(body) };
  const answer = await fetch(`http://127.0.0.1:${port}/v1/${path}`, init);
  const text = await answer.text();
  expect(answer.status, text).toBe(200);
  return JSON.parse(text || "{}") as Record<string, string>;
}

/** Returns its id. */
async function giveToken(): Promise<string> {
  const { AccessorID = "", SecretID } = await admin("acl/token", { Policies: [{ ID: policy }] });
  writeFileSync(join(dir, "token"), `${SecretID}\n`);
  return AccessorID;
}

function register(...flags: readonly string[]): Service {
  return registerAt(worker, flags);
}

function registerAt(host: Host, flags: readonly string[], env: object = {}): Service {
  const command = [process.execPath, PATINA, "register", "--agent", `unix:${host.socket}`, "--state", dir] as const;
  return host.startService("registrar", [...command, ...flags], {
    CONSUL_HTTP_ADDR: `https://127.0.0.1:${port + 1}`,
    CONSUL_HTTP_TOKEN_FILE: join(dir, "token"),
    CONSUL_CACERT: join(dir, "consul-agent-ca.pem"),
    CONSUL_TLS_SERVER_NAME: "server.iad.consul",
    CONSUL_CLIENT_CERT: join(dir, "iad-server-consul-0.pem"),
    CONSUL_CLIENT_KEY: join(dir, "iad-server-consul-0-key.pem"),
    ...env,
  });
}

async function expectRows(...rows: readonly string[]): Promise<void> {
  const sql = `SELECT trim(replace(id, 'iad-1/consul/', '') || ' ' || state || ' ' || address || ' ' || tags || ' ' ||
    CASE WHEN meta = '' THEN '' ELSE replace(json_remove(meta, '$.patina_status'), '{}', '') END)
    FROM machines ORDER BY id DESC`;
  await expect.poll(async () => (await worker.client.query(sql)).rows.flat(), SOON).toEqual(rows);
}

/** Runs `cause`, and waits for a new line in the registrar's log. */
async function expectLogged(line: RegExp, cause: () => Promise<unknown>): Promise<void> {
  const { length } = registrar.log();
  await cause();
  await expect.poll(() => registrar.log().slice(length), SOON).toMatch(line);
}

async function reloadWith(services: readonly object[]): Promise<void> {
  writeFileSync(join(dir, "services.json"), JSON.stringify({ services }));
  await admin("agent/reload");
}

async function compare(args: readonly string[], env: object = {}): Promise<CommandResult> {
  const ofConsul = { CONSUL_HTTP_ADDR: `127.0.0.1:${port}`, CONSUL_HTTP_TOKEN: MASTER };
  return runPatina(["consul", "compare", ...args], { ...fleet.env, ...ofConsul, ...env });
}

/** By name, the reasons of all differences except the sidecar of `web`. */
async function differences(args: readonly string[] = [], env: object = {}): Promise<Record<string, string>> {
  const { status, stdout, stderr } = await compare([...args, "--accept", "Kind:*", "--within", "0", "-o", "json"], env);
  expect(stdout, stderr).not.toBe("");
  const { datacenters } = JSON.parse(stdout) as { datacenters: { differences: { name: string; reason: string }[] }[] };
  const all = datacenters.flatMap((it) => it.differences);
  expect(status).toBe(all.length > 0 ? 7 : 0);
  return Object.fromEntries(all.map(({ name, reason }) => [name, reason]));
}

beforeAll(async () => {
  if (missingPrograms(["consul"]).length > 0) return;
  fleet = await startQuietFleet({ global: 1, iad: 2, fra: 1 }, { "consul.anonymous": "read" });
  [worker, port, dir] = [fleet.host("iad-1"), await freePorts(4), join(fleet.dir, "consul")];
  mkdirSync(dir);
  for (const words of ["ca create", "cert create -server -dc iad"])
    await outputOf(runCommand("env", ["-C", dir, "consul", "tls", ...words.split(" ")]));
  const config = {
    ...{ datacenter: "iad", primary_datacenter: "iad", node_name: "iad-1", server: true, bootstrap: true },
    ...{ data_dir: join(dir, "data"), bind_addr: "127.0.0.1", disable_update_check: true, enable_script_checks: true },
    ports: { http: port, https: port + 1, server: port + 2, serf_lan: port + 3, serf_wan: -1, dns: -1 },
    acl: { enabled: true, default_policy: "deny", tokens: { master: MASTER, agent: MASTER } },
    node_meta: { rack: "a", region: "iad" },
    performance: { raft_multiplier: 1 },
    verify_incoming_https: true,
    ca_file: join(dir, "consul-agent-ca.pem"),
    cert_file: join(dir, "iad-server-consul-0.pem"),
    key_file: join(dir, "iad-server-consul-0-key.pem"),
  };
  writeFileSync(join(dir, "config.json"), JSON.stringify(config));
  writeFileSync(join(dir, "services.json"), "{}");
  consul = worker.startService("consul", [
    "consul",
    "agent",
    "-config-file",
    join(dir, "config.json"),
    "-config-file",
    join(dir, "services.json"),
  ]);
  await until("Consul has a leader", async () => succeeds(admin("acl/policy", { Name: "unused" })), SOON.timeout);
  policy = must((await admin("acl/policy", { Name: "patina", Rules: READ_ALL }))["ID"], "a policy");
  await giveToken();
  registrar = register("--from-consul");
});

afterAll(async () => fleet?.stop());

test("services keep their tags, weights, meta, checks and maintenance", needs("consul"), async () => {
  const web = { Address: "127.0.0.21", Port: 80, Tags: ["v1"], Meta: { a: "b" }, Weights: { Passing: 3, Warning: 1 } };
  await admin("agent/service/register", { Name: "web", ...web, Connect: { SidecarService: {} } });
  await admin("agent/service/register", { ID: "db/1", Name: "db", Address: "127.0.0.22", Port: 81 });
  await expectRows(WEB, DB);
  const script = { Name: "disk", ServiceID: "db/1", Args: ["sh", "-c", "echo full; exit 2"], Interval: "1s" };
  await expectLogged(/db\/1: check disk fails$/m, async () => admin("agent/check/register", script));
  await expectRows(WEB, FAILING_DB);
  await admin("agent/check/deregister/disk");
  await admin("agent/service/maintenance/web?enable=true");
  await expectRows(WEB.replace("started", "stopped"), DB);
  await admin("agent/service/maintenance/web?enable=false");
  // The token may not read the node.
  await expectLogged(/db\/1: maintenance: kernel/, async () => admin("agent/maintenance?enable=true&reason=kernel"));
  await admin("agent/maintenance?enable=false");
  await expectRows(WEB, DB);
});

test("a service whose id no path can name loses its row, and its namesake keeps its own", needs("consul"), async () => {
  const place = { address: "127.0.0.23", port: 1, token: MASTER };
  await reloadWith([
    { id: "http://a", name: "web", ...place },
    { id: "..", name: "dots", ...place },
    { id: "!\nb", name: "lines", ...place },
  ]);
  await expectRows(WEB, "http://a started 127.0.0.23:1", DB, ".. started 127.0.0.23:1");
  // A newline must not begin a line in the log.
  await expect.poll(() => registrar.log(), SOON).toContain("service !\\nb is left out");
  await reloadWith([]);
  await expectRows(WEB, DB);
});

test("a reload of many services starts no failing one, and removes none", needs("consul"), async () => {
  const ids = Array.from({ length: sized(50, 400) }, (_, at) => `many-${at}`);
  for (const ID of ids) await admin("agent/service/register", { ID, Name: "many", Check: { TTL: "1h" } });
  const sql = "SELECT count(*) FROM machines WHERE app = 'many' AND state = 'stopped'";
  await expect.poll(async () => (await worker.client.query(sql)).rows, SOON).toEqual([[ids.length]]);
  const { length } = registrar.log();
  for (let round = 0; round < 3; round++) {
    await admin("agent/reload");
    await expectLogged(/late is started/, async () => admin("agent/service/register", { Name: "late" }));
    await expectLogged(/late: removed/, async () => admin("agent/service/deregister/late"));
  }
  expect(registrar.log().slice(length)).not.toMatch(/many-\d+: (removed|many is started)/);
  for (const id of ids) await admin(`agent/service/deregister/${id}`);
  await expectRows(WEB, DB);
});

test("services in a crash loop hold up no neighbour, also during a reload", needs("consul"), async () => {
  const { length } = registrar.log();
  let isLooping = true;
  const loops = Array.from({ length: sized(30, 60) }, async (_, at) => {
    // Consul's answers set the pace, so that some service has returned at every look.
    while (isLooping) {
      await admin("agent/service/register", { ID: `loop-${at}`, Name: "loop", Check: { TTL: "1h" } });
      // During its reload, Consul does not know the service for a moment.
      await until("the service has left", async () => succeeds(admin(`agent/service/deregister/loop-${at}`)));
    }
  });
  try {
    const check = { Name: "neighbour", ServiceID: "db/1", TTL: "1h" };
    await expectLogged(/db is stopped/, async () => admin("agent/check/register", check));
    await admin("agent/reload");
    await expectLogged(/late is started/, async () => admin("agent/service/register", { Name: "late" }));
    await expectLogged(/late: removed/, async () => admin("agent/service/deregister/late"));
    expect(registrar.log().slice(length)).not.toMatch(/db is started|(db\/1|web): removed|lease is not being renewed/);
    await expectLogged(/db is started/, async () => admin("agent/check/deregister/neighbour"));
  } finally {
    isLooping = false;
    await Promise.all(loops);
  }
  await expectRows(WEB, DB);
});

test("an idle host writes nothing, although a check's output changes", needs("consul"), async () => {
  const runs = join(dir, "runs");
  const Args = ["sh", "-c", `printf . >> ${runs}; cat ${runs}; exit 2`];
  await expectLogged(/check busy fails/, async () =>
    admin("agent/check/register", { Name: "busy", ServiceID: "db/1", Args, Interval: "1s" }),
  );
  await expectRows(WEB, FAILING_DB);
  const written = async (): Promise<number[]> =>
    Promise.all(["patina_writes_total", "patina_rows_changed_total"].map(async (name) => worker.metric(name)));
  const untilRuns = async (count: number): Promise<number> =>
    until("the check has run", () => readFileSync(runs).length >= count, 90_000);
  // The registrar logs the failure before it tells the agent, which writes it once.
  const reports = async (): Promise<string> =>
    JSON.stringify((await worker.client.query("SELECT report FROM _patina_rows__patina_registrars")).rows);
  await expect.poll(reports, SOON).toContain("check busy fails");
  await untilRuns(2);
  const before = await written();
  // The full size outlasts the registrar's regular pass over all rows.
  await untilRuns(sized(4, 36));
  expect(await written()).toEqual(before);
  await admin("agent/check/deregister/busy");
  await expectRows(WEB, DB);
});

test("the comparison's status tells equal from different, empty, refused and down", needs("consul"), async () => {
  expect(await compare(["--accept", "Kind:*", ...RACK])).toMatchObject({
    status: 0,
    stdout: expect.stringContaining("only accepted differences in 2") as string,
  });
  await worker.client.transact([
    "INSERT INTO machines (id, app, state, address) VALUES ('x', 'web', 'started', '10.0.0.1:1')",
  ]);
  const onlyWeb = await admin("acl/policy", { Name: "web", Rules: 'service "web" { policy = "read" }' });
  const { SecretID } = await admin("acl/token", { Policies: [{ ID: onlyWeb["ID"] }] });
  const [planted, ...others] = await Promise.all([
    compare(["web", ...RACK, "--within", "0", "-o", "json"]),
    compare(["typo"]),
    compare([], { CONSUL_HTTP_TOKEN: "unknown" }),
    compare([], { CONSUL_HTTP_ADDR: `unix://${dir}/none.sock` }),
    compare(["--region", "fra"]),
    compare(["db", "typo", ...RACK]),
    compare([], { CONSUL_HTTP_TOKEN: SecretID }),
  ]);
  expect([planted, ...others].map(({ status }) => status)).toEqual([7, 3, 1, 4, 2, 3, 1]);
  expect(JSON.parse(planted.stdout)).toMatchObject({
    datacenters: [{ region: "iad", differences: [{ service: "web", id: "x", consul: "absent", patina: "passing" }] }],
  });
  await worker.client.transact(["DELETE FROM machines WHERE id = 'x'"]);
});

test(
  "the comparison fails for what Patina cannot carry, until each difference is accepted",
  needs("consul"),
  async () => {
    const tagged_addresses = { grpc: { address: "127.0.0.23", port: 2 } };
    const shop = { name: "shop", address: "127.0.0.23", port: 1, token: MASTER };
    await expectLogged(/is ignored/, async () =>
      reloadWith([{ ...shop, tagged_addresses, enable_tag_override: true }]),
    );
    const queries = [
      await admin("query", { Name: "db", Service: { Service: "db", Tags: ["primary"] } }, "POST"),
      await admin(
        "query",
        { Name: "geo-", Template: { Type: "name_prefix_match" }, Service: { Service: `\${name.suffix}` } },
        "POST",
      ),
    ];
    const names = ["EnableTagOverride:shop", "NodeMeta:rack", "TaggedAddresses:shop:grpc", "query:db", "query:geo-"];
    await expect.poll(async () => Object.keys(await differences()).sort(), SOON).toEqual(names);
    expect(
      registrar
        .log()
        .match(/"\S+(?=" is ignored)/g)
        ?.sort(),
    ).toEqual(['"EnableTagOverride', '"TaggedAddresses.grpc']);
    expect(await compare([...names, "Kind:web-sidecar-proxy", "typo"].flatMap((it) => ["--accept", it]))).toMatchObject(
      {
        status: 0,
        stdout: expect.stringMatching(/only accepted differences.*\naccepted: .*query:db/) as string,
        stderr: "--accept typo matches no difference\n",
      },
    );
    const narrow = await admin("acl/policy", {
      Name: "one-node",
      Rules: `${READ_ALL} node "iad-1" { policy = "read" }`,
    });
    const { SecretID } = await admin("acl/token", { Policies: [{ ID: narrow["ID"] }] });
    const found = async (): Promise<string[]> =>
      Object.keys(await differences(["web"], { CONSUL_HTTP_TOKEN: SecretID }));
    expect(await found()).toEqual(["NodeMeta:rack", "hidden:nodes", "hidden:queries"]);
    const Rules = manualBlocks("integrate/consul#Migrating", "hcl")[0];
    await admin(`acl/policy/${narrow["ID"]}`, { Name: "as-in-the-guide", Rules });
    expect(await found()).toEqual(["NodeMeta:rack", "query:geo-"]);
    for (const { ID } of queries) await admin(`query/${ID}`, {}, "DELETE");
    await reloadWith([]);
    await expectRows(WEB, DB);
  },
);

test("a registrar without a token, or with another node's Consul, fails the comparison", needs("consul"), async () => {
  const [other, file] = [fleet.host("iad-2"), join(dir, "other-token")];
  writeFileSync(file, "");
  const second = registerAt(other, ["--from-consul"], { CONSUL_HTTP_TOKEN_FILE: file });
  const ofToken = expect.stringContaining("token is missing or may not read all services") as string;
  await expect.poll(() => second.log(), SOON).toEqual(ofToken);
  await expect.poll(async () => differences(RACK), SOON).toEqual({ "registrar:iad-2": ofToken });
  await expect.poll(async () => (await fleet.patina("status")).stdout, SOON).toEqual(ofToken);
  writeFileSync(file, MASTER);
  const ofNode = expect.stringContaining("Consul has this id on iad-1") as string;
  await expect.poll(async () => differences(RACK), SOON).toEqual({ "passing:db": ofNode, "passing:web": ofNode });
  await second.stop();
  expect(await registerAt(other, ["--leave"]).ended()).toBe(0);
  await expectRows(WEB, DB);
});

test(
  "nothing is written while Consul restarts, or the token is withdrawn or loses rights",
  needs("consul"),
  async () => {
    const { length } = registrar.log();
    const setRules = async (Rules: string): Promise<unknown> =>
      admin(`acl/policy/${policy}`, { Name: "patina", Rules });
    const token = await giveToken();
    await expectLogged(/rows stay.*may not read the service db\/1/, async () =>
      setRules('service "web" { policy = "read" }'),
    );
    const listed = async (): Promise<string> => (await worker.fetch("/v1/apps/web/endpoints")).text();
    // A lease takes ten seconds to lapse.
    if (sized(false, true))
      await until("nothing vouches for the rows", async () => (await listed()).includes('"critical"'));
    await registrar.stop();
    await setRules("");
    await expectLogged(/rows stay.*may not read the service/, async () => registrar.launch());
    await expectLogged(/rows stay.*refuses the token/, async () => admin(`acl/token/${token}`, {}, "DELETE"));
    await setRules(READ_ALL);
    await expectLogged(/rows stay.*cannot read Consul/, async () => consul.stop());
    consul.launch();
    await expect.poll(giveToken, SOON).toBeDefined();
    await expectRows(WEB, DB);
    await expectLogged(/late: late is started/, async () => admin("agent/service/register", { Name: "late" }));
    await admin("agent/service/deregister/late");
    await expectRows(WEB, DB);
    expect(registrar.log().slice(length)).not.toMatch(/consul\/(web|db\/1):/);
  },
);

test("only a drained worker switches to --consul, which then has Consul's meaning", needs("consul"), async () => {
  await registrar.stop();
  const address = `127.0.0.1:${await freePorts(1)}`;
  await expectLogged(/not-drained/, async () => (registrar = register("--consul", address)).ended());
  await expectRows(WEB, DB);
  await outputOf(fleet.patina("workers", "drain", "iad-1"));
  await expectRows();
  await outputOf(fleet.patina("workers", "resume", "iad-1"));

  const ask = async (path: string, init?: RequestInit): Promise<Response> =>
    fetch(`http://${address}/v1/${path}`, init);
  const read = async (path: string): Promise<unknown> => (await ask(path)).json();
  await ask("agent/service/register", { method: "PUT", body: '{"Name": "db", "Address": "172.17.0.61", "Port": 1}' });
  const own = [{ Node: { Datacenter: "iad", Address: worker.address }, Service: { Address: "172.17.0.61" } }];
  await expect.poll(async () => read("health/service/db"), SOON).toMatchObject(own);
  for (const other of ["global-1", "iad-2"]) {
    const url = `${withoutTls(fleet.host(other).consul)}/v1/health/service/db`;
    await expect.poll(async () => (await fetch(url)).json(), SOON).toMatchObject(own);
  }

  const index = (await ask("health/service/db?dc=fra")).headers.get("x-consul-index");
  const waiting = read(`health/service/db?dc=fra&index=${index}`);
  await fleet
    .client("fra-1")
    .transact(["INSERT INTO machines (id, app, state, address) VALUES ('far', 'db', 'started', '10.0.0.1:1')"]);
  expect(await waiting).toMatchObject([{ Service: { ID: "far" } }]);
  expect(await read("health/service/db")).toMatchObject(own);
  expect(await read("catalog/datacenters")).toEqual(["iad", "fra"]);

  for (const key of ["config/a", "config/b"]) expect((await ask(`kv/${key}`)).status).toBe(404);
  const warned = (): unknown[] => worker.logged().flatMap(({ msg, key }) => (msg.includes("read a key") ? [key] : []));
  await expect.poll(warned, SOON).toEqual(["config/a"]);
  expect(await (await ask("session/create", { method: "PUT" })).text()).toContain("Patina has no keys, locks");

  await fleet.host("global-1").kill();
  expect([(await ask("health/service/db?dc=fra")).status, await read("catalog/datacenters")]).toEqual([500, ["iad"]]);
  expect(await read("health/service/db")).toMatchObject(own);

  // The way back, from a worker in maintenance that has no service left.
  await ask("agent/maintenance?enable=true", { method: "PUT" });
  await ask("agent/service/deregister/db", { method: "PUT" });
  await expectRows();
  await registrar.stop();
  registrar = register("--from-consul");
  await expectRows(WEB, DB);
});
