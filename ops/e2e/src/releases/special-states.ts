/** Recipes for the states that only a fault or an earlier release's bug leads to. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { PatinaClient } from "@patina/api/client";
import { API } from "@patina/contract";
import {
  type Host,
  outputOf,
  patinaCommand,
  record,
  runPatina,
  startForRecording,
  succeeds,
  until,
} from "@patina/testkit";
import { put, WITHIN_MS } from "../testing/replicas.ts";
import { checkpointAt, generationAt, loseStore, workerInTurn } from "../testing/restores.ts";
import { putMachines, renewLease } from "../testing/schedulers.ts";
import { storeUrl, takeBase } from "../testing/stores.ts";
import { checkpointOf } from "../testing/undoing.ts";
import { archiveOf } from "./facts.ts";

type Recipe = (name: string, release: string) => Promise<void>;

const settings = () => ({ "checkpoint.schedule": "off" });
const ROLLBACK = ["region", "rollback", "--region", "iad", "--to"];

export const SPECIAL_STATES: Readonly<Record<string, Recipe>> = {
  "84c443d-hours-ahead": async (name, release) => futureStamps(name, release, 2),
  "84c443d-year-ahead": async (name, release) => futureStamps(name, release, 365 * 24),
  "84c443d-branches": branches,
  "84c443d-encrypted": encryptedByHand,
  "00e4f0f2-emptied-table": emptiedTable,
  "e1dc80935-left-behind": leftBehind,
  "e1dc80935-overtaken": overtaken,
};

async function futureStamps(name: string, release: string, hours: number): Promise<void> {
  const writeAt = async ({ socket }: Host, sql: string): Promise<unknown> =>
    until("it takes a write", async () => succeeds(new PatinaClient(`unix:${socket}`).transact([sql])), WITHIN_MS);
  const insert = (id: string): string =>
    `INSERT OR REPLACE INTO machines (id, app, state) VALUES ('${id}', 'jobs', 'started')`;
  const fleet = await startForRecording(release, {
    hosts: { global: 1, iad: 2 },
    settings: () => ({ machine_owners: undefined }),
  });
  const [sound, ahead] = [fleet.host("iad-1"), fleet.host("iad-2")];
  await ahead.setClock({ hours });
  await writeAt(ahead, insert("contested"));
  await ahead.correctClock();
  await writeAt(ahead, insert("held-back"));
  await writeAt(sound, insert("contested"));
  await writeAt(sound, "DELETE FROM machines WHERE id = 'contested'");
  for (const host of [sound, ahead]) await checkpointAt(host);
  await record(fleet, archiveOf(name), {});
}

async function branches(name: string, release: string): Promise<void> {
  const fleet = await startForRecording(release, { hosts: { iad: 2 }, settings });
  await put(fleet.host("iad-1"), ["common"]);
  await checkpointOf(fleet);
  await fleet.cutOff([fleet.host("iad-2")]);
  for (const host of fleet.workers) {
    await put(host, [`only-${host.name}`]);
    await checkpointAt(host);
  }
  await record(fleet, archiveOf(name), {});
}

async function encryptedByHand(name: string, release: string): Promise<void> {
  const fleet = await startForRecording(release, { hosts: { iad: 2 }, settings });
  const [sealed, key] = [storeUrl(fleet, "sealed"), join(fleet.dir, "key.json")];
  await outputOf(runPatina(["checkpoint", "keygen", key, "--encrypt"], fleet.env, release));
  for (const host of fleet.workers) await host.restart({ "checkpoint.store": sealed, "checkpoint.key_file": key });
  await put(fleet.host("iad-1"), ["a"]);
  await record(fleet, archiveOf(name), { checkpoint: await checkpointOf(fleet) });
}

async function emptiedTable(name: string, release: string): Promise<void> {
  const fleet = await startForRecording(release, { hosts: { global: 1, iad: 1 }, settings });
  const router = fleet.host("global-1");
  const file = join(fleet.dir, "global.sql");
  writeFileSync(
    file,
    `${(await router.client.call(API.getSchema)).sql}CREATE TABLE domains (name TEXT NOT NULL PRIMARY KEY);`,
  );
  await outputOf(fleet.patina("schema", "apply", file, "--global"));
  await router.client.transact(["INSERT INTO domains VALUES ('a')"]);
  const checkpoint = await takeBase(router);
  const rebuild = patinaCommand(release, "region", "restore", "--global", "--from", "regions");
  const command = router.startService("rebuild", rebuild, fleet.env);
  await until("the router cannot start", () => router.log().includes("schema-destructive"), 120_000);
  await command.kill();
  await record(fleet, archiveOf(name), { checkpoint });
}

/** Records the fleet twice: while `iad-3` is left behind, and once it has saved the row that it acknowledged too late. */
async function leftBehind(name: string, release: string): Promise<void> {
  const fleet = await startForRecording(release, { hosts: { iad: 3 }, settings });
  const checkpoint = await checkpointOf(fleet);
  const behind = fleet.host("iad-3");
  const untilFinding = async (wanted: string): Promise<unknown> =>
    until(
      wanted,
      async () => (await behind.readiness()).findings?.some((it) => it.name === wanted) === true,
      WITHIN_MS,
    );
  await putMachines(behind, ["bad"]);
  const repair = await loseStore(behind);
  await behind.stop();
  await outputOf(fleet.patina(...ROLLBACK, checkpoint));
  await fleet.cutOff([behind], fleet.peersOf(behind));
  await behind.start();
  await putMachines(behind, ["late"]);
  await fleet.heal();
  await untilFinding("left-behind");
  await record(fleet, archiveOf(name), {});

  await Promise.all(fleet.peersOf(behind).map(async (host) => host.start()));
  await repair();
  await untilFinding("salvaged-rows");
  await record(fleet, archiveOf(name.replace("left-behind", "late-salvage")), {});
}

