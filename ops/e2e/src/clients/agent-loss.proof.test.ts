/**
 * Real proxies with the guide's configurations lose one of their two agents, and then both. They share one fleet and each outage, so
 * the tests depend on their order. A replaced machine keeps answering: a closed port would let a proxy hide a list that is too old.
 */
import { Resolver } from "node:dns/promises";
import { must } from "@patina/base";
import { needs } from "@patina/base/testing";
import { freePorts } from "@patina/security/testing";
import {
  expectWithin,
  type Fleet,
  type Host,
  NO_CREDENTIALS,
  outputOf,
  proxyConfig,
  type RunningTool,
  seconds,
  serveBoth,
  startEnvoy,
  startTool,
  SteadyRequests,
  until,
} from "@patina/testkit";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { startQuietFleet } from "../testing/fleets.ts";

/** Longer than the 30 seconds for which HAProxy holds a list by default, and the retries after them. */
const OUTAGE_MS = 40_000;
const FOLLOWS_WITHIN_MS = 15_000;
const DRAINED_WITHIN_MS = 30_000;
const WITHIN_MS = 90_000;
const EVERY_MS = 100;
/** A proxy has taken a change over once so many requests in a row show it. */
const IN_A_ROW = 20;
const KEEP_THEIR_LISTS = ["HAProxy", "Traefik", "Envoy"];
const KEEP_NO_LIST = ["nginx", "Caddy"];
const ALL = [...KEEP_THEIR_LISTS, ...KEEP_NO_LIST];

interface Outcome {
  /** The machine's address, or `failed` with the reason. */
  readonly text: string;
  readonly sentMs: number;
}

let fleet: Fleet;
let port: number;
let first: Host;
let second: Host;
/** The worker of the machines. Its agent never fails. */
let owner: Host;
let machines = 0;
const outcomes = new Map<string, Outcome[]>();
const endings: (() => unknown)[] = [];

const hasFailed = ({ text }: Outcome): boolean => text.startsWith("failed");
const outcomesOf = (name: string, sinceMs: number): Outcome[] =>
  must(outcomes.get(name), name).filter(({ sentMs }) => sentMs > sinceMs);

function send(name: string, { entrance, stop }: Pick<RunningTool, "entrance" | "stop">): void {
  const own: Outcome[] = [];
  const requests = new SteadyRequests(entrance, (text, sentMs) => own.push({ text, sentMs }), EVERY_MS);
  outcomes.set(name, own);
  endings.push(async () => Promise.all([requests.stop(), stop()]));
}

/** Waits until each proxy gives only the wanted outcome. Returns how long the slowest one has given others. */
async function untilOnly(names: readonly string[], what: string, isWanted: (it: Outcome) => boolean): Promise<number> {
  const sinceMs = performance.now();
  const waits = names.map(async (name) => {
    const last = (): Outcome[] => outcomesOf(name, sinceMs).slice(-IN_A_ROW);
    const isSettled = (): boolean => last().length === IN_A_ROW && last().every(isWanted);
    await until(() => `${what} at ${name}, which last gave ${last().at(-1)?.text}`, isSettled, WITHIN_MS);
    return (outcomesOf(name, sinceMs).findLast((it) => !isWanted(it))?.sentMs ?? sinceMs) - sinceMs;
  });
  const times = await Promise.all(waits);
  console.log(`${what}: ${names.map((name, at) => `${name} ${seconds(times[at] ?? 0)}`).join(", ")}`);
  return Math.max(...times);
}

/** Replaces the app's only machine, which Envoy's configuration knows as `web`. Returns how long the proxies took to follow. */
async function deploy(names: readonly string[]): Promise<number> {
  const ip = `127.0.40.${++machines}`;
  endings.push(await serveBoth(ip, port, () => ip));
  const row = { worker: owner.name, state: "started", address: `${ip}:${port}` };
  const body = ["hello", "web"].map((app) => ({ ...row, id: app, app }));
  await owner.client.request("/v1/tables/machines/rows", { method: "PUT", body });
  return untilOnly(names, `machine ${machines} gets all requests`, ({ text }) => text === ip);
}

async function expectNoFailure(names: readonly string[], during: () => Promise<unknown>): Promise<void> {
  const sinceMs = performance.now();
  await during();
  const failures = names.flatMap((name) =>
    outcomesOf(name, sinceMs)
      .filter(hasFailed)
      .map(({ text }) => `${name}: ${text}`),
  );
  expect([...new Set(failures)]).toEqual([]);
}

async function untilOutageHasLasted(names: readonly string[]): Promise<void> {
  const endMs = performance.now() + OUTAGE_MS;
  const isOver = (): boolean => names.every((name) => outcomesOf(name, endMs).length > 0);
  await until("the proxies have answered throughout the outage", isOver, OUTAGE_MS + WITHIN_MS);
}

