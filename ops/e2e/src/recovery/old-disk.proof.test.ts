/** Real agents whose disks are older than the store: `patina status` says so, and its remedy brings the writes of both states together. */
import { cpSync, readdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { PatinaClient } from "@patina/api/client";
import { EXIT, must } from "@patina/base";
import { type Fleet, type Host, Runbook, succeeds, until } from "@patina/testkit";
import { expect, onTestFinished, test } from "vitest";
import { SCHEDULED, startQuietFleet } from "../testing/fleets.ts";
import { checkpointAt, generationAt, untilCheckpointed } from "../testing/restores.ts";

const WITHIN_MS = 60_000;
const FINDING = "has writes that this agent lacks";

async function start(hosts: number): Promise<Fleet> {
  const fleet = await startQuietFleet({ iad: hosts }, SCHEDULED);
  onTestFinished(async () => fleet.stop());
  return fleet;
}

const accepts = async ({ api }: Host, token: string): Promise<boolean> =>
  succeeds(new PatinaClient(api, { sign: async () => `Bearer ${token}` }).request("/v1/members"));
const put = async ({ client }: Host, id: string): Promise<unknown> =>
  client.transact([["INSERT INTO machines (id, app, state) VALUES (?, 'web', 'started')", [id]]]);
const idsAt = async ({ client }: Host): Promise<unknown[]> =>
  (await client.query("SELECT id FROM machines ORDER BY id")).rows.flat();

/** Gives the host a row to delete, and returns a token to revoke. */
async function prepare(fleet: Fleet, host: Host): Promise<string> {
  await Promise.all([put(host, "deleted"), put(host, "kept")]);
  const token = await fleet.token("iad", "read");
  await fleet.untilEqual("iad");
  await untilCheckpointed(host);
  return token;
}

/** The writes that only the store will have. */
async function writeWhatIsLost(host: Host, token: string): Promise<void> {
  await put(host, "added");
  await host.client.transact(["DELETE FROM machines WHERE id = 'deleted'"]);
  await host.client.request(`/v1/tokens/${token}`, { method: "DELETE" });
  await untilCheckpointed(host);
}

async function expectRemedy(fleet: Fleet, host: Host, token: string): Promise<void> {
  let said = { status: 0, stdout: "" } as Awaited<ReturnType<Fleet["patina"]>>;
  const isNamed = async (): Promise<boolean> => (said = await fleet.patina("status")).stdout.includes(FINDING);
  await until(() => `status names the loss: ${said.stdout}`, isNamed, WITHIN_MS);
  expect([said.status, said.stdout.includes("revocations may be missing")]).toEqual([EXIT.findings, true]);
  // Nothing has replaced its rows, and its new versions outnumber the lost ones.
  expect(await idsAt(host)).toEqual(["deleted", "kept"]);
  await put(host, "later");
  for (let cpus = 1; cpus < 30; cpus++)
    await host.client.transact([["UPDATE machines SET cpus = ? WHERE id = 'later'", [cpus]]]);
  expect((await fleet.patina("status")).stdout).toContain(FINDING);

  const remedy = must(/`(patina checkpoint create [^`]+)`/.exec(said.stdout)?.[1], "the remedy");
  const [ran, iad] = [[] as string[], { REGION: "iad" }];
  const page = new Runbook(
    "old-disk",
    async (...args) => (ran.push(`patina ${args.join(" ")}`), fleet.patina(...args)),
  );
  for (const command of ["members", "checkpoint create", "region restore"]) await page.next(command, iad);
  expect(ran.slice(1).join(" && ")).toBe(remedy);
  expect([await generationAt(host), await idsAt(host)]).toEqual([2, ["added", "kept", "later"]]);
  expect(await accepts(host, token)).toBe(false);
  await until("status passes", async () => (await fleet.patina("status")).status === 0, WITHIN_MS);
  for (const command of ["status", "salvage list", "token list"]) await page.next(command, iad);
  expect(page.left).toEqual([]);
}

test("a region's only host comes back from a snapshot", async () => {
  const fleet = await start(1);
  const [host, snapshot] = [fleet.host("iad-1"), join(fleet.dir, "snapshot")];
  const token = await prepare(fleet, host);
  await host.kill();
  cpSync(host.nodeDir, snapshot, { recursive: true });
  await host.start();
  await writeWhatIsLost(host, token);
  await host.kill();
  // A snapshot of a block device keeps the directory's inode, so nothing on the disk shows its age.
  for (const name of readdirSync(host.nodeDir)) rmSync(join(host.nodeDir, name), { recursive: true });
  cpSync(snapshot, host.nodeDir, { recursive: true });
  await host.start();
  await expectRemedy(fleet, host, token);
});

test("one of two hosts was stopped, and starts after the other has died for good", async () => {
  const fleet = await start(2);
  const [stopped, dead] = [fleet.host("iad-1"), fleet.host("iad-2")];
  const token = await prepare(fleet, stopped);
  await stopped.stop();
  await writeWhatIsLost(dead, token);
  await fleet.remove(dead, "kill");
  await stopped.start();
  const removes = async (): Promise<boolean> =>
    (await fleet.patina("workers", "remove", dead.name, "--keep-rows", "--region", "iad")).status === 0;
  await until("the dead host is removed", removes, 2 * WITHIN_MS);
  await expectRemedy(fleet, stopped, token);
});

test("a rolling restart, a week off and a healed partition leave no finding", async () => {
  const fleet = await start(2);
  const [first, second] = [fleet.host("iad-1"), fleet.host("iad-2")];
  const expectNoFinding = async (): Promise<void> => {
    await fleet.untilEqual("iad", WITHIN_MS);
    // A checkpoint follows the agent's comparison with the store.
    for (const host of fleet.workers) await checkpointAt(host);
    await until("status passes", async () => (await fleet.patina("status")).status === 0, WITHIN_MS);
  };
  for (const host of fleet.workers) {
    await put(host, `before-${host.name}`);
    await untilCheckpointed(host);
    await host.restart();
  }
  await expectNoFinding();

  await second.stop();
  await put(first, "while-off");
  await untilCheckpointed(first);
  await fleet.skip({ hours: 7 * 24 });
  await second.start();
  await expectNoFinding();
  expect(fleet.workers.filter((host) => host.log().includes(FINDING))).toEqual([]);

  await fleet.cutOff([second]);
  for (const host of fleet.workers) {
    await put(host, `cut-${host.name}`);
    await checkpointAt(host);
  }
  await first.restart();
  await checkpointAt(first);
  expect(first.log()).not.toContain(FINDING);
  await fleet.heal();
  await expectNoFinding();
});