/** Kills all agents during a rollback that has overtaken another. Both keep leased rows. */
async function overtaken(name: string, release: string): Promise<void> {
  const fleet = await startForRecording(release, { hosts: { iad: 3 }, settings });
  const [first, second, last] = [
    await workerInTurn(fleet, 0),
    await workerInTurn(fleet, 1),
    await workerInTurn(fleet, 2),
  ];
  const renewing = setInterval(() => fleet.workers.forEach((host) => void succeeds(renewLease(host, "mine"))), 1000);
  for (const host of fleet.workers) await renewLease(host, "mine");
  const runOnly = async (id: string): Promise<void> => {
    for (const host of fleet.workers) {
      await host.client.transact([`DELETE FROM machines WHERE id GLOB '${host.name}/mine/*'`]);
      await putMachines(host, [`${host.name}/mine/${id}`]);
    }
  };
  await runOnly("dead");
  const rollback = [...ROLLBACK, await checkpointOf(fleet), "--keep-leased"];
  await runOnly("running");
  await putMachines(last, ["bad"]);
  const generation = (await generationAt(first)) + 1;
  first.startService("rollback", patinaCommand(release, ...rollback), fleet.env);
  await until("the last waits", async () => (await last.readiness()).restore === "waiting", WITHIN_MS);
  await second.kill();
  await until(
    "the first has switched",
    async () => (await generationAt(first).catch(() => 0)) === generation,
    WITHIN_MS,
  );
  first.startService("second", patinaCommand(release, ...rollback, "--reason", "again"), fleet.env);
  await until(
    "an agent has noted the second rollback",
    () => [first, last].some((host) => hasNote(host, generation + 1)),
    WITHIN_MS,
  );
  clearInterval(renewing);
  await Promise.all(fleet.hosts().map(async (host) => host.killPrograms()));
  await record(fleet, archiveOf(name), {});
}

function hasNote({ nodeDir }: Host, generation: number): boolean {
  try {
    const note = readFileSync(`${nodeDir}.switching.json`, "utf8");
    return note.includes(`"generation":${generation}`);
  } catch {
    return false;
  }
}
