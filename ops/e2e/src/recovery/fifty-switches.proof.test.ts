/**
 * A worker and a router, each alone in its cluster and with every feature on, are rolled back fifty times under
 * traffic. PATINA_SWITCHES changes the number.
 */
import { needs } from "@patina/base/testing";
import { API } from "@patina/contract";
import { freePorts } from "@patina/security/testing";
import {
  Fleet,
  type Host,
  NO_CREDENTIALS,
  outputOf,
  serveBoth,
  type Settings,
  startEnvoy,
  SteadyRequests,
  until,
} from "@patina/testkit";
import { expect, onTestFinished, test } from "vitest";
import { BusyClients } from "../testing/busy-clients.ts";
import { logInAt, whereIs } from "../testing/listeners.ts";
import type { Usage } from "../testing/usage-probe.ts";

const SWITCHES = Number(process.env["PATINA_SWITCHES"] ?? 50);
const PROBE = new URL("../testing/usage-probe.ts", import.meta.url);
const GOOD = "127.0.99.1";
const BAD = "127.0.99.9";
/** By how much the least usage of the last fifth may exceed that of the second. The first fills caches. */
const GROWTH_MAX: Usage = {
  threadObjects: 2,
  heapBytes: 4 << 20,
  residentBytes: 48 << 20,
  threads: 2,
  children: 1,
  descriptors: 8,
  timers: 12,
  listeners: 0,
};

function everyFeature({ role, corrosion, postgres, xds, ip, ports, dns }: Host): Settings {
  return {
    ...NO_CREDENTIALS,
    "corrosion.address": corrosion,
    "postgres.address": postgres,
    "xds.address": xds,
    "consul.address": `${ip}:${ports.consul}`,
    "dns.address": dns,
    "prometheus.discovery": true,
    ...(role === "regional" && { "history.enabled": true }),
  };
}

async function usageOf(host: Host): Promise<Usage> {
  const reports = (): string[] => host.log().match(/(?<=^usage ).*\n/gm) ?? [];
  const before = reports().length;
  process.kill(host.pid, "SIGUSR2");
  await until(`${host.name} reports its usage`, () => reports().length > before);
  return JSON.parse(reports().at(-1) ?? "") as Usage;
}

function leaksIn(samples: readonly Usage[]): string[] {
  const fifth = Math.ceil(samples.length / 5);
  return (Object.keys(GROWTH_MAX) as (keyof Usage)[]).flatMap((what) => {
    const values = samples.map((it) => it[what]);
    process.stdout.write(`${what}: ${values.join(" ")}\n`);
    const growth = Math.min(...values.slice(-fifth)) - Math.min(...values.slice(fifth, 2 * fifth));
    return growth > GROWTH_MAX[what] ? [`${what} grew by ${growth}`] : [];
  });
}

/** Starts the parts that an agent loads only on demand. */
async function useOtherFeatures(host: Host): Promise<void> {
  const paths = ["/metrics", "/v1/discovery/prometheus", "/v1/overview", "/v1/timeline", "/ui/"];
  for (const path of paths) await (await fetch(host.plainApi + path)).text();
  const session = await logInAt(host, "");
  expect((await session.query("SELECT 1")).rows).toHaveLength(1);
}

/** Returns a function that lists the distinct outcomes of Envoy's last requests. */
async function followWithEnvoy(fleet: Fleet, agent: Host, port: number): Promise<() => string[]> {
  for (const ip of [GOOD, BAD]) onTestFinished(await serveBoth(ip, port, () => ip));
  const envoy = await startEnvoy(fleet, agent, "iad");
  onTestFinished(async () => envoy.stop());
  let last: string[] = [];
  const requests = new SteadyRequests(envoy.entrance, (outcome) => (last = [...last.slice(-20), outcome]));
  onTestFinished(async () => requests.stop());
  return () => [...new Set(last)].sort();
}

test(
  "fifty rollbacks of both tiers fail no request, and leak nothing",
  { ...needs("envoy"), timeout: 3_600_000 },
  async () => {
    const options = { hosts: { global: 1, iad: 1 }, machines: 0, restarts: false, settings: everyFeature };
    const fleet = await Fleet.start(options);
    onTestFinished(async () => fleet.stop());
    const worker = fleet.host("iad-1");
    const hosts = fleet.hosts();
    for (const host of hosts) {
      host.env = { ...host.env, NODE_OPTIONS: `${host.env["NODE_OPTIONS"] ?? ""} --import=${PROBE.href}` };
      await host.restart();
    }
    const port = await freePorts(1);
    const put = async (ip: string): Promise<unknown> => {
      const body = [{ id: ip, app: "web", worker: worker.name, state: "started", address: `${ip}:${port}` }];
      return worker.client.request("/v1/tables/machines/rows", { method: "PUT", body });
    };
    await put(GOOD);
    const envoyAnswers = await followWithEnvoy(fleet, worker, port);
    const router = fleet.host("global-1");
    const published = "SELECT 1 FROM placements JOIN regions USING (region)";
    await until("the index has the app", async () => (await router.client.query(published)).rows.length > 0);
    const taking = hosts.map(async ({ client }) => client.call(API.createCheckpoint, { timeoutMs: 120_000 }));
    const checkpoints = (await Promise.all(taking)).map(({ id }) => id);
    const clients = hosts.map((host) => new BusyClients(host, "web"));
    for (const it of clients) onTestFinished(async () => it.stop());
    const untilAllList = async (hasBad: boolean): Promise<void> => {
      const isRight = (list: string): boolean => list.includes(GOOD) && list.includes(BAD) === hasBad;
      const right = (): number[] => clients.map(({ lists }) => Object.values(lists).filter(isRight).length);
      const wrong = (): unknown[] =>
        clients.flatMap(({ lists }) => Object.entries(lists).filter(([, it]) => !isRight(it)));
      const expected = { wrong: [], right: hosts.map(({ role }) => (role === "regional" ? 10 : 6)) };
      await expect.poll(() => ({ wrong: wrong(), right: right() }), { timeout: 30_000 }).toEqual(expected);
      await expect.poll(envoyAnswers, { timeout: 60_000 }).toEqual(hasBad ? [GOOD, BAD] : [GOOD]);
    };
    await untilAllList(false);
    const takeFailures = (): string[] => clients.flatMap((it) => it.takeFailures());
    takeFailures(); // The clients' first requests may have come before the agents knew the app.
    const failures: string[] = [];

    const samples = hosts.map((): Usage[] => []);
    const pids = hosts.map(({ pid }) => pid);
    for (let round = 0; round < SWITCHES; round++) {
      await put(BAD);
      await untilAllList(true);
      for (const [at, host] of hosts.entries()) {
        await useOtherFeatures(host);
        await outputOf(fleet.patina("region", "rollback", ...whereIs(host.cluster), "--to", checkpoints[at] ?? ""));
        await untilAllList(host === router);
        const failed = takeFailures().map((it) => `rollback ${round} of ${host.cluster}: ${it}`);
        process.stdout.write(failed.map((it) => `${it}\n`).join(""));
        failures.push(...failed);
      }
      for (const [at, host] of hosts.entries()) samples[at]?.push(await usageOf(host));
    }

    process.stdout.write(`${JSON.stringify(clients.map(({ longestMs }) => longestMs))}\n`);
    expect.soft(samples.map(leaksIn)).toEqual([[], []]);
    expect.soft(failures).toEqual([]);
    expect(hosts.map(({ pid }) => pid)).toEqual(pids);
    expect(hosts.flatMap((host) => host.log().match(/.*(connection is not open|Warning:).*/g) ?? [])).toEqual([]);
  },
);