async function untilDnsFails({ dns }: Host, code: string): Promise<void> {
  const resolver = new Resolver({ tries: 1 });
  resolver.setServers([dns]);
  const ask = async (): Promise<unknown> =>
    resolver.resolveSrv("hello.patina.internal").catch((thrown: unknown) => (thrown as NodeJS.ErrnoException).code);
  await until(`the DNS answers with ${code}`, async () => (await ask()) === code, WITHIN_MS);
}

async function startProxies(): Promise<void> {
  send("HAProxy", await startTool(fleet, "haproxy", port));
  send("Traefik", await startTool(fleet, "traefik", port));
  send("Envoy", await startEnvoy(fleet, first, "iad", second));
  send("Caddy", await startTool(fleet, "caddy", port));
  send("nginx", await startTool(fleet, "nginx", port));
}

const PROGRAMS = needs("haproxy", "caddy", "nginx", "traefik", "envoy", "dnsmasq");

describe("the guide's proxies", PROGRAMS, () => {
  beforeAll(async () => {
    const settings = ({ xds: address }: Host) => ({
      ...NO_CREDENTIALS,
      "checkpoint.schedule": "off",
      xds: { address },
    });
    fleet = await startQuietFleet({ global: 1, iad: 3, fra: 1 }, {}, { settings });
    [first, second, owner] = [fleet.host("iad-1"), fleet.host("iad-2"), fleet.host("iad-3")];
    port = await freePorts(1);
    await startProxies();
    await deploy(ALL);
  });

  afterAll(async () => {
    await Promise.all(endings.map(async (end) => end()));
    await fleet.stop();
  });

  test("follow a deploy while their first agent answers SERVFAIL, if they are HAProxy or nginx", async () => {
    // Without routers, a worker of another region cannot tell where the app runs.
    const [router, unsure] = [fleet.host("global-1"), fleet.host("fra-1")];
    await router.stop();
    onTestFinished(async () => router.start(), WITHIN_MS);
    await untilDnsFails(unsure, "ESERVFAIL");
    const tools = ["haproxy", "nginx"] as const;
    for (const tool of tools)
      send(`${tool} (SERVFAIL)`, await startTool(fleet, tool, port, proxyConfig(fleet, tool, [unsure, second])));
    const names = tools.map((tool) => `${tool} (SERVFAIL)`);
    await deploy(names);
    await expectNoFailure(names, async () => expectWithin(FOLLOWS_WITHIN_MS, await deploy(names)));
  });

  test("follow a deploy while their first agent is stopped", async () => {
    await expectNoFailure(ALL, async () => {
      await first.stop();
      expectWithin(FOLLOWS_WITHIN_MS, await deploy(ALL));
      await first.start();
      await deploy(ALL);
    });
  });

  test("follow a deploy while their first agent is frozen", async () => {
    await expectNoFailure(ALL, async () => {
      // Envoy stays with the agent that it has moved to, so it is sent back first.
      await second.restart();
      await deploy(ALL);
      first.freeze();
      expectWithin(FOLLOWS_WITHIN_MS, await deploy(ALL));
    });
  });

  test("keep their lists while both agents are away and while they return, except nginx and Caddy", async () => {
    // One more HAProxy is refused during the same outage. It asks a router, because only a router's DNS can be switched off.
    const [router, refused] = [fleet.host("global-1"), "haproxy (REFUSED)"];
    send(refused, await startTool(fleet, "haproxy", port, proxyConfig(fleet, "haproxy", [router])));
    await untilOnly([refused], "requests are answered", (it) => !hasFailed(it));
    const keeping = [...KEEP_THEIR_LISTS, refused];
    await expectNoFailure(keeping, async () => {
      await outputOf(fleet.patina("switch", "off", "feature", "dns"));
      await untilDnsFails(router, "EREFUSED");
      await second.stop();
      const sinceMs = performance.now();
      await untilOutageHasLasted(keeping);
      const haveFailed = (): boolean => KEEP_NO_LIST.every((name) => outcomesOf(name, sinceMs).some(hasFailed));
      await until("nginx and Caddy fail, as the guide says", haveFailed, WITHIN_MS);
      await first.kill();
      await Promise.all([first.start(), second.start()]);
      await deploy(ALL);
    });
  });

  test("leave an app's last machine within 30 seconds of its drain, also while one agent is away", async () => {
    await first.stop();
    await outputOf(fleet.patina("workers", "drain", owner.name, "--force"));
    expectWithin(DRAINED_WITHIN_MS, await untilOnly(ALL, "the drained machine gets no request", hasFailed));
  });
});
