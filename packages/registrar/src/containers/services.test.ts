/** Containers get the right name and address, or a message. */
import { appsMissedBy, formatAddress, LocalApps } from "@patina/endpoints";
import { expect, test } from "vitest";
import { sharedNameWarnings } from "./compose-names.ts";
import type { Container, ContainerSettings } from "./container.ts";
import { withOwnSettings } from "./labels.ts";
import { isDraining, signalNumber } from "./runs.ts";
import { servicesOf } from "./services.ts";

const USUAL: ContainerSettings = { host: "w.example", isInternal: false, network: undefined, composeNames: undefined };
const APP = { "patina.app": "web" };
const DB = { "com.docker.compose.service": "db", "com.docker.compose.oneoff": "False" };

/** Ports as in `docker run -p`, with a host. */
function container(
  Labels: Record<string, string>,
  ports: readonly string[] = [],
  more: Partial<Container> = {},
): Container {
  const Ports = Object.fromEntries(
    ports.map((text) => {
      const [HostIp = "", HostPort = "", own = ""] = text.split(":");
      return [own.includes("/") ? own : `${own}/tcp`, [{ HostIp, HostPort }]];
    }),
  );
  return { Id: "c", State: { Status: "running" }, Config: { Labels }, NetworkSettings: { Ports }, ...more };
}

function expectFound(
  all: Container | Container[],
  rows: string[],
  said: string[] = [],
  settings: Partial<ContainerSettings> = {},
): void {
  const { services, problems } = servicesOf([all].flat(), { ...USUAL, ...settings });
  const found = services.map((it) => `${it.app} ${it.isUnreachable ? "-" : formatAddress(it.host || "w", it.port)}`);
  expect([found, problems]).toEqual([rows, said.map((text) => expect.stringContaining(text))]);
}

test("Compose projects that share a name in the region are reported until a setting decides", async () => {
  const shop = container({ ...DB, "com.docker.compose.project": "shop" }, [":1:5432"]);
  const blog = container({ ...DB, "com.docker.compose.project": "blog" }, [":2:5432"]);
  const warnings = async (here: Container[], there: Container[], settings = USUAL): Promise<string> => {
    const rows = servicesOf(there, USUAL).services.map(({ app, meta }) => ({ app, meta: JSON.stringify(meta) }));
    return String(await sharedNameWarnings(servicesOf(here, settings).services, async () => rows));
  };
  expect(await warnings([shop, blog], [])).toContain("projects blog, shop share the app db");
  expect(await warnings([shop], [blog])).toContain("projects blog, shop share the app db");
  expect(await warnings([shop], [shop])).toBe("");
  const internal = { ...blog, NetworkSettings: {} };
  expect(await warnings([shop, internal], [internal])).toBe("");
  expect(await warnings([shop], [container({ ...blog.Config.Labels, "patina.app": "db" })])).toBe("");
  expect(await warnings([shop, blog], [blog], { ...USUAL, composeNames: "service" })).toBe("");
  expectFound([shop, blog], ["db w:1", "db w:2"]);
  expectFound([shop, blog], ["shop-db w:1", "blog-db w:2"], [], { composeNames: "project" });
});

const PREFIXED = { ...USUAL, composeNames: "project" } as const;

function composed(project: string, service: string, port: number, more = {}): Container {
  const names = { "com.docker.compose.project": project, "com.docker.compose.service": service };
  return container({ ...DB, ...names, ...more }, [`:${port}:80`], { Id: `${project}-${service}` });
}

test("a prefixed name does not depend on other containers, and a clash of two is reported", async () => {
  const [shop, blog] = [composed("shop", "db", 1), composed("blog", "db", 2)];
  expectFound(shop, ["shop-db w:1"], [], PREFIXED);
  expectFound([blog, shop], ["blog-db w:2", "shop-db w:1"], [], PREFIXED);
  const warnings = async (...all: Container[]) =>
    sharedNameWarnings(servicesOf(all, PREFIXED).services, async () => []);
  expect(await warnings(shop, blog)).toEqual([]);
  expect(await warnings(composed("shop-eu", "db", 1), composed("shop", "eu-db", 2))).toEqual([
    expect.stringContaining("projects shop, shop-eu share the app shop-eu-db"),
  ]);
});

test("a local pattern misses a service only if the prefix alone keeps it from matching", () => {
  const all = [composed("shop", "db", 1), composed("blog", "db", 2), composed("wiki", "db", 3, APP)];
  const missedBy = (patterns: string[], settings: ContainerSettings = PREFIXED): string[] => {
    const rows = servicesOf(all, settings).services.map(({ app, meta }) => ({ app, meta: JSON.stringify(meta) }));
    return appsMissedBy(new LocalApps(patterns), rows).map(({ app }) => app);
  };
  expect(missedBy(["DB"])).toEqual(["blog-db", "shop-db"]);
  expect(missedBy(["d*", "shop-db"])).toEqual(["blog-db"]);
  expect([missedBy(["db", "*-db"]), missedBy(["cache"]), missedBy(["db"], USUAL)]).toEqual([[], [], []]);
});

