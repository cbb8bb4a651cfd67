/** The kit's fleets of First steps, as a DNS client sees them. The tests follow one fleet as it grows. */
import { Fleet, type Host, manualBlocks, THREE_HOSTS, TWO_REGIONS } from "@patina/testkit";
import { afterAll, beforeAll, expect, test } from "vitest";
import { ONE_REGION, ROUTERS, SECOND_REGION } from "../testing/first-steps.ts";
import { addressesAt } from "../testing/lookups.ts";

const SOON = { timeout: 60_000, interval: 250 };

let fleet: Fleet;

beforeAll(async () => {
  fleet = await Fleet.start({ ...THREE_HOSTS, hasClusterStores: true });
});
afterAll(async () => fleet.stop());

function commandsIn(...sections: readonly string[]): string {
  return sections
    .flatMap((section) => manualBlocks(section, "sh"))
    .join("")
    .replaceAll("\\\n", "");
}

async function expectAnswer(at: string, app: string, answer: Host | "ENOTFOUND"): Promise<void> {
  const expected = typeof answer === "string" ? answer : [answer.ip];
  await expect.poll(async () => addressesAt(fleet.host(at), app), SOON).toEqual(expected);
}

test("the flags are the guide's, apart from those for the bucket", () => {
  const [, flags = ""] = /^patina fleet init (.*)$/m.exec(commandsIn(ONE_REGION)) ?? [];
  const words = flags.replaceAll(/--(checkpoints|env) \S+/g, "").match(/'[^']*'|\S+/g);
  expect(words?.map((word) => word.replaceAll("'", ""))).toEqual([
    "--region",
    ...fleet.clusters,
    ...THREE_HOSTS.initFlags,
  ]);
});

test("three hosts resolve a service until its file is removed", async () => {
  const host = fleet.host("iad-2");
  host.registrar.add("brief");
  for (const { name } of fleet.workers) await expectAnswer(name, "brief", host);
  host.registrar.remove("brief");
  await expectAnswer("iad-1", "brief", "ENOTFOUND");
});

test("the grown fleet has the guide's agents, and resolves a service from the other region", async () => {
  await TWO_REGIONS.grow(fleet);
  const added = commandsIn(ONE_REGION, ROUTERS, SECOND_REGION).matchAll(/fleet add (\S+) .*--address (\S+)\.internal/g);
  expect(fleet.hosts().map(({ name, address }) => [name, address])).toEqual(
    [...added].map(([, name, host = ""]) => [name, fleet.host(host).address]),
  );
  fleet.host("iad-2").registrar.add("hello");
  await expectAnswer("fra-1", "hello", fleet.host("iad-2"));
});

test("a shared host loses power, and returns with its router and its registrar", async () => {
  const [worker, router, far] = [fleet.host("iad-2"), fleet.host("router-2"), fleet.host("fra-1")];
  far.registrar.add("hello");
  await fleet.powerOff(worker);
  expect([worker, router, worker.registrar].map(({ isRunning }) => isRunning)).toEqual([false, false, false]);
  await expectAnswer("iad-1", "hello", far);

  await worker.start();
  worker.registrar.add("later");
  for (const at of ["fra-1", "router-2"]) await expectAnswer(at, "later", worker);
  await expectAnswer("iad-1", "hello", worker);
  expect(fleet.hosts().flatMap(({ failures, registrar }) => [...failures, ...registrar.failures])).toEqual([]);
});
