/** Machines of a worker that does not answer leave all answers, and return with it. Restarts take no machine away. */
import { Resolver } from "node:dns/promises";
import { type Fleet, expectWithin, until } from "@patina/testkit";
import { afterAll, beforeAll, expect, test } from "vitest";
import { startQuietFleet } from "../testing/fleets.ts";

const AGENTS = 5;
const ALL = ["1", "2", "3", "4", "5"];
let fleet: Fleet;

beforeAll(async () => {
  fleet = await startQuietFleet({ global: 1, iad: AGENTS });
  const rows = ALL.map(
    (n) =>
      [
        "INSERT INTO machines (id, app, worker, state, address) VALUES (?, 'web', ?, 'started', ?)",
        [`m-${n}`, `iad-${n}`, `10.0.0.${n}:80`],
      ] as const,
  );
  for (const [i, [sql, params]] of rows.entries()) await fleet.client(`iad-${i + 1}`).transact([[sql, [...params]]]);
});

afterAll(async () => fleet.stop());

interface Listed {
  readonly endpoints?: readonly { readonly host: string }[];
}

const numbersOf = (hosts: readonly string[]): string =>
  hosts
    .map((host) => host.split(".").at(-1))
    .toSorted((a = "", b = "") => a.localeCompare(b))
    .join();
const hostsIn = ({ endpoints = [] }: Listed): string => numbersOf(endpoints.map(({ host }) => host));

async function placed(at = "global-1"): Promise<string> {
  return hostsIn(await fleet.client(at).request<Listed>("/v1/apps/web/placement", { accept: [404, 503] }));
}

async function inDns(): Promise<string> {
  const resolver = new Resolver();
  resolver.setServers([fleet.host("global-1").dns]);
  return numbersOf(await resolver.resolve4("web.patina.internal").catch(() => []));
}

test("a worker that is frozen loses its machines within 15 s, and has them back within 2 s", async () => {
  const all = ALL.join();
  await until("every machine is listed", async () => (await placed()) === all && (await inDns()) === all);
  const over = new AbortController();
  const watch = fleet
    .client("global-1")
    .events("/v1/apps/web/watch", { timeoutMs: 0, signal: over.signal }) as AsyncIterable<
    { snapshot?: Listed } & Listed
  >;
  let watched = "";
  const following = (async () => {
    for await (const event of watch) {
      const isKeepAlive = Object.keys(event).length === 0;
      if (!isKeepAlive) watched = hostsIn(event.snapshot ?? event);
    }
  })().catch(() => undefined);
  await until("the watch has them", async () => watched === all);

  const isEverywhere = async (expected: string): Promise<boolean> =>
    watched === expected && (await placed()) === expected && (await inDns()) === expected;
  fleet.host("iad-4").freeze();
  try {
    expectWithin(15_000, await until("its machine is gone", async () => isEverywhere("1,2,3,5")));
  } finally {
    fleet.host("iad-4").thaw();
  }
  // The DNS may repeat an answer for the five seconds that resolvers may cache it, too.
  expectWithin(2000, await until("its machine is back", async () => watched === all && (await placed()) === all));
  await until("the DNS has it", async () => (await inDns()) === all);
  // Each agent confirms the return in its own round, and the next test makes the router ask all of them.
  for (const n of ALL) await until(`iad-${n} has it`, async () => (await placed(`iad-${n}`)) === all);
  over.abort();
  await following;
});

test("no machine disappears while each agent restarts in turn", async () => {
  const seen = new Set<string>();
  let isOver = false;
  const looking = (async () => {
    while (!isOver) for (const list of [await placed(), await inDns()]) seen.add(list);
  })();
  for (const n of ALL) {
    await fleet.host(`iad-${n}`).restart();
  }
  isOver = true;
  await looking;
  expect([...seen]).toEqual([ALL.join()]);
});