test("a job without a published port is reported only if no other container serves its app", () => {
  const [job, server] = [container(APP), container(APP, [":1:80"])];
  expectFound([job, server], ["web -", "web w:1"]);
  expectFound([job, { ...server, State: { Status: "exited" } }], ["web -", "web w:1"], ["has no address"]);
  expectFound([container(APP, ["127.0.0.1:2:80"]), server], ["web -", "web w:1"], ["only on loopback"]);
});

test.each([
  { "com.docker.compose.oneoff": "True" },
  { "com.docker.compose.hook": "pre_start" },
  { "com.docker.job.id": "7" },
])("a container with %j gets no traffic, even with its service's labels and port", (label) => {
  const replica = container({ ...DB, ...APP, "com.docker.compose.container-number": "1" }, [":1:80"]);
  const Config = { Labels: { ...replica.Config.Labels, ...label } };
  const runningAndSaved = [Config, withOwnSettings(Config)].map((it) => ({ ...replica, Config: it }));
  expectFound([...runningAndSaved, replica], ["web w:1"]);
});

test("a Compose service without an address is reported only if it has a label", () => {
  expectFound([container(DB), container(DB, ["127.0.0.1:1:5432"])], ["db -", "db -"]);
  expectFound(container({ ...DB, "patina.check": "tcp" }), ["db -"], ["has no address"]);
});

test("a name from an image that Compose has built is reported", () => {
  expectFound(container({ "com.docker.compose.service": "db" }, [":1:80"]), ["db w:1"], ["not started by Compose"]);
});

test("a container in another's network gets its own ports from there", () => {
  const vpn = container({}, [":1:80", ":2:90"], { Id: "abc", Name: "/vpn" });
  for (const NetworkMode of ["container:abc", "container:vpn"]) {
    const HostConfig = { NetworkMode };
    expectFound([vpn, container({ ...APP, "patina.port": "90" }, [], { HostConfig })], ["web w:2"]);
    expectFound([vpn, container(APP, [], { HostConfig })], ["web w:1"], ["has the ports 80, 90"]);
    expectFound([vpn, container(DB, [], { HostConfig })], ["db -"]);
    const Config = { Labels: DB, ExposedPorts: { "90/tcp": {} } };
    expectFound([vpn, container({}, [], { HostConfig, Config })], ["db w:2"]);
  }
});

test("patina.ignore understands the usual words, and reports others", () => {
  const ignoring = (value: string): Container => container({ ...APP, "patina.ignore": value }, [":1:80"]);
  for (const value of ["False", "0", "no", "off"]) expectFound(ignoring(value), ["web w:1"]);
  expectFound(ignoring("True"), []);
  expectFound(ignoring("never"), [], ["write true or false"]);
});

test("a port on loopback is no address, unless the worker's is on loopback too", () => {
  expectFound(container(APP, ["127.0.0.1:8080:80"]), ["web -"], ["only on loopback"]);
  expectFound(container(APP, ["127.0.0.1:8080:80", "0.0.0.0:8443:443"]), ["web w:8443"]);
  expectFound(container(APP, ["127.0.0.1:8080:80"]), ["web 127.0.0.1:8080"], [], { host: "127.0.0.1" });
});

test("TCP comes before UDP, and a choice among ports is reported", () => {
  expectFound(container(APP, [":53:53/udp", ":8080:80"]), ["web w:8080"]);
  expectFound(container(APP, [":5353:53/udp"]), ["web w:5353"]);
  expectFound(container(APP, [":8443:443", ":8080:80"]), ["web w:8080"], ["has the ports 80, 443"]);
  expectFound(container({ ...APP, "patina.port": "443" }, [":8443:443", ":8080:80"]), ["web w:8443"]);
  expectFound(container(APP, [], { HostConfig: { NetworkMode: "host" } }), ["web w"], ["has no port"]);
});

test("Traefik's port becomes the published one", () => {
  const label = "traefik.http.services.web.loadbalancer.server.port";
  expect(servicesOf([container({ ...APP, [label]: "80" }, [":8080:80"])], USUAL).services[0]?.tags).toEqual([
    `${label}=8080`,
  ]);
  expectFound(container({ ...APP, [label]: "8080" }, [":8080:80"]), ["web w:8080"]);
  expectFound(container({ ...APP, [label]: "81" }, [":8080:80"]), ["web w:8080"], ["no other host reaches that port"]);
});

test("a network can be chosen, and may have only IPv6", () => {
  const Networks = { a: { GlobalIPv6Address: "2001:db8::2" }, b: { IPAddress: "192.0.2.2" } };
  const inBoth = (more = {}): Container =>
    container({ ...APP, "patina.port": "80", ...more }, [], { NetworkSettings: { Networks } });
  const isInternal = true;
  expectFound(inBoth(), ["web 192.0.2.2:80"], ["is in the networks a, b"], { isInternal });
  expectFound(inBoth(), ["web [2001:db8::2]:80"], [], { isInternal, network: "a" });
  expectFound(inBoth({ "patina.network": "b" }), ["web 192.0.2.2:80"], [], { isInternal, network: "a" });
  expectFound(inBoth({ "patina.network": "c" }), ["web -"], ["no address in the network c"], { isInternal });
});

