/** Real proxies, monitors and clients follow an app while its machines change, with the configurations of the guide. */
import { spawnSync } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { join } from "node:path";
import { needs, skipBecause } from "@patina/base/testing";
import { freePorts } from "@patina/security/testing";
import {
  type Fleet,
  NO_CREDENTIALS,
  PATINA,
  programsOf,
  runCommand,
  type RunningTool,
  type Started,
  startProgram,
  startTool,
  TOOLS,
  until,
  withoutTls,
} from "@patina/testkit";
import Consul from "consul";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { EXAMPLES } from "../testing/examples.ts";
import { startQuietFleet } from "../testing/fleets.ts";

const HOSTS = ["127.0.0.11", "127.0.0.12", "127.0.0.13"];
const machines = HOSTS.map((host) => createServer((_request, response) => response.end(host)));
let fleet: Fleet;
let port: number;
let consul: URL;

beforeAll(async () => {
  fleet = await startQuietFleet({ global: 2, iad: 1 }, NO_CREDENTIALS);
  consul = new URL(withoutTls(fleet.host("global-1").consul));
  port = await freePorts(1);
  await Promise.all(machines.map(async (server, at) => once(server.listen(port, HOSTS[at]), "listening")));
  const sql = "INSERT INTO machines (id, app, state, address) VALUES (?, 'hello', 'started', ?)";
  await fleet.client("iad-1").transact(HOSTS.map((host) => [sql, [host, `${host}:${port}`]]));
  await until("the router has the region", async () => (await fetch(`${consul.origin}/v1/catalog/services`)).ok);
});

afterAll(async () => {
  for (const server of machines) server.close().closeAllConnections();
  await fleet.stop();
});

async function follow({ hosts, stop }: Pick<RunningTool, "hosts" | "stop">): Promise<void> {
  onTestFinished(async () => stop());
  for (const state of ["started", "stopped", "started"]) {
    await fleet.client("iad-1").transact([`UPDATE machines SET state = '${state}' WHERE id = '${HOSTS[0]}'`]);
    await expect.poll(hosts, { timeout: 40_000, interval: 200 }).toBe(HOSTS.slice(state === "started" ? 0 : 1).join());
  }
}

/** For a program that prints the app's hosts after each change. */
async function followLines({ output, stop }: Started): Promise<void> {
  return follow({
    stop,
    hosts: async () =>
      output()
        .trim()
        .split("\n")
        .at(-1)
        ?.match(/127\.0\.0\.\d+/g)
        ?.sort()
        .join() ?? output(),
  });
}

for (const tool of TOOLS) {
  test(`${tool} follows an app`, needs(...programsOf(tool)), async () => follow(await startTool(fleet, tool, port)));
}

const consulSd = (
  server: string,
): string => `scrape_configs: [{ job_name: apps, consul_sd_configs: [{ server: "${server}", refresh_interval: 1s }],
  relabel_configs: [{ source_labels: [__meta_consul_health], regex: passing, action: keep }] }]`;
const succeeds = (command: string): boolean => spawnSync("bash", ["-c", command]).status === 0;
const hasConsulSd = succeeds('grep -qa hashicorp/consul/api "$(command -v prometheus)"');

test(
  "Prometheus follows it with consul_sd",
  skipBecause(hasConsulSd ? undefined : "not installed: a Prometheus with consul_sd, which Debian's lacks"),
  async () => follow(await startTool(fleet, "prometheus", port, consulSd(consul.host))),
);

test("the npm package consul follows it", async () => {
  const client = new Consul({ host: consul.hostname, port: Number(consul.port) });
  const watch = client.watch({
    method: client.health.service.bind(client.health),
    options: { service: "hello", passing: true } as never,
  });
  let seen = "";
  watch.on(
    "change",
    (entries: { Service: { Address: string } }[]) => (seen = entries.map(({ Service }) => Service.Address).join()),
  );
  await follow({ hosts: async () => seen, stop: async () => watch.end() });
});

const PYTHON = `import consul, sys
client, index = consul.Consul(host=sys.argv[1], port=int(sys.argv[2])), None
while True:
    index, entries = client.health.service("hello", passing=True, index=index, wait="60s")
    print([entry["Service"]["Address"] for entry in entries], flush=True)`;

test(
  "Python's client follows it",
  skipBecause(succeeds("/usr/bin/python3 -c 'import consul'") ? undefined : "not installed: python3-consul"),
  async () => followLines(startProgram("/usr/bin/python3", ["-c", PYTHON, consul.hostname, consul.port])),
);

const GO = `package main
import ("fmt"; "github.com/hashicorp/consul/api")
func main() {
  client, _ := api.NewClient(api.DefaultConfig())
  for index := uint64(0); ; {
    entries, meta, err := client.Health().Service("hello", "", true, &api.QueryOptions{WaitIndex: index})
    if err != nil || !meta.KnownLeader { panic(err) }
    for _, entry := range entries { fmt.Print(entry.Service.Address, " ") }
    fmt.Println()
    index = meta.LastIndex
  }
}`;
const withGo = skipBecause(succeeds("go version") ? undefined : "not installed: go");

test("the official Go client follows it", { ...withGo, timeout: 600_000 }, async () => {
  const dir = join(fleet.dir, "go");
  mkdirSync(dir);
  writeFileSync(join(dir, "main.go"), GO);
  const built = await runCommand("sh", [
    "-c",
    'cd "$0" && go mod init follower && go get github.com/hashicorp/consul/api@v1.34.5 && go build',
    dir,
  ]);
  expect(built.status, built.stderr).toBe(0);
  await followLines(startProgram(join(dir, "follower"), [], { CONSUL_HTTP_ADDR: consul.host }));
});

test("patina apps resolve --watch follows it", async () =>
  followLines(startProgram(process.execPath, [PATINA, "apps", "resolve", "--watch", "hello"], fleet.env)));

test("Drizzle writes and reads rows, and the schema becomes a type", async () => {
  const { stdout, stderr } = await runCommand(process.execPath, [
    join(EXAMPLES, "drizzle.mjs"),
    fleet.host("iad-1").api.replace("https:", "http:"),
  ]);
  expect(stdout + stderr).toBe("[ { id: 'd-1', app: 'typed', state: 'started' } ]\n");
  const types = await fleet.patina("schema", "show", "--types", "--region", "iad");
  expect(types.stdout).toMatch(/"state": 'created' \| 'started' \| 'stopped' \| 'destroyed';[^]*"cpus": number;/);
});
