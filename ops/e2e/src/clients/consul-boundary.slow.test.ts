/** Sends each entry of the table of Consul's API to a real agent and its registrar. An entry without a sample fails. */
import { Resolver } from "node:dns/promises";
import { mkdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { must } from "@patina/base";
import { BOUNDARY, type Entries, type Entry, readService } from "@patina/consul-protocol";
import { freePorts } from "@patina/security/testing";
import { type Fleet, type Host, PATINA, type Started, startProgram, until, withoutTls } from "@patina/testkit";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { checkSamples, SERVICE_SAMPLES, UNCARRIED } from "../testing/consul-samples.ts";
import { startQuietFleet } from "../testing/fleets.ts";

type Document = Record<string, unknown>;
type Trials = Readonly<Record<string, () => Promise<void>>>;

const DB = "health/service/db";
const WRONG_TOKEN = "wrong";
const at = { registrar: "", worker: "", router: "" };
let fleet: Fleet;
let worker: Host;
let registrar: Started;

beforeAll(async () => {
  fleet = await startQuietFleet(
    { global: 1, iad: 1 },
    {},
    {
      settings: ({ role }) => ({
        "checkpoint.schedule": "off",
        "consul.anonymous": "read",
        ...(role === "global" && { "dns.other_consul_names": "servfail" }),
      }),
    },
  );
  worker = fleet.host("iad-1");
  const address = `127.0.0.1:${await freePorts(1)}`;
  const args = ["register", "--agent", `unix:${worker.socket}`, "--state", fleet.dir, "--consul", address];
  mkdirSync(join(fleet.dir, "services"));
  registrar = startProgram(process.execPath, [PATINA, ...args, "--services", join(fleet.dir, "services")]);
  at.registrar = `http://${address}`;
  at.worker = withoutTls(worker.consul);
  at.router = withoutTls(fleet.host("global-1").consul);
  await until("the registrar has started", () => registrar.output().includes("registering for iad-1"));
});

afterAll(async () => {
  await registrar?.stop();
  await fleet?.stop();
});

const each = (entries: Entries): [string, Entry][] => Object.entries(entries);

async function ask(
  path: string,
  init: RequestInit = {},
  base = at.registrar,
): Promise<{ status: number; text: string }> {
  const response = await fetch(`${base}/v1/${path}`, init);
  return { status: response.status, text: (await response.text()).replaceAll(/"ModifyIndex":\d+/g, '"ModifyIndex":0') };
}

async function read<T>(path: string, base = at.registrar): Promise<T> {
  return JSON.parse((await ask(path, {}, base)).text) as T;
}

async function put(path: string, body: object = {}, headers: Record<string, string> = {}): Promise<void> {
  expect(await ask(`agent/${path}`, { method: "PUT", body: JSON.stringify(body), headers })).toEqual({
    status: 200,
    text: "",
  });
}

async function ids(path: string, base = at.registrar): Promise<string[]> {
  return (await read<{ Service: { ID: string } }[]>(path, base)).map(({ Service }) => Service.ID);
}

async function expectText(path: string, text: string, init: RequestInit = {}, base = at.registrar): Promise<void> {
  expect((await ask(path, init, base)).text).toContain(text);
}

test("the agent's own node exists without services", async () => {
  for (const base of Object.values(at)) {
    const { NodeName } = (await read<{ Config: { NodeName: string } }>("agent/self", base)).Config;
    const Node = expect.objectContaining({
      Node: NodeName,
      Address: fleet.host(base === at.router ? "global-1" : "iad-1").address,
    });
    await expect.poll(async () => read(`catalog/node/${NodeName}`, base)).toEqual({ Node, Services: {} });
    expect(await read(`catalog/node-services/${NodeName}`, base)).toEqual({ Node, Services: [] });
    expect(await read(`health/node/${NodeName}`, base)).toMatchObject([{ CheckID: "serfHealth", Status: "passing" }]);
    expect(await read("catalog/nodes", base)).toEqual(base === at.router ? [] : [Node]);
    expect(await read("catalog/nodes?node-meta=rack:a", base)).toEqual([]);
  }
});

test("a lookup shows a change that was just acknowledged", async () => {
  let rounds = 0;
  const round = async (): Promise<number[]> => {
    const [Name, counts]: [string, number[]] = [`fresh-${rounds++}`, []];
    const paths = [
      "service/register",
      `check/fail/service:${Name}`,
      `check/pass/service:${Name}`,
      `service/deregister/${Name}`,
    ];
    for (const path of paths) {
      await put(path, { Name, Port: 1, Check: { TTL: "1h", Status: "passing" } });
      counts.push((await ids(`health/service/${Name}?passing`)).length);
    }
    return counts;
  };
  // The registrar's wait is limited, so a busy computer may need another round. Without that wait, no round is right.
  await expect.poll(round).toEqual([1, 0, 1, 0]);
});

test("the worker's listener shows maintenance of a file's service as soon as it is acknowledged", async () => {
  const file = join(fleet.dir, "services", "filed.json");
  const count = async (): Promise<number> => (await ids("health/service/filed?passing", at.worker)).length;
  writeFileSync(file, JSON.stringify({ service: { name: "filed", port: 1 } }));
  const round = async (): Promise<string> => {
    let counts = "";
    for (let step = 0; step < 10; step++) {
      await put(`maintenance?enable=${step % 2 === 0}`);
      counts += await count();
    }
    return counts;
  };
  await expect.poll(round).toBe("0101010101");
  rmSync(file);
  await expect.poll(count).toBe(0);
});

test("a registration is taken while the agent does not answer", async () => {
  worker.freeze();
  await put("service/register", { Name: "patient", Port: 1 }).finally(() => worker.thaw());
  await expect.poll(async () => ids("health/service/patient")).toEqual(["patient"]);
});

test("a registration in another namespace is taken, reads back, and shows in `status`", async () => {
  await put("service/register?ns=billing", { Name: "scoped", Port: 1 }, { "X-Consul-Partition": "billing" });
  onTestFinished(async () => put("service/deregister/scoped?ns=billing"));
  expect(await read("agent/services?ns=billing")).toHaveProperty("scoped");
  await expect
    .poll(async () => (await fleet.patina("status")).stdout.replaceAll(/\s+/g, " "))
    .toMatch(/scoped: the header "X-Consul-Partition" is ignored.*scoped: the parameter "ns" is ignored/);
});

describe("a registration", () => {
  /** The tests of the registrar's checks show what the carried fields do. Here they must reach the service that it runs. */
  async function expectTreated(name: string, { reaction }: Entry, plain: Document, sent: Document): Promise<void> {
    const { status, text } = await ask("agent/service/register", { method: "PUT", body: JSON.stringify(sent) });
    if (reaction === "refused") return expect([status, text]).toEqual([400, expect.stringContaining(`"${name}"`)]);
    expect(status).toBe(200);
    const { service, unfollowed } = readService(sent, "request");
    if (reaction === "reported")
      return expect.poll(() => registrar.output()).toMatch(new RegExp(`service ${service.id}: .*"${name}" is ignored`));
    expect(service).not.toEqual(readService(plain, "request").service);
    expect(unfollowed.join()).not.toContain(`"${name}"`);
  }

  test.each(each(BOUNDARY.serviceDefinition))("with the field %s", async (name, entry) => {
    const plain = { ID: `service-${name}`, Name: "sample", Port: 1 };
    await expectTreated(name, entry, plain, { ...plain, [name]: must(SERVICE_SAMPLES[name], "a sample") });
  });

  test.each(each(BOUNDARY.checkDefinition))("with the field %s in its check", async (name, entry) => {
    const [Check, fields] = must(
      checkSamples(new URL(at.registrar).host).find(([, it]) => name in it),
      "a sample",
    );
    const plain = { ID: `check-${name}`, Name: "sample", Port: 1, Check };
    await expectTreated(name, entry, plain, { ...plain, Check: { ...Check, [name]: fields[name] } });
  });
});

test("a service with every field is listed", async () => {
  const earlier = Object.keys(await read<Document>("agent/services"));
  await Promise.all(earlier.map(async (id) => put(`service/deregister/${id}`)));
  await put("service/register", SERVICE_SAMPLES);
  await put("service/register", { ID: "db-2", Name: "db", Address: "127.0.0.23", Port: 1, Check: { TTL: "1h" } });
  for (const base of Object.values(at)) {
    await expect.poll(async () => read("catalog/services", base)).toEqual({ db: ["primary"] });
    await expect.poll(async () => ids(DB, base)).toEqual(["db-1", "db-2"]);
    await expect.poll(async () => ids(`${DB}?passing`, base)).toEqual(["db-1"]);
  }
});

describe.each(["service", "check", "node"] as const)("a %s in the catalog", (part) => {
  test.each(each(BOUNDARY[part]))("treats %s as the table says", async (name, { support }) => {
    const [{ Service, Node, Checks }] = await read<[{ Service: Document; Node: Document; Checks: Document[] }]>(DB);
    const local = (await read<Record<string, Document>>("agent/services", at.worker))["db-1"];
    const value = { service: { ...local, ...Service }, check: Checks[1], node: Node }[part]?.[name];
    const carried: Document = {
      service: { ...SERVICE_SAMPLES, Service: "db", Meta: { env: "prod", region: "iad" }, Datacenter: "iad" },
      check: { Node: "iad-1", Status: "passing", ServiceID: "db-1", ServiceName: "db", ServiceTags: ["primary"] },
      node: { Node: "iad-1", Address: worker.address, Datacenter: "iad" },
    }[part];
    if (support === "carried") expect(value).toEqual(must(carried[name], "a sample"));
    else expect(JSON.stringify(value ?? null)).not.toMatch(new RegExp(`${UNCARRIED}|true`));
  });
});

/** At every listener, and at routes that answer from prepared text as well as those that do not. */
async function expectScope(
  name: string,
  { reaction }: Entry,
  send: (value: string) => [string, RequestInit],
): Promise<void> {
  for (const base of Object.values(at)) {
    for (const path of [DB, "catalog/service/db", "catalog/services", "catalog/node/iad-1", "health/state/any"]) {
      const askWith = async (value: string): Promise<unknown> => ask(path + send(value)[0], send(value)[1], base);
      const usual = await ask(path, {}, base);
      const refusal = { status: 400, text: expect.stringContaining(`"${name}"`) };
      expect(await askWith("other"), base + path).toEqual(reaction === "refused" ? refusal : usual);
      if (reaction !== "refused") break;
      expect(await askWith("")).toEqual(usual);
      expect(await askWith("default")).toEqual(/peer|group/.test(name) ? refusal : usual);
    }
  }
}

async function expectDatacenter(name: string): Promise<void> {
  for (const base of Object.values(at)) {
    expect(await ids(`${DB}?${name}=iad`, base)).toHaveLength(2);
    await expectText(`${DB}?${name}=mars`, "No path to datacenter", {}, base);
  }
  expect(await ids(`${DB}?${name}=global`)).toHaveLength(2);
}

const LOOKUP_TRIALS: Trials = {
  dc: async () => expectDatacenter("dc"),
  datacenter: async () => expectDatacenter("datacenter"),
  passing: async () => expect(await ids(`${DB}?passing`)).toEqual(["db-1"]),
  tag: async () => expect(await ids(`${DB}?tag=primary`)).toEqual(["db-1"]),
  filter: async () => expect(await ids(`${DB}?filter=Service.Port==1`)).toEqual(["db-2"]),
  index: async () =>
    expect(ask(`${DB}?index=${Number.MAX_SAFE_INTEGER}`, { signal: AbortSignal.timeout(200) })).rejects.toThrow(
      "timeout",
    ),
  wait: async () => expect(await ids(`${DB}?index=${Number.MAX_SAFE_INTEGER}&wait=10ms`)).toHaveLength(2),
  pretty: async () => expectText(`${DB}?pretty`, "\n    "),
  token: async () => expectText(`${DB}?token=${WRONG_TOKEN}`, "Permission denied", {}, at.worker),
  "node-meta": async () => {
    expect(await ids(`${DB}?node-meta=region:iad`)).toHaveLength(2);
    expect(await ids(`${DB}?node-meta=rack:a`)).toEqual([]);
  },
};

test.each(each(BOUNDARY.lookupParameter))("a lookup with the parameter %s", async (name, entry) => {
  if (entry.support === "carried" || name === "node-meta") await must(LOOKUP_TRIALS[name], "a trial")();
  else await expectScope(name, entry, (value) => [`?${name}=${value}`, {}]);
});

test("lookups that mean Patina's own services are answered", async () => {
  for (const query of ["unheard-of=1", "ns=*", "ns=Default"]) expect(await ids(`${DB}?${query}`)).toHaveLength(2);
  await expectText(`${DB}?ns=default`, "db-1", { headers: { "X-Consul-Namespace": "billing" } });
  for (const path of ["catalog/nodes", "catalog/datacenters", "agent/self"])
    await expectText(`${path}?ns=billing`, "iad");
});

const HEADER_TRIALS: Trials = {
  "X-Consul-Token": async () =>
    expectText(DB, "Permission denied", { headers: { "X-Consul-Token": WRONG_TOKEN } }, at.worker),
  Authorization: async () =>
    expectText(DB, "Permission denied", { headers: { Authorization: `Bearer ${WRONG_TOKEN}` } }, at.worker),
  Accept: async () =>
    expect((await ask("agent/health/service/id/db-1", { headers: { Accept: "text/plain" } })).text).toBe("passing"),
};

test.each(each(BOUNDARY.requestHeader))("a request with the header %s", async (name, entry) => {
  if (entry.support === "carried") await must(HEADER_TRIALS[name], "a trial")();
  else await expectScope(name, entry, (value) => ["", { headers: { [name]: value } }]);
});

test.each(each(BOUNDARY.responseHeader))("the response header %s", async (name, { support }) => {
  for (const base of Object.values(at))
    expect((await fetch(`${base}/v1/${DB}?cached`)).headers.has(name), base).toBe(support === "carried");
});

const AGENT_TRIALS: Trials = {
  "replace-existing-checks": async () => {
    await put("check/register", { Name: "extra", ServiceID: "local", TTL: "1h" });
    await put("service/register?replace-existing-checks=true", { Name: "local" });
    expect(await read("agent/checks")).not.toHaveProperty("extra");
  },
  enable: async () => {
    await put("service/maintenance/local?enable=true");
    await expectText("agent/checks", "_service_maintenance:local");
    await put("service/maintenance/local?enable=false");
  },
  reason: async () => {
    await put("service/maintenance/local?enable=true&reason=repairs");
    await expectText("agent/checks", "repairs");
  },
  note: async () => {
    // An explanation has only the first failure, so the trial begins with a passing service.
    await put("service/maintenance/local?enable=false");
    await put("check/pass/service:local");
    await expect.poll(async () => ids("health/service/local?passing", at.worker)).toHaveLength(1);
    await put("check/fail/service:local?note=dreadful");
    await expect
      .poll(async () => JSON.stringify(await worker.client.request("/v1/explain/local")))
      .toContain("dreadful");
    expect((await ask("agent/checks")).text).not.toContain("dreadful");
  },
  format: async () => expect((await ask("agent/health/service/id/db-1?format=text")).text).toBe("passing"),
};

test.each(each(BOUNDARY.agentParameter))("the local agent's parameter %s", async (name, { reaction }) => {
  await put("service/register", { Name: "local", Check: { TTL: "1h" } });
  if (reaction !== "refused") return must(AGENT_TRIALS[name], "a trial")();
  const path = name === "hash" ? "agent/service/local" : "agent/services";
  expect(await ask(`${path}?${name}=a`)).toEqual({ status: 400, text: expect.stringContaining(`"${name}"`) });
});

const LABELS: Readonly<Record<string, string>> = {
  APP: "db",
  TAG: "primary",
  REGION: "iad",
  NAME: "default",
  NODE: "iad-1",
  HEX: "7f000015",
  ADDRESS: "1.0.0.0",
};

test.each(each(BOUNDARY.dnsName))("the DNS name %s", async (form, { support, reaction }) => {
  const name = form.replaceAll(/[A-Z]+/g, (label) => must(LABELS[label], "a sample"));
  for (const [host, unanswered] of [
    [worker, "ENOTFOUND"],
    [fleet.host("global-1"), "ESERVFAIL"],
  ] as const) {
    const resolver = new Resolver({ tries: 1 });
    resolver.setServers([host.dns]);
    const type = name.startsWith("_") ? "SRV" : name.endsWith(".arpa") ? "PTR" : "A";
    const records = type === "SRV" ? [expect.objectContaining({ port: 5432 })] : ["127.0.0.21"];
    await expect
      .poll(async () => resolver.resolve(name, type).catch((thrown: unknown) => (thrown as NodeJS.ErrnoException).code))
      .toEqual(support === "carried" ? records : reaction === "unanswered" ? unanswered : "EREFUSED");
  }
});
