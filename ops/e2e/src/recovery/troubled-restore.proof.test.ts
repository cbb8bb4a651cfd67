/** What a restore command says and does if some hosts cannot switch. */
import { readdirSync, renameSync } from "node:fs";
import { basename, dirname } from "node:path";
import { API } from "@patina/contract";
import type { RestoredCluster } from "@patina/restore";
import { buildRelease, type CommandResult, type Fleet, type Host, LAST_RELEASE, needsRelease } from "@patina/testkit";
import { afterAll, beforeAll, expect, test } from "vitest";
import { startQuietFleet } from "../testing/fleets.ts";
import { expectFinding, generationAt, loseStore, machinesAt } from "../testing/restores.ts";
import { putMachines } from "../testing/schedulers.ts";
import { runSuspended } from "../testing/suspended-command.ts";
import { checkpointOf } from "../testing/undoing.ts";
import { SOON } from "../testing/workers.ts";

let fleet: Fleet;
let checkpoint: string;

beforeAll(async () => {
  fleet = await startQuietFleet({ global: 1, iad: 3 });
  checkpoint = await checkpointOf(fleet);
});
afterAll(async () => fleet.stop());

function stagesAt({ nodeDir }: Host): string[] {
  return readdirSync(dirname(nodeDir)).filter((name) => name.startsWith(`${basename(nodeDir)}.restor`));
}

async function rollBack(...flags: string[]): Promise<CommandResult> {
  return fleet.patina("region", "rollback", "--region", "iad", "--to", checkpoint, ...flags);
}

test("an agent reports a lack of room, and a router its missing certificate", async () => {
  const { obstacles } = await fleet.client("iad-1").call(API.checkRestore, { body: { checkpoint, bytes: 2 ** 50 } });
  expect(obstacles).toMatchObject([{ code: "disk-full" }]);

  const { client, tlsDir } = fleet.host("global-1");
  const check = async () => (await client.call(API.checkRestore, { body: { bytes: 0 } })).obstacles;
  expect(await check()).toEqual([]);
  renameSync(tlsDir, `${tlsDir}.away`);
  const withoutFiles = await check().finally(() => renameSync(`${tlsDir}.away`, tlsDir));
  expect(withoutFiles).toContainEqual({ code: "config-invalid", message: expect.stringContaining("gossip.") });
});

test("the plan names each host with its cause, and half of the hosts make the command refuse", async () => {
  await putMachines(fleet.host("iad-2"), ["bad-1"]);
  const repairStore = await loseStore(fleet.host("iad-1"));
  const one = await rollBack("--dry-run");
  expect(one.status, one.stderr).toBe(0);
  expect(one.stderr).toMatch(/warning: iad-1 cannot restore now.*missing\.json/);
  expect(one.stderr).toContain("revert at least 1 row in machines");
  expect(one.stderr + one.stdout).not.toMatch(/too old|--force/);

  const repairSecond = await loseStore(fleet.host("iad-2"));
  expect((await rollBack("--dry-run")).stdout).toContain("add --force");
  const { switching } = JSON.parse((await rollBack("--dry-run", "-o", "json")).stdout) as RestoredCluster;
  expect(switching?.unable?.map(({ agent }) => agent).toSorted()).toEqual(["iad-1", "iad-2"]);
  const refused = await rollBack();
  expect(refused.stderr).toContain("iad-3 has prepared the new database");
  expect((await rollBack("--at-once")).status).toBe(6);
  expect(refused.status).toBe(6);
  expect(refused.stderr).toMatch(/2 of 3 running agents of iad cannot restore[^]*iad-2: .*missing\.json/);
  expect(await fleet.client("iad-3").call(API.getPendingRestore)).toMatchObject({ pending: null });
  await expect.poll(() => stagesAt(fleet.host("iad-3")), SOON).toEqual([]);
  await repairSecond();
  await repairStore();
});

