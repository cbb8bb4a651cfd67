/** Rollbacks of a region in which schedulers hold leases, whose rows are kept or reverted. */
import { EXIT } from "@patina/base";
import { holdLease } from "@patina/client";
import { buildRelease, type Fleet, type Host, LAST_RELEASE, needsRelease, outputOf, runPatina } from "@patina/testkit";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { findingsOf } from "../testing/disks.ts";
import { startExample } from "../testing/examples.ts";
import { startQuietFleet } from "../testing/fleets.ts";
import { generationAt } from "../testing/restores.ts";
import { clientAt, putMachines } from "../testing/schedulers.ts";
import { checkpointOf, outcomesOf } from "../testing/undoing.ts";
import { expectPassing, machineIds, SOON } from "../testing/workers.ts";

let fleet: Fleet;
let first: Host;
let second: Host;

beforeAll(async () => {
  fleet = await startQuietFleet({ global: 1, iad: 2 });
  [first, second] = [fleet.host("iad-1"), fleet.host("iad-2")];
});
afterAll(async () => fleet.stop());

const inRegion = async (...args: string[]) => fleet.patina(...args, "--region", "iad");

/** Replaces the only machine of a scheduler that never repairs its rows. */
async function runOnly(host: Host, name: string): Promise<void> {
  await host.client.transact([`DELETE FROM machines WHERE id GLOB '${host.name}/mine/*'`]);
  await putMachines(host, [`${host.name}/mine/${name}`]);
}

test("--keep-leased is refused where it would have no effect", async () => {
  const restore = await inRegion("region", "restore", "--from", "latest", "--keep-leased");
  expect([restore.status, restore.stderr]).toEqual([EXIT.usage, expect.stringContaining("Add --replace")]);
  const global = await fleet.patina("region", "rollback", "--global", "--to", "latest", "--keep-leased");
  expect([global.status, global.stderr]).toEqual([EXIT.usage, expect.stringContaining("has no leases")]);
});

test("with --no-keep-leased, the example repairs its rows, and other holders are named until a replay", async () => {
  const restores: number[] = [];
  const lease = await holdLease(clientAt(second), "mine", { onRestore: (it) => restores.push(it) });
  onTestFinished(() => lease.close());
  const scheduler = await startExample(fleet, "scheduler", [first], ["web", "2", "iad-1"]);
  await expect.poll(scheduler.output, SOON).toContain("started 2 machines");
  await runOnly(second, "dead");
  const checkpoint = await checkpointOf(fleet);
  await runOnly(second, "running");
  const stopMachines = async (replaced: number): Promise<void> => {
    await first.client.transact(["UPDATE machines SET state = 'stopped' WHERE worker = 'iad-1'"]);
    await expect.poll(() => scheduler.output().match(/replaced/g)?.length, SOON).toBe(replaced);
  };
  await stopMachines(2);
  await fleet.untilEqual("iad");
  const running = await machineIds(first);

  const { status, stderr } = await inRegion("region", "rollback", "--to", checkpoint, "--no-keep-leased");
  expect(stderr).toContain(
    "affects 6 changed rows (4 of iad-1/web-scheduler, 2 of iad-2/mine). Dead machines may return",
  );
  expect(status).toBe(0);
  await expectPassing(second, running.with(2, "iad-2/mine/dead"));
  await expect.poll(() => restores, SOON).toEqual([2]);
  await expect.poll(async () => findingsOf(first), SOON).not.toContain("leased to");
  expect((await fleet.patina("status")).stdout).toContain("leased to iad-2/mine");

  const replay = async (...flags: string[]) =>
    outcomesOf(await inRegion("salvage", "replay", "--rollback", "2", "-o", "json", ...flags));
  expect(await replay()).toEqual({ status: 0, registered: 2 });
  expect(await replay("--leased")).toEqual({ status: 0, insert: 1, delete: 1 });
  await expectPassing(first, running);
  expect(await findingsOf(second)).not.toContain("leased to");
  await stopMachines(4);
  await scheduler.stop("SIGINT");
});

test("by default, a rollback keeps the leased rows of a running agent, and of one that returns later", async () => {
  for (const host of [first, second]) {
    const lease = await holdLease(clientAt(host), "mine");
    onTestFinished(() => lease.close());
    await runOnly(host, "dead");
  }
  const checkpoint = await checkpointOf(fleet);
  for (const host of [first, second]) await runOnly(host, "running");
  await putMachines(first, ["bad"]);
  await second.kill();
  const { status, stderr } = await inRegion("region", "rollback", "--to", checkpoint);
  expect([status, stderr]).toEqual([0, expect.stringContaining("exempts 2 changed rows (2 of iad-1/mine)")]);
  expect(await machineIds(first)).toEqual(["iad-1/mine/running", "iad-2/mine/dead"]);
  const generation = await generationAt(first);

  // The first agent is down, so the second can have its rows only from the initial checkpoint.
  await first.kill();
  second.launch();
  await expect.poll(async () => generationAt(second), SOON).toBe(generation);
  const running = ["iad-1/mine/running", "iad-2/mine/running"];
  expect(await machineIds(second)).toEqual(running);
  await first.start();
  await fleet.untilEqual("iad");
  for (const host of [first, second, fleet.host("global-1")]) await expectPassing(host, running);

  await outputOf(inRegion("region", "restore", "--from", checkpoint, "--replace"));
  await fleet.untilEqual("iad");
  await expectPassing(first, running);
});

test("the last release follows such a rollback, and can plan the next one", needsRelease(LAST_RELEASE), async () => {
  const release = buildRelease(LAST_RELEASE);
  await second.downgrade(release);
  const lease = await holdLease(clientAt(second), "mine");
  onTestFinished(() => lease.close());
  await runOnly(second, "dead");
  const checkpoint = await checkpointOf(fleet);
  await runOnly(second, "running");
  const running = await machineIds(second);
  const rollback = ["region", "rollback", "--region", "iad", "--to", checkpoint];
  await outputOf(fleet.patina(...rollback, "--keep-leased"));
  await fleet.untilEqual("iad");
  expect(await machineIds(second)).toEqual(running);
  const plan = await outputOf(runPatina([...rollback, "--dry-run"], fleet.env, release));
  expect(plan).toContain(`would start generation ${(await generationAt(second)) + 1}`);
});
