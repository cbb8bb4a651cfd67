/** Automatic removals that turn out to be wrong cost no row and no traffic. `ops/sim/src/hosts/` plays further cases in virtual time. */
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { Fleet, type Host, outputOf, until } from "@patina/testkit";
import { afterAll, beforeAll, expect, test } from "vitest";
import { expectPassing, machineIds, outOf, SOON } from "../testing/workers.ts";

/**
 * Longer steps make every heartbeat look late, so a second agent publishes. The router then confirms no sole publisher, and no agent
 * that asks it drops rows.
 */
const STEP_SECONDS_WITH_ONE_PUBLISHER = 4;

let fleet: Fleet;
let first: Host;
let second: Host;
let lone: Host;

beforeAll(async () => {
  fleet = await Fleet.start({ hosts: { global: 1, iad: 3 }, machines: 9, daysAgo: 30 });
  [first, second, lone] = [fleet.host("iad-1"), fleet.host("iad-2"), fleet.host("iad-3")];
  await outputOf(fleet.patina("workers", "auto-remove", "--region", "iad", "10m"));
});
afterAll(async () => fleet.stop());

const running = (...on: Host[]): string[] =>
  fleet.machines
    .running()
    .flatMap(({ id, worker }) => (on.includes(worker) ? id : []))
    .sort();
const count = async ({ client }: Host, from: string): Promise<unknown> =>
  (await client.query(`SELECT count(*) FROM ${from}`)).rows[0]?.[0];

/** Each agent records the departure of the one before it, so the last one believes that it is the whole region. */
async function stopInTurn(): Promise<void> {
  for (const [n, host] of [first, second].entries()) {
    await host.stop();
    await expect.poll(async () => count(lone, "_patina_rows__patina_members WHERE db = 'left'"), SOON).toBe(n + 1);
  }
  await lone.stop();
}

/** The lone host loses its way to these hosts, by default to all. */
async function divide(from?: readonly Host[]): Promise<void> {
  await stopInTurn();
  await fleet.cutOff([lone], from);
  for (const host of [first, second, lone]) host.launch();
  await Promise.all([first, second, lone].map(async (host) => host.ready()));
  await skipUntil(
    660,
    async () => (await outOf("iad-3", first)) === "removed" && (await outOf("iad-1", lone)) === "removed",
  );
}

async function skipUntil(seconds: number, isDone: () => Promise<boolean>, stepSeconds = 120): Promise<void> {
  await fleet.skip({ seconds });
  await expect
    .poll(async () => (await isDone()) || fleet.skip({ seconds: stepSeconds }), { ...SOON, interval: 2000 })
    .toBe(true);
}

/** Behind its cut, the lone host drops rows only if its configuration names no router. */
async function setRouters(apis: readonly string[]): Promise<void> {
  await lone.restart({ "global.apis": apis });
}

async function expectWhole(): Promise<void> {
  for (const host of fleet.hosts()) await expectPassing(host, running(...fleet.workers));
  await fleet.untilEqual("iad", SOON.timeout);
}

/** Whether the agent has counted the absence of so many hosts beyond the day on which their rows are due. */
async function isOverdue(at: Host, hosts: number): Promise<boolean> {
  const absences = "_patina_rows__patina_orders WHERE active AND kind LIKE 'absence/%' AND detail ->> 'awayMs' > 3e8";
  return (await count(at, absences)) === hosts;
}

async function expectCalm(): Promise<void> {
  await expect.poll(async () => outputOf(fleet.patina("status")), { ...SOON, interval: 2000 }).toBeDefined();
  await fleet.untilEqual("iad", SOON.timeout);
}

test("neither side of a partition drops rows while both reach the router", async () => {
  await divide([first, second]);
  // Each side has removed the other, so no member is missed any more.
  for (const host of [first, lone]) {
    await expect
      .poll(async () => host.client.text("/metrics"), SOON)
      .toContain('patina_findings{fault="divided-region",level="problem"} 1');
  }
  await skipUntil(4 * 86_400, async () => (await isOverdue(lone, 2)) && (await isOverdue(first, 1)));
  for (const host of [first, lone]) expect(await machineIds(host)).toHaveLength(9);
  await fleet.heal();
  await expectWhole();
  await expectCalm();
});

test("all is back after both have dropped the rows, and have forgotten that", async () => {
  // Sides that see each other's checkpoints keep their tombstones.
  const ownStore = join(fleet.dir, "own-checkpoints");
  mkdirSync(ownStore);
  await lone.restart({ "checkpoint.store": pathToFileURL(ownStore).href });
  await fleet.untilEqual("iad", SOON.timeout);
  await divide();
  await setRouters([]);
  await fleet.machines.stop(
    fleet.machines
      .running()
      .filter(({ worker }) => worker === lone)
      .slice(0, 1),
  );
  await skipUntil(
    3 * 86_400 + 660,
    async () => (await machineIds(first)).length === 6 && (await machineIds(lone)).length === 2,
    STEP_SECONDS_WITH_ONE_PUBLISHER,
  );
  await skipUntil(
    3 * 3600,
    async () => (await count(first, "_patina_tombstones")) === 0 && (await count(lone, "_patina_tombstones")) === 0,
  );
  await lone.restart({ "global.apis": [fleet.host("global-1").api], "checkpoint.store": fleet.checkpoints });
  await fleet.heal();
  await expectWhole();
  expect(await machineIds(first)).toHaveLength(8);
  // The newest checkpoint may be one from the lone host's own store, and `separate-store` then lasts ten minutes.
  await first.client.request("/v1/checkpoints", { method: "POST", timeoutMs: SOON.timeout });
  await fleet.untilEqual("iad", SOON.timeout);
  await fleet.skip({ seconds: 660 });
  // Rows are equal before the evicted members have enlisted again, and only a member's departure is recorded.
  await expectCalm();
});

test("a new host that restores the lone host's branch takes no machine away", async () => {
  await divide();
  await setRouters([]);
  await skipUntil(3 * 86_400, async () => (await machineIds(lone)).length === 2);
  await lone.client.request("/v1/checkpoints", { method: "POST", timeoutMs: SOON.timeout });
  await fleet.remove(lone, "kill");
  const before = first.log().length;
  await fleet.add("iad");
  await until(
    "the drop has arrived",
    () => first.log().includes("wrote this worker's rows again", before),
    SOON.timeout,
  );
  await expectWhole();
});

test("an operator's removal wins, also over later writes behind the cut", async () => {
  await fleet.heal();
  await fleet.cutOff([second]);
  await expect.poll(async () => (await first.fetch("/v1/workers/iad-2", { method: "DELETE" })).status, SOON).toBe(200);
  await second.client.transact([["UPDATE machines SET cpus = 2 WHERE worker = 'iad-2'", []]]);
  await fleet.heal();
  for (const host of [second, first])
    await expect
      .poll(async () => (await machineIds(host)).filter((id) => running(second).includes(id)), SOON)
      .toEqual([]);
  await expectPassing(fleet.host("global-1"), running(first));
});