test("--force starts the restore, and the command names the agents that cannot follow", async () => {
  const repairs = [await loseStore(fleet.host("iad-1")), await loseStore(fleet.host("iad-2"))];
  const { status, stdout, stderr } = await rollBack("--force");
  expect(status, stderr).toBe(4);
  expect(stdout).toMatch(/iad-1 +not back/);
  expect(stdout).toMatch(/iad-3 +begun anew/);
  expect(stderr).toMatch(/not back:[^]*iad-1 .*missing\.json/);
  for (const repair of repairs) await repair();
  expect((await rollBack()).stdout).toContain("This run has reverted nothing");
});

test("rows that a left-behind agent acknowledged outlast the dismissal of the rollback's rows", async () => {
  const salvage = async (...args: string[]): Promise<CommandResult> =>
    fleet.patina("salvage", ...args, "--region", "iad");
  const isReported = async (): Promise<boolean> =>
    (await behind.client.call(API.getReadiness)).findings?.some(({ name }) => name === "salvaged-rows") === true;
  const behind = fleet.host("iad-3");
  await putMachines(behind, ["bad-2"]);
  const repair = await loseStore(behind);
  await behind.stop();
  const { generation } = JSON.parse((await rollBack("-o", "json")).stdout) as RestoredCluster;
  const ofRollback = ["--rollback", String(generation)];
  // Without its peers and its store, the agent cannot learn of the restore.
  await fleet.cutOff([behind], fleet.peersOf(behind));
  await behind.start();
  await putMachines(behind, ["late-1"]);
  await fleet.heal();
  await expectFinding(behind, "left-behind");
  await repair();
  await expect.poll(isReported, SOON).toBe(true);

  expect((await salvage("dismiss", ...ofRollback)).stderr).toContain("Not dismissed: iad-3 acknowledged");
  expect(await isReported()).toBe(true);
  expect((await salvage("replay", ...ofRollback)).stdout).toContain("1 salvaged row, 1 of them changed");
  expect(await machinesAt(behind)).toEqual([expect.stringContaining("late-1")]);
  await expect.poll(isReported, SOON).toBe(false);
});

test("a host that dies after the plan is named, and repeating the command reverts nothing", async () => {
  const [first, last] = [fleet.host("iad-1"), fleet.host("iad-3")];
  const generation = (await generationAt(last)) + 1;
  const args = ["region", "rollback", "--region", "iad", "--to", checkpoint, "-o", "json"];
  const { status, stdout, stderr } = await runSuspended(fleet, args, ["storing it", async () => first.kill()]);
  expect(stderr).not.toMatch(/^\{/m);
  expect(status, stderr).toBe(4);
  expect(stderr).toContain(`${first.name} does not respond`);
  const result = JSON.parse(stdout) as RestoredCluster;
  expect(result).toMatchObject({ generation, routersBehind: [], moves: { open: [], unread: [] } });
  expect(result.agents.filter(({ state }) => state !== "begun anew")).toMatchObject([
    { agent: first.name, state: "not back" },
  ]);

  await first.start();
  const repeated = await rollBack();
  expect(repeated.status, repeated.stderr).toBe(0);
  expect(await generationAt(last)).toBe(generation);
});

test("agents of the last release are checked too, and follow a rollback", needsRelease(LAST_RELEASE), async () => {
  const old = [fleet.host("iad-1"), fleet.host("iad-2")];
  for (const host of old) await host.downgrade(buildRelease(LAST_RELEASE));
  const repair = await loseStore(fleet.host("iad-1"));
  const { stdout, stderr } = await rollBack("--dry-run");
  expect(stderr).toMatch(/warning: iad-1 cannot restore now.*missing\.json/);
  expect(stderr).toMatch(/restart the agents of 0\.7\.0 in turns.*: iad-1, iad-2\n/);
  expect(stderr + stdout).not.toMatch(/too old|warning:.*iad-2|--force/);
  await repair();
  const rolledBack = await rollBack();
  expect(rolledBack.status, rolledBack.stderr).toBe(0);
});