test("each named port is a service, and an ignored one is none", () => {
  const ports = [":2222:22", ":8080:80", ":9090:90"];
  expectFound(container({ SERVICE_80_NAME: "web", SERVICE_90_NAME: "admin" }, ports), ["web w:8080", "admin w:9090"]);
  const labels = { SERVICE_NAME: "web", SERVICE_22_IGNORE: "true", SERVICE_90_NAME: "admin" };
  expectFound(container(labels, ports), ["web w:8080", "admin w:9090"]);
  expectFound(container(labels, [":2222:22"]), ["admin -"], ["has no address"]);
});

test("a port that repeats the container's name is listed once, with all its settings", () => {
  for (const label of ["com.docker.compose.service", "SERVICE_NAME", "patina.app"]) {
    const labels = { [label]: "shop", SERVICE_80_NAME: "shop", SERVICE_80_TAGS: "a", "patina.check": "tcp" };
    const { services } = servicesOf([container({ ...labels, SERVICE_80_CHECK_HTTP: "/up" }, [":8080:80"])], USUAL);
    expect(services).toMatchObject([
      { id: "c", app: "shop", tags: ["a"], checks: [{ kind: "tcp" }, { kind: "http" }] },
    ]);
    expectFound(container({ [label]: "shop", SERVICE_80_NAME: "web" }, [":8080:80"]), ["shop w:8080", "web w:8080"]);
  }
});

test("Registrator's checks and tags count for their port", () => {
  const Env = [
    "SERVICE_NAME=web",
    "SERVICE_90_NAME=admin",
    "SERVICE_90_TAGS=a",
    "SERVICE_CHECK_HTTP=/up",
    "SERVICE_90_CHECK_HTTP=/ok",
    "SERVICE_90_CHECK_INTERVAL=3s",
    "SERVICE_URL=its own",
  ];
  expect(servicesOf([container({}, [":8080:80", ":9090:90"], { Config: { Env } })], USUAL)).toMatchObject({
    services: [
      { id: "c", tags: [], checks: [{ target: "http://w.example:8080/up", intervalMs: 10_000, timeoutMs: 10_000 }] },
      { id: "c-90", tags: ["a"], checks: [{ target: "http://w.example:9090/ok", intervalMs: 3000 }] },
    ],
    problems: [],
  });
});

test.each([
  [{ ...APP, "patina.prot": "80", SERVICE_CHECK_SCRIPT: "true" }, "ignores: SERVICE_CHECK_SCRIPT, patina.prot"],
  [{ ...APP, SERVICE_81_CHECK_TCP: "true" }, "add SERVICE_81_NAME"],
  [{ ...APP, SERVICE_CHECK_TCP: "true", SERVICE_CHECK_INTERVAL: "often" }, "is not checked"],
])("%j is reported, and the service stays", (labels, problem) => {
  expectFound(container(labels, [":8080:80"]), ["web w:8080"], [problem]);
});

test("labels without a name are reported", () => {
  expectFound(container({ "patina.check": "tcp" }, [":8080:80"]), [], ["names no app"]);
  expectFound(container({}, [":8080:80"]), []);
});

test.each([
  [undefined, "15", true],
  [undefined, "3", false],
  ["SIGWINCH", "28", true],
  ["USR1", "10", true],
  ["SIGUSR1", "15", false],
  ["SIGRTMIN+3", "37", true],
  [3, "3", true],
  ["SIGQUIT", "9", true],
])("with the stop signal %s, signal %s ends it: %s", (StopSignal, signal, isEnd) => {
  const it = container({}, [], { Config: StopSignal === undefined ? {} : { StopSignal } });
  const run = { events: [{ kind: "signal", atMs: 0, value: signalNumber(signal) }] } as const;
  expect([isDraining(run, it, 0), isDraining(run, it, 121_000)]).toEqual([isEnd, false]);
});

test.each(["SERVICE_TAGS", "SERVICE_80_TAGS", "patina.tags"])("an escaped comma in %s stays in its tag", (label) => {
  const it = container({ ...APP, [label]: String.raw`middlewares=zip\,office, v2,a\b` }, [":1:80"]);
  expect(servicesOf([it], USUAL).services[0]?.tags).toEqual(["middlewares=zip,office", "v2", String.raw`a\b`]);
});

test("a label gives a weight, and a bad one is reported and leaves no container out", () => {
  const weighing = (weight: string): Container => container({ ...APP, "patina.weight": weight }, [":1:80"]);
  expect(servicesOf([weighing("0.5")], USUAL)).toMatchObject({
    services: [{ tags: ["patina.weight=0.5"] }],
    problems: [],
  });
  expectFound(weighing("heavy"), ["web w:1"], ['"weight" is ignored: write a number']);
});
