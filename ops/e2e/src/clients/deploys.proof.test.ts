/**
 * An app grows from 1 to 100 machines, changes its addresses and shrinks behind four real proxies, which have the guide's configurations.
 * No request may fail. A machine serves on for the guide's grace time after its row has gone. Then it answers 410, as if another program
 * had its address: a proxy would hide a refused connection by trying the next machine, and a list that is too old would go unseen.
 */
import { once } from "node:events";
import { createServer, type Server } from "node:http";
import { must } from "@patina/base";
import { missingPrograms, needs } from "@patina/base/testing";
import { freePorts } from "@patina/security/testing";
import {
  type Fleet,
  NO_CREDENTIALS,
  programsOf,
  PROXIES,
  type RunningTool,
  seconds,
  proxyConfig,
  startTool,
  SteadyRequests,
  until,
} from "@patina/testkit";
import { afterAll, beforeAll, expect, test } from "vitest";
import { startQuietFleet } from "../testing/fleets.ts";

type Proxy = (typeof PROXIES)[number];

const GRACE_MS = 10_000;
/** Each proxy answers so many requests after the grace time of a step. */
const REQUESTS_AFTER_GRACE = 100;
const STEP_WITHIN_MS = 40_000;
/** How many of an app's machines a proxy must use. The DNS names 16 to each client. */
const MACHINES_USED: Readonly<Record<Proxy, number>> = { haproxy: 16, caddy: 16, nginx: 16, traefik: Infinity };

/** The proxies that ask the DNS run twice: with workers as the guide says, and with routers. */
const SETUPS = PROXIES.flatMap((name) => [
  { name, isAtWorker: true, title: name },
  ...(name === "traefik" ? [] : [{ name, isAtWorker: false, title: `${name} with the routers' DNS` }]),
]);

interface Machine {
  readonly host: string;
  readonly server: Server;
  /** When its row was deleted, or got another address. */
  goneMs: number;
}

interface Running {
  readonly name: Proxy;
  readonly tool: RunningTool;
  readonly requests: SteadyRequests;
  readonly problems: string[];
}

let fleet: Fleet;
let port: number;
const machines: Machine[] = [];
/** By the number in the row's id. */
const listed = new Map<number, Machine>();
const tools: RunningTool[] = [];
const proxies = new Map<string, Running>();

async function startMachine(): Promise<Machine> {
  const n = machines.length;
  const host = `127.0.${20 + Math.floor(n / 250)}.${1 + (n % 250)}`;
  const server = createServer((_request, response) => {
    response.statusCode = performance.now() > machine.goneMs + GRACE_MS ? 410 : 200;
    response.end(host);
  });
  // Otherwise a machine could close a connection at the moment in which a proxy uses it again.
  server.keepAliveTimeout = 0;
  const machine: Machine = { host, server, goneMs: Infinity };
  machines.push(machine);
  await once(server.listen(port, host), "listening");
  return machine;
}

const range = (from: number, to: number): number[] => Array.from({ length: to - from }, (_, n) => from + n);

/** One transaction gives each of these rows a new machine, or deletes them. */
async function write(rows: readonly number[], how: "deploy" | "delete"): Promise<void> {
  const old = rows.flatMap((row) => listed.get(row) ?? []);
  const upsert = `INSERT INTO machines (id, app, state, address) VALUES (?, 'hello', 'started', ?)
    ON CONFLICT (id) DO UPDATE SET address = excluded.address`;
  const statements = rows.map(async (row) => {
    listed.delete(row);
    if (how === "delete") return ["DELETE FROM machines WHERE id = ?", [`hello-${row}`]];
    const machine = await startMachine();
    listed.set(row, machine);
    return [upsert, [`hello-${row}`, `${machine.host}:${port}`]];
  });
  await fleet.client("iad-1").transact(await Promise.all(statements));
  for (const machine of old) machine.goneMs = performance.now();
}

