/** What Patina is compared with: a client agent of Consul before one server, with stale reads, and a bare echo. */
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { freePorts } from "@patina/security/testing";
import { withTracedSyncs } from "@patina/testkit";
import { askedWhile, type Pace } from "../../load/steady-questions.ts";
import { MachinePuts } from "../../machine-puts.ts";
import { type Consul, CONSUL_DOMAIN, startConsul, startConsulClient } from "../../peers/consul.ts";
import { Servers } from "../../peers/servers.ts";
import { askedApps, type Case, machineOf, writeSteadily, WRITES_A_SECOND } from "./cases.ts";
import type { Outcome } from "./suite.ts";

const ECHO = fileURLToPath(new URL("../../peers/echo.child.ts", import.meta.url));
const WORKER = { name: "worker", ip: "10.255.0.1" };
/** Consul's client holds no rows, so it has nothing to load, copy or back up. */
const WORKS_OF_CONSUL: readonly Case["work"][] = ["none", "writes here", "writes at a peer"];
/** Its client has no log that starts over, so long cases show nothing more. */
const SECONDS_MAX = 12;
const CHANGED_SERVICES = 100;

export async function runEcho(dir: string, seconds: number): Promise<Outcome> {
  const [servers, port] = [new Servers(), await freePorts()];
  try {
    servers.spawn(process.execPath, [ECHO, `${port}`], dir);
    const questions = { dns: { address: `127.0.0.1:${port}`, names: askedApps }, isEcho: true };
    return { ...(await askedWhile(questions, async () => delay(seconds * 1000))), writes: [] };
  } finally {
    await servers.stop();
  }
}

export async function runConsul(cases: readonly Case[], dir: string, rows: number): Promise<Map<Case, Outcome>> {
  const [servers, clients, outcomes] = [new Servers(), new Servers(), new Map<Case, Outcome>()];
  try {
    const server = await startFilledConsul(servers, dir, rows);
    for (const it of cases.filter(({ work }) => WORKS_OF_CONSUL.includes(work))) {
      outcomes.set(it, await playAtConsul(it, await startClientWithSyncs(clients, dir, server, it.syncMs), server));
      await clients.stop();
    }
    return outcomes;
  } finally {
    await Promise.all([clients.stop(), servers.stop()]);
  }
}

export async function startFilledConsul(servers: Servers, dir: string, rows: number): Promise<Consul> {
  const machines = Array.from({ length: rows }, (_, n) => ({ ...machineOf(n), worker: WORKER }));
  return startConsul(servers, dir, machines);
}

export async function startClientWithSyncs(
  clients: Servers,
  dir: string,
  server: Consul,
  syncMs: number,
): Promise<Consul> {
  return startConsulClient(clients, dir, server, (command) =>
    syncMs === 0 ? command : withTracedSyncs(command, join(dir, "syncs"), syncMs),
  );
}

export async function playAtConsul(it: Case, client: Consul, server: Consul, asking: Pace = {}): Promise<Outcome> {
  const pace = { perSecond: WRITES_A_SECOND, seconds: Math.min(it.seconds, SECONDS_MAX) };
  const serviceOf = (n: number) => ({ ID: `changed-${n % CHANGED_SERVICES}`, Port: 1 + n });
  const work = async (): Promise<unknown> => {
    if (it.work === "none") return delay(pace.seconds * 1000);
    if (it.work === "writes at a peer") {
      const puts = new MachinePuts(server.url, "/v1/catalog/register");
      return writeSteadily(puts, pace, (n) => ({
        Node: WORKER.name,
        Address: WORKER.ip,
        Service: { ...serviceOf(n), Service: "changed" },
      }));
    }
    // Its client syncs each registration alone, so on a slow disk they would go on for many minutes.
    const puts = new MachinePuts(client.url, "/v1/agent/service/register");
    void writeSteadily(puts, pace, (n) => ({ ...serviceOf(n), Name: "changed" }));
    return delay(pace.seconds * 1000);
  };
  const questions = {
    dns: { address: client.dns, names: askedApps.map((app) => `${app}.${CONSUL_DOMAIN}`) },
    http: { url: client.url, paths: askedApps.map((app) => `/v1/health/service/${app}?passing&stale`) },
  };
  return { ...(await askedWhile({ ...questions, ...asking }, work)), writes: [] };
}
