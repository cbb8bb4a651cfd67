/** The same services register at a real Consul and at `patina register`. Then both get the same requests, and must answer alike. */
import { mkdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { missingPrograms, needs } from "@patina/base/testing";
import { freePorts } from "@patina/security/testing";
import { type Fleet, PATINA, type Started, startConsul, startProgram, withoutTls } from "@patina/testkit";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { startHealthPages } from "../testing/health-pages.ts";
import { startQuietFleet } from "../testing/fleets.ts";

const SOON = { timeout: 30_000 };
const ttl = (Status: string): object => ({ TTL: "30m", Status });
const SERVICES = [
  { ID: "web-1", Name: "web", Address: "127.0.0.21", Port: 80, Tags: ["http", "v1"], Meta: { env: "prod" } },
  { ID: "web-2", Name: "web", Address: "127.0.0.22", Port: 81, Tags: ["http", "v2"], Meta: { env: "test", a: "b" } },
  { ID: "web-3", Name: "web", Address: "::1", Port: 82, Tags: ["v2"], Check: ttl("critical") },
  { ID: "orders-1", Name: "Orders", Address: "orders.example", Port: 9000 },
].map((service) => ({ Check: ttl("passing"), ...service }));

const filtered = (path: string, filters: readonly string[]): string[] =>
  filters.map((filter) => `${path}?filter=${encodeURIComponent(filter)}`);

const READS = [
  ...["", "?passing", "?passing=0", "?passing=maybe", "?tag=V2", "?tag=http&tag=v2", "?stale", "?dc=iad", "?dc=none"]
    .concat("?stale&consistent", "?index=x", "?index=1&wait=5", "?index=1", "?node-meta=rack:1")
    .map((query) => `health/service/web${query}`),
  ...[
    "health/service/none",
    "health/service/",
    "health/checks/web",
    "catalog/service/web",
    "catalog/service/web?tag=v1",
  ],
  ...["health/service/orders", "health/service/WEB?passing", "catalog/service/ORDERS", "health/checks/orders"],
  ...["health/state/any", "health/state/critical", "health/state/warning", "health/node/iad-1", "health/node/IAD-1"],
  ...["catalog/services", "catalog/datacenters", "catalog/nodes", "catalog/node/iad-1", "catalog/node/none"],
  ...["catalog/node-services/iad-1", "catalog/node-services/none", "health/node/none"],
  ...filtered("health/service/web", [
    'Service.Kind==""',
    'Service.Kind != "connect-proxy"',
    'Service.Kind == "mesh-gateway"',
    "Service.Connect.Native == false",
    'Service.Proxy.DestinationServiceName == ""',
    "Service.Proxy.Upstreams is empty",
    'Service.Proxy.MeshGateway.Mode == ""',
    "Service.Meta.env == prod",
    "Service.Meta.env != prod",
    "a in Service.Meta",
    "a not in Service.Meta",
    "Service.Tags contains v1 or Service.Port == 82",
    "Checks.Status == critical",
    "Checks.Status != passing",
    "not Checks.Status == critical",
    'Node.Node == "iad-1"',
    "Service.Prot == 80",
    "Service.Port ==",
  ]),
  ...filtered("catalog/service/web", ['ServiceKind == ""', "ServiceConnect.Native != true", "v2 in ServiceTags"]),
  ...filtered("catalog/node/iad-1", ['Kind == "" and Port == 80']),
  ...filtered("health/state/any", ["ServiceName == web and Status == passing"]),
  ...["kv/a/b", "kv/a?raw", "kv/a/?recurse", "kv/a/?keys", "kv/?keys", "kv/?recurse", "kv/", "kv/a?index=1&wait=20ms"],
  ...["session/list", "session/node/iad-1", "event/list", "query", "query/none/execute", "coordinate/datacenters"],
  ...["config/service-defaults", "config/service-defaults/web", "connect/intentions"],
  ...["health/connect/web", "catalog/connect/web"],
];

/** Fields that differ by design: the guide lists them. Indexes and ids are each server's own. */
const UNEQUAL = new Set(["CreateIndex", "ModifyIndex", "Output", "Type", "consul-network-segment"]);
const UNEQUAL_OF_A_NODE = new Set(["ID", "Address", "TaggedAddresses"]);

let fleet: Fleet | undefined;
const programs: Started[] = [];
const at = { consul: "", registrar: "", worker: "", router: "" };

interface Seen {
  readonly status: number;
  readonly canWait: boolean;
  readonly body: unknown;
}

async function ask(base: string, path: string, init: RequestInit = {}): Promise<Seen> {
  const response = await fetch(`${base}/v1/${path}`, init);
  const text = await response.text();
  const canWait = response.ok || response.status === 404 ? Number(response.headers.get("x-consul-index")) > 0 : false;
  return { status: response.status, canWait, body: response.ok && text !== "" ? comparable(JSON.parse(text)) : null };
}

/** Without Consul's entry for itself, and with lists in one order. */
function comparable(value: unknown): unknown {
  if (typeof value !== "object" || value === null) return value;
  if (Array.isArray(value)) {
    const items = (value as Item[]).filter(({ ID }) => ID !== "consul");
    return items.toSorted((a, b) => nameOf(a).localeCompare(nameOf(b))).map(comparable);
  }
  const isNode = "Node" in value && "Datacenter" in value;
  const fields = Object.entries(value).filter(
    ([name, field]) =>
      name !== "consul" &&
      !UNEQUAL.has(name) &&
      !(isNode && UNEQUAL_OF_A_NODE.has(name)) &&
      // Consul 1.7 has null for an empty map, where later ones and Patina have `{}`.
      !(name.endsWith("Meta") && field === null),
  );
  return Object.fromEntries(fields.map(([name, field]) => [name, comparable(field)]));
}

interface Item {
  readonly ID?: string;
  readonly CheckID?: string;
  readonly ServiceID?: string;
  readonly Service?: { readonly ID?: string };
}

function nameOf(item: Item | string): string {
  return typeof item === "string" ? item : (item.CheckID ?? item.ServiceID ?? item.Service?.ID ?? item.ID ?? "");
}

/** Patina may have more fields, those of later versions of Consul. Lists must have the same length. */
async function expectAlike(path: string, bases: readonly string[]): Promise<void> {
  const wanted = await ask(at.consul, path);
  for (const base of bases) expect(await ask(base, path), base).toMatchObject(wanted);
}

async function putAtBoth(path: string, body: object = {}): Promise<void> {
  const init = { method: "PUT", body: JSON.stringify(body) };
  expect(await ask(at.registrar, path, init), path).toEqual(await ask(at.consul, path, init));
}

async function untilPassing(ids: readonly string[]): Promise<void> {
  for (const base of Object.values(at)) {
    await expect
      .poll(async () => (await ask(base, "health/service/web?passing")).body, SOON)
      .toMatchObject(ids.map((ID) => ({ Service: { ID } })));
  }
}

function filesFor(http: (path: string) => string, grpc: string): Record<string, string> {
  const service = (id: string): object => ({ id, name: "checked", port: 1 });
  return {
    "agent.json": '{"datacenter": "iad"}',
    "both.json": JSON.stringify({ service: service("one"), services: [service("other")] }),
    "beside.json": JSON.stringify({
      service: service("beside"),
      check: { id: "b", name: "b", service_id: "beside", http: http("500"), interval: "1s" },
    }),
    "web.hcl": `# As Consul's guides write it.
        service {
          id = "hcl", name = "checked"
          "port" = 1
          meta { a = "b" }
          check {
            http = "${http("order")}"
            method = "POST"
            body = "ping"
            header { X-Key = ["k"] }
            interval = "1s"
          }
        }
        services {
          id = "hcl-down"
          name = "checked"
          checks = [{ grpc = "${grpc}/down", interval = "1s" }]
        }`,
  };
}

/** Each check has run, and the same instances of `checked` pass. */
async function untilChecked(all: readonly string[], passing: readonly string[]): Promise<void> {
  const ids = async (base: string, query: string): Promise<unknown> =>
    ((await ask(base, `health/service/checked${query}`)).body as Item[])
      .map(({ Service }) => Service?.ID?.replace("iad-1/file/", "") ?? "")
      .sort();
  for (const base of [at.consul, at.registrar]) {
    const waiting = async (): Promise<unknown> => {
      const checks = (await (await fetch(`${base}/v1/agent/checks`)).json()) as Record<string, Record<string, string>>;
      return Object.values(checks).filter(({ Type = "", Output }) => /http|tcp|grpc/.test(Type) && Output === "");
    };
    await expect.poll(async () => ids(base, ""), SOON).toEqual(all.toSorted());
    await expect.poll(waiting, SOON).toEqual([]);
    await expect.poll(async () => ids(base, "?passing"), SOON).toEqual(passing.toSorted());
  }
}

describe("beside a real Consul", () => {
  beforeAll(async () => {
    if (missingPrograms(["consul"]).length > 0) return;
    fleet = await startQuietFleet({ global: 1, iad: 1 }, { "consul.anonymous": "read" });
    const [worker, address] = [fleet.host("iad-1"), `127.0.0.1:${await freePorts(1)}`];
    const args = ["register", "--agent", `unix:${worker.socket}`, "--state", fleet.dir, "--consul", address];
    const dir = join(fleet.dir, "consul.d");
    mkdirSync(dir);
    const registrar = startProgram(process.execPath, [PATINA, ...args, "--services", dir, "--only-passing"]);
    programs.push(registrar);
    const consul = await startConsul(fleet.dir, "iad", "iad-1", dir);
    programs.push(consul);
    at.consul = consul.url;
    at.registrar = `http://${address}`;
    at.worker = withoutTls(worker.consul);
    at.router = withoutTls(fleet.host("global-1").consul);
  });

  afterAll(async () => {
    await Promise.all(programs.map(async ({ stop }) => stop()));
    await fleet?.stop();
  });

  test("services register", needs("consul"), async () => {
    await expect.poll(() => programs[0]?.output(), SOON).toContain("registering for iad-1");
    // The passing ones come last, so that all are there once these are.
    for (const service of SERVICES.toReversed()) await putAtBoth("agent/service/register", service);
    await untilPassing(["web-1", "web-2"]);
    await expect.poll(async () => (await ask(at.router, "catalog/services")).body, SOON).toHaveProperty("Orders");
    await expectAlike("agent/services", [at.registrar]);
    await expectAlike("agent/checks", [at.registrar]);
    for (const path of [
      "service/none",
      "health/service/name/web",
      "health/service/id/none",
      "health/service/name/none",
      "health/service/id/web-1",
    ])
      await expectAlike(`agent/${path}`, [at.registrar]);
  });

  for (const path of READS) {
    test(decodeURIComponent(path), needs("consul"), async () =>
      expectAlike(path, [at.registrar, at.worker, at.router]),
    );
  }

  test("maintenance takes a service out until it ends", needs("consul"), async () => {
    for (const query of ["web-1", "web-1?enable=x", "none?enable=true", "web-1?enable=true&reason=deploy"])
      await putAtBoth(`agent/service/maintenance/${query}`);
    await putAtBoth("agent/service/register", SERVICES[0]);
    await untilPassing(["web-2"]);
    await expectAlike("agent/checks", [at.registrar]);
    await putAtBoth("agent/service/maintenance/web-1?enable=false");
    await untilPassing(["web-1", "web-2"]);
    await expectAlike("agent/checks", [at.registrar]);
  });

  test("the node's maintenance takes all services out", needs("consul"), async () => {
    await putAtBoth("agent/maintenance?enable=true");
    await untilPassing([]);
    await expectAlike("agent/checks", [at.registrar]);
    await putAtBoth("agent/maintenance?enable=false");
    await untilPassing(["web-1", "web-2"]);
  });

  test("a separate check counts for its service", needs("consul"), async () => {
    await putAtBoth("agent/check/register", { ID: "mem", Name: "Memory", Notes: "n", ServiceID: "web-1", TTL: "30m" });
    await untilPassing(["web-2"]);
    await expectAlike("agent/checks", [at.registrar]);
    await putAtBoth("agent/check/deregister/mem");
    await untilPassing(["web-1", "web-2"]);
  });

  test("the same registrations and files give the same passing instances", needs("consul"), async () => {
    const { web, grpc, closed, stop } = await startHealthPages();
    onTestFinished(stop);
    const http = (path: string): string => `http://${web}/${path}`;
    const good = {
      plain: { HTTP: http("200") },
      slow: { HTTP: http("slow") },
      redirected: { HTTP: http("to/200") },
      posted: { HTTP: http("order"), Method: "POST", Body: "ping", Header: { "X-Key": ["k"] } },
      patient: { HTTP: http("200"), SuccessBeforePassing: 1000 },
      tcp: { TCP: web },
      grpc: { GRPC: grpc },
      named: { GRPC: `${grpc}/up` },
    };
    const bad = {
      failing: { HTTP: http("500"), Status: "passing", FailuresBeforeCritical: 1000 },
      busy: { HTTP: http("429") },
      misled: { HTTP: http("to/503") },
      unchanged: { HTTP: http("304") },
      bodiless: { HTTP: http("order"), Method: "POST", Header: { "X-Key": ["k"] } },
      closed: { TCP: closed },
      down: { GRPC: `${grpc}/down` },
      unknown: { GRPC: `${grpc}/none` },
    };
    for (const [ID, check] of Object.entries({ ...good, ...bad }))
      await putAtBoth("agent/service/register", { ID, Name: "checked", Port: 1, Check: { ...check, Interval: "1s" } });

    const dir = join(fleet?.dir ?? "", "consul.d");
    const files = filesFor(http, grpc);
    for (const [name, text] of Object.entries(files)) writeFileSync(join(dir, name), text);
    const reload = async (): Promise<void> =>
      expect((await ask(at.consul, "agent/reload", { method: "PUT" })).status).toBe(200);
    await reload();
    const passing = [...Object.keys(good), "one", "other", "hcl"];
    const all = [...passing, ...Object.keys(bad), "beside", "hcl-down"];
    await untilChecked(all, passing);
    expect(programs[0]?.output()).toMatch(/agent\.json is ignored/);

    rmSync(join(dir, "both.json"));
    writeFileSync(join(dir, "node.json"), JSON.stringify({ check: { name: "node", tcp: closed, interval: "1s" } }));
    await reload();
    await untilChecked(
      all.filter((id) => id !== "one" && id !== "other"),
      [],
    );
  });
});
