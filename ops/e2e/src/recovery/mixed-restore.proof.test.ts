/** A secured region that is halfway through its upgrade can be rolled back, and an upgrade can finish a rollback. */
import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { needs, needsAll } from "@patina/base/testing";
import {
  buildRelease,
  CHECKOUT,
  Fleet,
  type FleetOptions,
  type Host,
  LAST_RELEASE,
  needsRelease,
  needsSystemdHosts,
  outputOf,
  runPatina,
  startPatina,
  until,
} from "@patina/testkit";
import { expect, onTestFinished, test } from "vitest";
import { put, WITHIN_MS } from "../testing/replicas.ts";
import { generationAt, untilCheckpointed } from "../testing/restores.ts";
import { HOSTS, UpgradeSite } from "../testing/upgrade-site.ts";

const OPTIONS = { ...needsRelease(LAST_RELEASE), timeout: 900_000 };
const ON_SYSTEMD = {
  ...needsAll(needs("git", "dpkg-shlibdeps"), needsRelease(LAST_RELEASE), needsSystemdHosts()),
  timeout: 1_800_000,
};
const [NOT_BACK, REFUSED] = [4, 6];

/** The last release makes the fleet, and runs all its agents. Each worker has one row. */
async function startReleased(options: FleetOptions = {}): Promise<Fleet> {
  const release = buildRelease(LAST_RELEASE);
  const fleet = await Fleet.start({ hosts: { global: 1, iad: 3 }, machines: 0, release, madeBy: release, ...options });
  onTestFinished(async () => fleet.stop());
  for (const worker of fleet.workers) await put(worker, [`of-${worker.name}`]);
  await fleet.untilEqual("iad", WITHIN_MS);
  return fleet;
}

/** Returns a checkpoint without the rows that it then writes at every worker. */
async function makeMistake(fleet: Fleet, name: string): Promise<string> {
  const checkpoint = await untilCheckpointed(fleet.host("iad-1"));
  for (const worker of fleet.workers) await put(worker, [`${name}-${worker.name}`]);
  await fleet.untilEqual("iad", WITHIN_MS);
  return checkpoint;
}

function rollbackTo(checkpoint: string, ...flags: string[]): string[] {
  return ["region", "rollback", "--region", "iad", "--to", checkpoint, "--yes", ...flags];
}

async function expectRestored(fleet: Fleet, generation: number): Promise<void> {
  await fleet.untilEqual("iad", WITHIN_MS);
  for (const { client } of fleet.workers) {
    const { rows } = await client.query("SELECT id FROM machines ORDER BY id");
    expect(rows.flat()).toEqual(HOSTS.map((name) => `of-${name}`));
  }
  expect(await Promise.all(fleet.workers.map(generationAt))).toEqual(HOSTS.map(() => generation));
  await outputOf(fleet.patina("verify", "--all", "--within", "90"));
}

/** `salvage list` waits for the agents that are still saving their rows. */
async function expectSalvaged(fleet: Fleet, mistake: string): Promise<void> {
  await outputOf(fleet.patina("salvage", "list", "--region", "iad"));
  const saved = fleet.workers.flatMap(({ disk }) =>
    globSync(join(disk, "**/salvage*.ndjson")).map((path) => readFileSync(path, "utf8")),
  );
  for (const name of HOSTS) expect(saved.join("")).toContain(`${mistake}-${name}`);
}

for (const oldCount of [1, 2]) {
  test(`a region with ${oldCount} of 3 workers on the last release follows both commands`, OPTIONS, async () => {
    const fleet = await startReleased();
    const upgraded = fleet.workers.slice(oldCount);
    for (const worker of upgraded) await worker.upgrade();
    const restores: [release: string, argsOf: (checkpoint: string) => string[]][] = [
      [fleet.release, (checkpoint) => rollbackTo(checkpoint)],
      [CHECKOUT, (checkpoint) => rollbackTo(checkpoint)],
      [CHECKOUT, (checkpoint) => ["region", "restore", "--region", "iad", "--from", checkpoint, "--replace", "--yes"]],
    ];
    let generation = 1;
    for (const [release, argsOf] of restores) {
      const mistake = `mistake-${generation++}`;
      await outputOf(runPatina(argsOf(await makeMistake(fleet, mistake)), fleet.env, release));
      await expectRestored(fleet, generation);
      await expectSalvaged(fleet, mistake);
    }
    expect(upgraded.flatMap(({ failures }) => failures)).toEqual([]);

    await fleet.loseDisks("iad");
    await fleet.startAgents("iad");
    await expectRestored(fleet, generation);
  });
}