/** Waits at all proxies side by side. One that fails gets a note, and the others go on. */
async function atEachProxy(step: string, wait: (running: Running) => Promise<unknown>): Promise<void> {
  await Promise.all(
    [...proxies.values()].map(async (running) =>
      wait(running).catch((thrown: unknown) => running.problems.push(`${step}: ${String(thrown)}`)),
    ),
  );
}

async function untilAnswered({ requests }: Running, count: number): Promise<void> {
  const wanted = requests.answered + count;
  await until(`${count} further answers`, () => requests.answered >= wanted, STEP_WITHIN_MS);
}

/** Each proxy uses the listed machines, and has served on beyond the grace time of all others. */
async function settle(step: string): Promise<void> {
  const beganMs = performance.now();
  const graceEndsMs = Math.max(0, ...machines.map(({ goneMs }) => (goneMs === Infinity ? 0 : goneMs + GRACE_MS)));
  await atEachProxy(step, async (running) => {
    const wanted = Math.min(listed.size, MACHINES_USED[running.name]);
    const used = (): number =>
      [...listed.values()].filter(({ host }) => (running.requests.lastSentMs.get(host) ?? 0) > beganMs).length;
    const isSettled = (): boolean => used() >= wanted && performance.now() > graceEndsMs;
    await until(() => `${wanted} machines get requests, not ${used()}`, isSettled, STEP_WITHIN_MS);
    await untilAnswered(running, REQUESTS_AFTER_GRACE);
  });
}

async function deploy(): Promise<void> {
  await write(range(1, 15), "deploy");
  await settle("15 machines");
  await write(range(15, 100), "deploy");
  await settle("100 machines");
  for (const from of range(0, 5).map((batch) => batch * 20)) {
    await write(range(from, from + 20), "deploy");
    await atEachProxy("a batch of new addresses", async (running) => untilAnswered(running, 40));
  }
  await settle("new addresses in five batches");
  await write(range(0, 100), "deploy");
  await settle("new addresses for all at once");
  await write(range(1, 100), "delete");
  await settle("one machine again");
  await write([0], "deploy");
  await settle("a new address for the only machine");
}

beforeAll(async () => {
  fleet = await startQuietFleet({ global: 2, iad: 2 }, NO_CREDENTIALS);
  port = await freePorts(1);
  await write([0], "deploy");
  const installed = SETUPS.filter(({ name }) => missingPrograms(programsOf(name)).length === 0);
  const starting = installed.map(async ({ name, isAtWorker, title }) => {
    const config = proxyConfig(fleet, name, fleet.hosts(isAtWorker ? "iad" : "global"));
    const tool = await startTool(fleet, name, port, config);
    tools.push(tool);
    const isServing = async (): Promise<boolean> => (await tool.hosts()) === machines[0]?.host;
    await until(() => `${title} serves the app: ${tool.output()}`, isServing, STEP_WITHIN_MS);
    proxies.set(title, { name, tool, requests: new SteadyRequests(tool.entrance), problems: [] });
  });
  await Promise.all(starting);
  await deploy();
  await Promise.all([...proxies.values()].map(async ({ requests }) => requests.stop()));
});

afterAll(async () => {
  await Promise.all([...proxies.values()].map(async ({ requests }) => requests.stop()));
  await Promise.all(tools.map(async ({ stop }) => stop()));
  for (const { server } of machines) server.close().closeAllConnections();
  await fleet.stop();
});

for (const { name, title } of SETUPS) {
  test(
    `${title} loses no request while an app grows, changes its addresses and shrinks`,
    needs(...programsOf(name)),
    () => {
      const { tool, requests, problems } = must(proxies.get(title), title);
      const lateMs = Math.max(...machines.map(({ host, goneMs }) => (requests.lastSentMs.get(host) ?? 0) - goneMs));
      console.log(
        `${title}: ${requests.answered} answers by ${requests.lastSentMs.size} machines, the last one ${seconds(lateMs)} after its row had gone`,
      );
      const { failed, failures } = requests;
      expect({ failed, failures, problems }, tool.output().slice(-3000)).toEqual({
        failed: 0,
        failures: [],
        problems: [],
      });
    },
  );
}
