/**
 * Proxies in iad have the guide's configurations. The app has eight machines on iad's two hosts, and four in fra, which is far and sorts
 * first by name. Each machine answers with its host and port.
 */
import { once } from "node:events";
import { mkdirSync, mkdtempSync, readFileSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { join } from "node:path";
import { must } from "@patina/base";
import { freePorts } from "@patina/security/testing";
import {
  CHECKOUT,
  type Fleet,
  type Host,
  needsRealNetwork,
  PATINA,
  proxyConfig,
  startEnvoy,
  startProgram,
  startTool,
  SteadyRequests,
  until,
} from "@patina/testkit";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { startExampleProxy } from "../testing/examples.ts";
import { startQuietFleet } from "../testing/fleets.ts";
import { startGrpcCaller } from "../testing/grpc-callers.ts";

const PORTS = [9000, 9001, 9002, 9003];
const CANARY = { port: 9004, name: "iad-1:9004", share: 0.05 };
const NEAR = ["iad-1", "iad-2"].flatMap((host) => PORTS.map((port) => `${host}:${port}`));
const REQUESTS = 1000;
const AFTER_FAILURE_MS = 5000;
/** A little more than 1,000 requests in five seconds. */
const EVERY_MS = 4;
const WITHIN_MS = 60_000;

type Entrance = ConstructorParameters<typeof SteadyRequests>[0];
/** Starts a client for one test. The result has each request's machine, or `failed` with the reason. */
type Start = () => Promise<() => readonly string[]>;

let fleet: Fleet;
let isCanaryWell = false;
const health = createServer((_, response) => response.writeHead(isCanaryWell ? 200 : 500).end());

/** Only the failures before a proxy's first answer are left out. */
async function send(entrance: Entrance): ReturnType<Start> {
  const outcomes: string[] = [];
  const note = (outcome: string): void => {
    if (outcomes.length > 0 || !outcome.startsWith("failed")) outcomes.push(outcome);
  };
  const requests = new SteadyRequests(entrance, note, EVERY_MS);
  onTestFinished(async () => requests.stop());
  await until(
    () => `the proxy serves: ${requests.failures.join()}`,
    () => outcomes.length > 0,
    WITHIN_MS,
  );
  return () => outcomes;
}

async function sendThrough(tool: "haproxy" | "nginx" | "caddy" | "traefik"): ReturnType<Start> {
  const { entrance, stop } = await startTool(fleet, tool, 9000, proxyConfig(fleet, tool).replaceAll("hello", "web"));
  onTestFinished(async () => stop());
  return send({ ...entrance, headers: { host: entrance.headers.host.replace("hello", "web") } });
}

async function sendThroughUpstream(): ReturnType<Start> {
  const [dir, port] = [mkdtempSync(join(fleet.dir, "upstream")), await freePorts(1)];
  const paths = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"].map((name) => `${name}_temp_path ${dir};`);
  const server = `server { listen 127.0.0.1:${port}; location / { proxy_pass http://web; } }`;
  const http = `access_log off; ${paths.join(" ")} include ${dir}/web-upstream.conf; ${server}`;
  writeFileSync(join(dir, "nginx.conf"), `user root; pid ${dir}/pid; events {} http { ${http} }`);
  const example = readFileSync(join(CHECKOUT, "infra/clients/nginx-upstream.sh"), "utf8");
  // The first reload starts nginx, which needs the upstream. Everything here ends with the sandbox.
  const script = `patina() { '${process.execPath}' '${PATINA}' "$@"; }
    nginx() { [ -f ${dir}/pid ] || set --; command nginx -e stderr -c ${dir}/nginx.conf "$@"; }
    ${example.replaceAll("hello", "web").replace("/etc/nginx/conf.d", dir)}`;
  const writer = startProgram("bash", ["-c", script], fleet.env);
  onTestFinished(async () => writer.stop());
  // A reload closes idle connections, and so fails a request that is sent on one just then.
  const headers = { host: "web", connection: "close" };
  return send({ url: `http://127.0.0.1:${port}/`, headers });
}

async function sendThroughEnvoy(): ReturnType<Start> {
  const { entrance, stop } = await startEnvoy(fleet, fleet.host("global-1"), "iad");
  onTestFinished(async () => stop());
  return send(entrance);
}

async function callByGrpc(): ReturnType<Start> {
  const { output, stop } = await startGrpcCaller(fleet, "node", fleet.host("iad-2"), 25, 1);
  onTestFinished(async () => stop());
  return () => output().split("\n").slice(0, -1);
}

const CLIENTS: readonly { name: string; start: Start; knows: "addresses" | "ports" | "weights" }[] = [
  { name: "HAProxy", knows: "weights", start: async () => sendThrough("haproxy") },
  { name: "Envoy", knows: "weights", start: sendThroughEnvoy },
  { name: "gRPC for Node", knows: "weights", start: callByGrpc },
  {
    name: "the example proxy",
    knows: "weights",
    start: async () => send(await startExampleProxy(fleet, fleet.hosts("iad"), "web")),
  },
  { name: "nginx with an upstream", knows: "weights", start: sendThroughUpstream },
  { name: "nginx", knows: "addresses", start: async () => sendThrough("nginx") },
  { name: "Caddy", knows: "ports", start: async () => sendThrough("caddy") },
  { name: "Traefik", knows: "ports", start: async () => sendThrough("traefik") },
];

async function serveMachines(host: Host): Promise<void> {
  const program = `const { serveBoth } = await import(${JSON.stringify(join(CHECKOUT, "ops/testkit/src/tools/serve-both.ts"))});
    for (const port of [${[...PORTS, CANARY.port].join()}]) await serveBoth("0.0.0.0", port, () => "${host.name}:" + port);
    console.log("serving");`;
  const service = host.startService("machines", [process.execPath, "--input-type=module", "-e", program]);
  await until(`the machines of ${host.name} serve`, () => service.log().includes("serving"));
  const row = { app: "web", worker: host.name, state: "started" };
  const body = PORTS.map((port) => ({ ...row, id: `${host.name}:${port}`, address: `${host.ip}:${port}` }));
  await host.client.request("/v1/tables/machines/rows", { method: "PUT", body });
}

/** The canary goes on answering after its check fails, so that no proxy avoids it by itself. */
async function registerCanary(host: Host): Promise<void> {
  const [dir, port] = [join(host.dir, "services"), await freePorts(1)];
  await once(health.listen(port, fleet.operatorIp), "listening");
  const weight = (NEAR.length * CANARY.share) / (1 - CANARY.share);
  const check = { http: `http://${fleet.operatorIp}:${port}/`, interval: "1s" };
  mkdirSync(dir);
  const services = [{ id: "canary", name: "web", address: host.ip, port: CANARY.port, weight, check }];
  writeFileSync(join(dir, "web.json"), JSON.stringify({ services }));
  const places = ["--agent", `unix:${host.socket}`, "--state", host.dir, "--services", dir];
  host.startService("registrar", [process.execPath, PATINA, "register", ...places]);
}

async function untilCanaryIsOut(): Promise<void> {
  isCanaryWell = false;
  for (const host of [...fleet.hosts("global"), ...fleet.hosts("iad")]) {
    const listed = async (): Promise<unknown> =>
      ((await (await host.fetch("/v1/apps/web/endpoints")).json()) as { endpoints?: unknown[] }).endpoints?.length;
    await until(`${host.name} lists all but the canary`, async () => (await listed()) === 3 * PORTS.length, WITHIN_MS);
  }
}

/** The requests after each of these machines has answered for the first time. */
async function requestsOnceUsed(machines: readonly string[], outcomes: () => readonly string[]): Promise<string[]> {
  const unused = (): string[] => machines.filter((machine) => !outcomes().includes(machine));
  await until(
    () => `these get requests: ${unused().join()}`,
    () => unused().length === 0,
    WITHIN_MS,
  );
  const from = outcomes().length;
  await until(`${REQUESTS} requests are sent`, () => outcomes().length >= from + REQUESTS, WITHIN_MS);
  return outcomes().slice(from, from + REQUESTS);
}

const countOf = (machine: string, outcomes: readonly string[]): number =>
  outcomes.filter((it) => it === machine).length;

async function expectCanaryLeaves(name: string, outcomes: () => readonly string[]): Promise<void> {
  isCanaryWell = true;
  const due = CANARY.share * REQUESTS;
  const whileWell = countOf(CANARY.name, await requestsOnceUsed([CANARY.name], outcomes));
  // Just after a check, so that the failure stays unnoticed for a whole interval.
  await once(health, "request");
  isCanaryWell = false;
  const [from, endMs] = [outcomes().length, performance.now() + AFTER_FAILURE_MS];
  await until("five seconds have passed", () => performance.now() > endMs);
  const inTime = outcomes().slice(from);
  await until(`${REQUESTS} requests are sent`, () => outcomes().length >= from + REQUESTS, WITHIN_MS);
  const failing = countOf(CANARY.name, inTime);
  console.log(
    `${name}: the canary had ${whileWell} of ${REQUESTS}, and ${failing} of ${inTime.length} in the five seconds after it failed`,
  );
  expect(Math.abs(whileWell - due)).toBeLessThan(0.6 * due);
  expect(failing / inTime.length).toBeLessThanOrEqual(2 * CANARY.share);
  expect(countOf(CANARY.name, outcomes().slice(from, from + REQUESTS))).toBeLessThanOrEqual(2 * due);
}

describe("a healthy fleet", needsRealNetwork("haproxy", "nginx", "envoy", "caddy", "dnsmasq", "traefik", "jq"), () => {
  beforeAll(async () => {
    const settings = ({ xds }: Host) => ({
      "consul.anonymous": "read", // For Traefik.
      "checkpoint.schedule": "off",
      xds: { address: xds, anonymous: "read" },
    });
    fleet = await startQuietFleet({ global: 1, fra: 1, iad: 2 }, {}, { network: "real", settings });
    await fleet.delay(fleet.hosts("fra"), 90);
    await Promise.all(fleet.workers.map(serveMachines));
    await registerCanary(must(fleet.hosts("iad")[0], "a worker"));
  });
  afterAll(async () => {
    health.close().closeAllConnections();
    await fleet.stop();
  });

  test.each(CLIENTS)(
    "keeps the requests of $name near, and divides them by the shares",
    async ({ name, start, knows }) => {
      await untilCanaryIsOut();
      const outcomes = await start();
      const reachable = knows === "addresses" ? NEAR.filter((it) => it.endsWith(":9000")) : NEAR;
      const even = await requestsOnceUsed(reachable, outcomes);
      const [counts, due] = [reachable.map((machine) => countOf(machine, even)), REQUESTS / reachable.length];
      console.log(
        `${name}: ${reachable.length} machines had ${Math.min(...counts)} to ${Math.max(...counts)} of ${REQUESTS} requests`,
      );
      // Five standard deviations for a proxy that chooses by chance.
      expect(counts.filter((count) => Math.abs(count - due) > 0.42 * due)).toEqual([]);
      if (knows === "weights") await expectCanaryLeaves(name, outcomes);
      console.log(
        `${name}: ${outcomes().filter((it) => it.startsWith("fra")).length} of ${outcomes().length} requests went to fra`,
      );
      expect(outcomes().filter((it) => !it.startsWith("iad"))).toEqual([]);
    },
  );
});