test("an upgrade by hand finishes the last release's rollback in the middle of its turns", OPTIONS, async () => {
  const fleet = await startReleased({ restarts: false });
  const args = rollbackTo(await makeMistake(fleet, "mistake"));
  const command = startPatina(args, fleet.env, fleet.release);
  onTestFinished(async () => command.stop());
  const hasExited = ({ isRunning }: Host): boolean => !isRunning;
  await until("the first agent has exited for its turn", () => fleet.workers.some(hasExited), WITHIN_MS);
  await command.stop();

  // The new release meets the notes of an agent that has left for its turn, and the downloads of two that were waiting.
  expect(fleet.workers.filter(hasExited)).toHaveLength(1);
  await Promise.all(fleet.workers.map(async (it) => it.upgrade()));
  await expectRestored(fleet, 2);
  await expectSalvaged(fleet, "mistake");

  // The same command finishes the recorded restore, although its default for leased rows has changed.
  await put(fleet.host("iad-1"), ["later"]);
  const repeated = await fleet.patina(...args);
  expect(repeated).toMatchObject({
    status: 0,
    stderr: expect.stringContaining("an earlier run has opened generation 2"),
  });
  expect(await Promise.all(fleet.workers.map(generationAt))).toEqual([2, 2, 2]);
  expect((await fleet.client("iad-1").query("SELECT id FROM machines WHERE id = 'later'")).rows).toHaveLength(1);
});

test(
  "`fleet upgrade` refuses while the last release is blocked, and an upgrade by hand goes on",
  ON_SYSTEMD,
  async () => {
    const fleet = await UpgradeSite.start({ hasRouters: false });
    const { site } = fleet;
    const blocked = site.host("iad-3");
    const [checkpoint = ""] = /g0+1-\S+-base-\w+/.exec(await site.run("patina checkpoint create --region iad")) ?? [];
    await site.run(`patina exec --region iad "INSERT INTO machines (id, app) VALUES ('mistake', 'shop')"`);
    await site.eventually("patina verify --all");
    await blocked.run("chmod u-w /var/lib/patina/iad");
    const rollback = `patina ${rollbackTo(checkpoint).join(" ")}`;
    await site.run(`sudo apt-get install -y --allow-downgrades ./${fleet.released}`);
    expect(await site.attempt(rollback)).toMatchObject({ status: NOT_BACK, stderr: expect.stringContaining("iad-3") });

    await site.run(`sudo apt-get install -y ./${fleet.present}`);
    const before = await fleet.states();
    const refusal = { status: REFUSED, stderr: expect.stringContaining("a restore of iad is unfinished") };
    expect(await fleet.upgrade(fleet.present)).toMatchObject(refusal);
    expect(await fleet.upgrade(fleet.present, "--despite-failed-restore")).toMatchObject(refusal);
    expect(await fleet.states()).toEqual(before);

    await site.run(`scp ${fleet.present} root@iad-3.internal:/tmp/patina.deb`);
    await blocked.run(`apt-get install -y /tmp/patina.deb && systemctl stop patina-regional@iad
    chmod u+w /var/lib/patina/iad && systemctl restart patina-regional@iad patina-register@iad`);
    await fleet.expectVersion(fleet.present, "patina-regional@iad", ["iad-3"]);
    expect(await site.attempt(rollback)).toMatchObject({
      status: 0,
      stderr: expect.stringContaining("an earlier run"),
    });
    await site.eventually("patina verify --all");
    expect(await site.run('patina query --region iad "SELECT id FROM machines"')).not.toContain("mistake");
    await site.eventually(`patina fleet upgrade --dry-run ${fleet.present}`);
  },
);
