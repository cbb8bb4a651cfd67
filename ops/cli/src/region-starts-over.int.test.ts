/** A region that was restored before loses its disks and its checkpoints, and is found by routers again. */
import { rmSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { PatinaClient } from "@patina/api";
import { must } from "@patina/base";
import { agentsOf, findRouter } from "@patina/fleet";
import { afterAll, beforeAll, expect, test } from "vitest";
import { startTestFleet, type TestFleet, until } from "./testing/fleet.js";
import { Runbook } from "./testing/runbook.js";

let running: TestFleet;

beforeAll(async () => {
  running = await startTestFleet(["iad"]);
}, 90_000);

afterAll(async () => running.stop(), 60_000);

const agents = () => agentsOf(running.fleet.layout.fleet, "iad");
const write = async (id: string, app: string) =>
  new PatinaClient(must(agents()[0], "an agent").api).transact([
    ["INSERT INTO machines (id, app, state) VALUES (?, ?, 'started')", [id, app]],
  ]);

async function found(app: string): Promise<void> {
  const router = await findRouter(running.fleet.layout.fleet);
  const resolve = async () => router.request<{ result: string }>(`/v1/apps/${app}/placement`, { accept: [404, 503] });
  await until(`${app} is found`, async () => (await resolve()).result === "found", 30_000);
}

async function patina(...args: string[]): Promise<string> {
  const { status, stdout, stderr } = await running.patina(...args);
  expect(`${status} ${stderr}`).toMatch(/^0 /);
  return stdout;
}

test("a region without disks and checkpoints starts over, and publishes again", { timeout: 120_000 }, async () => {
  await write("m1", "before");
  await found("before");
  await patina("checkpoint", "create", "--region", "iad");
  expect(await patina("region", "restore", "iad", "--from", "latest", "--replace")).toContain("generation 2");

  await until(
    "the global tier knows the new generation",
    async () => {
      const router = await findRouter(running.fleet.layout.fleet);
      const { regions } = await router.request<{ regions: { generation: number }[] }>("/v1/regions");
      return regions[0]?.generation === 2;
    },
    30_000,
  );

  await Promise.all(agents().map(async ({ name }) => running.fleet.supervisor.kill(name)));
  for (const { node_dir: dir } of agents()) rmSync(must(dir, "a directory"), { recursive: true });
  const store = fileURLToPath(must(running.fleet.layout.fleet.checkpoints, "a store"));
  rmSync(join(store, "v1/iad"), { recursive: true });

  const steps = new Runbook("lost-region-and-checkpoints", running.patina);
  const iad = { REGION: "iad" };
  expect(await steps.next("checkpoint list", iad)).not.toContain("g0");
  for (const { name } of agents()) running.fleet.supervisor.start(name);
  await running.fleet.supervisor.ready();
  await write("m2", "after");
  expect(await steps.next("region readmit", iad)).toContain("iad is generation 3");
  await found("after");
  await until("the index agrees", async () => (await running.patina("verify", "--all")).status === 0, 60_000);
  await steps.next("verify");
  expect(steps.left).toEqual([]);
});
