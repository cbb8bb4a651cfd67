/** Machines of a worker that does not answer leave all answers, and return with it. Restarts take no machine away. */
import { Resolver } from "node:dns/promises";
import { must } from "@patina/base";
import { afterAll, beforeAll, expect, test } from "vitest";
import { startTestFleet, type TestFleet, until } from "./testing/fleet.js";

const AGENTS = 5;
const ALL = ["1", "2", "3", "4", "5"];
let running: TestFleet;

beforeAll(async () => {
  running = await startTestFleet(["iad"], 300, { agentsPerRegion: AGENTS });
  const rows = ALL.map(
    (n) =>
      [
        "INSERT INTO machines (id, app, worker, state, address) VALUES (?, 'web', ?, 'started', ?)",
        [`m-${n}`, `iad-${n}`, `10.0.0.${n}:80`],
      ] as const,
  );
  for (const [i, [sql, params]] of rows.entries()) await running.client(`iad-${i + 1}`).transact([[sql, [...params]]]);
}, 90_000);

afterAll(async () => running.stop(), 60_000);

interface Listed {
  readonly endpoints?: readonly { readonly host: string }[];
}

const numbersOf = (hosts: readonly string[]): string =>
  hosts
    .map((host) => host.split(".").at(-1))
    .toSorted((a = "", b = "") => a.localeCompare(b))
    .join();
const hostsIn = ({ endpoints = [] }: Listed): string => numbersOf(endpoints.map(({ host }) => host));
const pidOf = (name: string): number =>
  must(running.fleet.supervisor.states().find((agent) => agent.name === name)?.pid, "a process");

async function placed(): Promise<string> {
  return hostsIn(await running.client("global-1").request<Listed>("/v1/apps/web/placement", { accept: [404, 503] }));
}

async function inDns(): Promise<string> {
  const resolver = new Resolver();
  resolver.setServers([must(running.agent("global-1").dns, "a DNS address")]);
  return numbersOf(await resolver.resolve4("web.patina.internal").catch(() => []));
}

test(
  "a worker that is frozen loses its machines within 15 s, and has them back within 2 s",
  { timeout: 90_000 },
  async () => {
    const all = ALL.join();
    await until("every machine is listed", async () => (await placed()) === all && (await inDns()) === all);
    const over = new AbortController();
    const watch = running
      .client("global-1")
      .events("/v1/apps/web/watch", { timeoutMs: 0, signal: over.signal }) as AsyncIterable<
      { snapshot?: Listed } & Listed
    >;
    let watched = "";
    const following = (async () => {
      for await (const event of watch) watched = hostsIn(event.snapshot ?? event);
    })().catch(() => undefined);
    await until("the watch has them", async () => watched === all);
    const pid = pidOf("iad-4");
    const isEverywhere = async (expected: string): Promise<boolean> =>
      watched === expected && (await placed()) === expected && (await inDns()) === expected;
    process.kill(pid, "SIGSTOP");
    try {
      await until("its machine is gone", async () => isEverywhere("1,2,3,5"), 15_000);
    } finally {
      process.kill(pid, "SIGCONT");
    }
    // The DNS may repeat an answer for the five seconds that resolvers may cache it, too.
    await until("its machine is back", async () => watched === all && (await placed()) === all, 2000);
    await until("the DNS has it", async () => (await inDns()) === all);
    over.abort();
    await following;
  },
);

test("no machine disappears while each agent restarts in turn", { timeout: 120_000 }, async () => {
  const seen = new Set<string>();
  let isOver = false;
  const looking = (async () => {
    while (!isOver) for (const list of [await placed(), await inDns()]) seen.add(list);
  })();
  for (const n of ALL) {
    await running.fleet.supervisor.stop(`iad-${n}`);
    running.fleet.supervisor.start(`iad-${n}`);
    await running.fleet.supervisor.ready();
  }
  isOver = true;
  await looking;
  expect([...seen]).toEqual([ALL.join()]);
});
