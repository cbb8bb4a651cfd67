/** A region that was restored before loses its disks and its checkpoints, and is found by routers again. */
import { rmSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { must } from "@patina/base";
import { type Fleet, Runbook, until } from "@patina/testkit";
import { afterAll, beforeAll, expect, test } from "vitest";
import { startQuietFleet } from "../testing/fleets.ts";

let fleet: Fleet;

beforeAll(async () => {
  fleet = await startQuietFleet({ global: 1, iad: 2 });
});

afterAll(async () => fleet.stop());

const agents = () => fleet.hosts("iad");
const write = async (id: string, app: string) =>
  must(agents()[0], "an agent").client.transact([
    ["INSERT INTO machines (id, app, state) VALUES (?, ?, 'started')", [id, app]],
  ]);

async function found(app: string): Promise<void> {
  const router = fleet.client("global-1");
  const resolve = async () => router.request<{ result: string }>(`/v1/apps/${app}/placement`, { accept: [404, 503] });
  await until(`${app} is found`, async () => (await resolve()).result === "found", 30_000);
}

async function patina(...args: string[]): Promise<string> {
  const { status, stdout, stderr } = await fleet.patina(...args);
  expect(`${status} ${stderr}`).toMatch(/^0 /);
  return stdout;
}

test("a region without disks and checkpoints starts over, and publishes again", async () => {
  await write("m1", "before");
  await found("before");
  await patina("checkpoint", "create", "--region", "iad");
  await fleet.killAgents("iad");
  expect(await patina("region", "restore", "--region", "iad", "--from", "latest", "--replace")).toContain(
    "generation 2",
  );
  await fleet.startAgents("iad");

  await until(
    "the global tier knows the new generation",
    async () => {
      const router = fleet.client("global-1");
      const { regions } = await router.request<{ regions: { generation: number }[] }>("/v1/regions");
      return regions[0]?.generation === 2;
    },
    30_000,
  );

  await fleet.loseDisks("iad");
  const store = fileURLToPath(fleet.checkpoints);
  rmSync(join(store, "v1/iad"), { recursive: true });

  const steps = new Runbook("lost-region-and-checkpoints", fleet.patina);
  const iad = { REGION: "iad" };
  expect(await steps.next("checkpoint list", iad)).not.toContain("g0");
  await fleet.startAgents();
  await write("m2", "after");
  expect(await steps.next("region readmit", iad)).toContain("iad started generation 3");
  await found("after");
  await until("the index agrees", async () => (await fleet.patina("verify", "--all")).status === 0, 60_000);
  await steps.next("verify");
  expect(steps.left).toEqual([]);
});
