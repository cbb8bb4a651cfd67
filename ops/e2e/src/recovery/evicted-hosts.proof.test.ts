/** A restore's plan names the hosts that it evicts, and the apps that lose their last endpoints with them. */
import { API } from "@patina/contract";
import type { Fleet } from "@patina/testkit";
import { afterAll, beforeAll, expect, test } from "vitest";
import { startQuietFleet } from "../testing/fleets.ts";
import { putMachines } from "../testing/schedulers.ts";
import { checkpointOf } from "../testing/undoing.ts";
import { outOf, SOON } from "../testing/workers.ts";

let fleet: Fleet;

beforeAll(async () => {
  fleet = await startQuietFleet({ global: 2, iad: 3 });
});
afterAll(async () => fleet.stop());

async function rollBack(...args: string[]): Promise<string> {
  const { status, stderr } = await fleet.patina("region", "rollback", ...args);
  expect(status, stderr).toBe(0);
  return stderr;
}

test("a worker that is down is named with the apps that run only there, until it has been evicted", async () => {
  const [survivor, lost] = [fleet.host("iad-1"), fleet.host("iad-3")];
  await putMachines(survivor, ["web-1"]);
  await putMachines(lost, ["web-3"]);
  await putMachines(lost, ["blog-3"], "blog");
  const args = ["--region", "iad", "--to", await checkpointOf(fleet)];
  const endpointsOfBlog = async (): Promise<unknown> =>
    (await survivor.client.call(API.getEndpoints, { path: { app: "blog" } })).endpoints;
  const expectNamed = (plan: string): void => {
    expect(plan).toContain("evict 1 host that is not running: iad-3\n");
    expect(plan).toMatch(/warning: 1 app runs only there.*: blog\n/);
  };
  expect(await rollBack(...args, "--dry-run")).not.toContain("evict");

  await lost.kill();
  expectNamed(await rollBack(...args, "--dry-run"));
  await expect.poll(async () => outOf("iad-3", survivor), SOON).not.toBeNull();
  expect(await endpointsOfBlog()).toHaveLength(1);
  expectNamed(await rollBack(...args));
  await expect.poll(endpointsOfBlog, SOON).toEqual([]);
  expect(await rollBack(...args, "--dry-run")).not.toContain("evict");
});

test("a router that is down is named", async () => {
  const { id } = await fleet.client("global-1").call(API.createCheckpoint);
  await fleet.host("global-2").kill();
  const plan = await rollBack("--global", "--to", id, "--dry-run");
  expect(plan).toContain("evict 1 host that is not running: global-2\n");
  expect(plan).not.toContain("only there");
});
