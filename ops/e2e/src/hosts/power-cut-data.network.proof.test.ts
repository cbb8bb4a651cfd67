/** Cuts the power of real file systems under running agents. `power-cut-keys` has the control, and the commands that write keys. */
import { existsSync, readFileSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { API } from "@patina/contract";
import { Database } from "@patina/sqlite";
import { syncToDisk } from "@patina/system";
import {
  cutPower,
  type Fleet,
  heldAfterRenameOf,
  type Host,
  needsPowerCuts,
  outputOf,
  PowerDisk,
  STRACE,
  succeeds,
  syncsIn,
  until,
  withTracedSyncs,
} from "@patina/testkit";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { startQuietFleet } from "../testing/fleets.ts";

const WITHIN_MS = 120_000;
const CUTS_UNDER_WRITES = 3;

let fleet: Fleet;
let worker: Host;
let router: Host;
/** One for each host and one for the store, since a sync commits the renames of its whole file system. */
const disks: PowerDisk[] = [];

const cutEverything = async (): Promise<void> => cutPower(disks, fleet.hosts());

async function insert(id: string, app: string): Promise<void> {
  await worker.client.transact([`INSERT INTO machines (id, app, state) VALUES ('${id}', '${app}', 'started')`]);
}

async function machinesOf(app: string): Promise<unknown[]> {
  return (await worker.client.query(`SELECT id FROM machines WHERE app = '${app}' ORDER BY id`)).rows.flat();
}

async function checkpoint(): Promise<void> {
  await outputOf(fleet.patina("checkpoint", "create", "--region", "iad"));
}

describe("a power cut", { ...needsPowerCuts(STRACE), timeout: 600_000 }, () => {
  beforeAll(async () => {
    // The worker is alone in its region, so no peer can supply what it loses.
    fleet = await startQuietFleet({ global: 1, iad: 1 });
    [worker, router] = [fleet.host("iad-1"), fleet.host("global-1")];
    for (const host of [worker, router]) await host.stop();
    for (const dir of [worker.disk, router.disk, fileURLToPath(fleet.checkpoints)]) disks.push(new PowerDisk(dir));
    await fleet.startAgents();
  });
  afterAll(async () => {
    await fleet.killAgents();
    for (const disk of disks) await disk.remove();
    await fleet.stop();
  });

  test("loses no acknowledged write", async () => {
    const acknowledged: string[] = [];
    for (let cut = 1; cut <= CUTS_UNDER_WRITES; cut++) {
      const writers = ["a", "b", "c"].map(async (writer) => {
        for (let n = 0; await succeeds(insert(`${cut}-${writer}-${n}`, "busy")); n++)
          acknowledged.push(`${cut}-${writer}-${n}`);
      });
      const enough = acknowledged.length + 100;
      await until("writes are acknowledged", () => acknowledged.length > enough, WITHIN_MS);
      await cutEverything();
      await Promise.all(writers);
      await fleet.startAgents();
      expect(await machinesOf("busy")).toEqual(expect.arrayContaining(acknowledged));
    }
  });

  test("keeps a router's switch", async () => {
    await outputOf(fleet.patina("switch", "off", "origin", "gru"));
    await cutEverything();
    await fleet.startAgents();
    expect(await router.client.call(API.getSwitches)).toMatchObject({ origins: ["gru"] });
  });

  test("keeps a checkpoint, and the restore from it to an empty disk", async () => {
    for (const id of ["in-base", "in-delta"]) {
      await insert(id, "saved");
      await checkpoint();
    }
    await cutEverything();
    worker.emptyDisk();
    await fleet.startAgents();
    expect(await machinesOf("saved")).toEqual(["in-base", "in-delta"]);
    await insert("later", "saved");
    await cutEverything();
    await fleet.startAgents();
    expect(await machinesOf("saved")).toEqual(["in-base", "in-delta", "later"]);
  });

  test("does not take a finished restore back", async () => {
    await insert("kept", "restored");
    await checkpoint();
    await insert("regretted", "restored");
    await outputOf(fleet.patina("region", "restore", "--region", "iad", "--from", "latest", "--replace"));
    await cutEverything();
    await fleet.startAgents();
    expect(await machinesOf("restored")).toEqual(["kept"]);
  });

  test("between the two renames of a restore lets the next start finish it", async () => {
    await insert("before", "halfway");
    await checkpoint();
    await insert("after", "halfway");
    const { command } = worker;
    worker.command = heldAfterRenameOf(command, worker.nodeDir);
    await worker.restart();
    const restoring = fleet.patina("region", "restore", "--region", "iad", "--from", "latest", "--replace");
    await until("the old directory is moved away", () => !existsSync(worker.nodeDir), WITHIN_MS);
    syncToDisk(dirname(worker.nodeDir));
    await cutPower(disks.slice(0, 1), [worker]);
    expect(existsSync(worker.nodeDir)).toBe(false);
    worker.command = command;
    await worker.start();
    await outputOf(restoring);
    expect(await machinesOf("halfway")).toEqual(["before"]);
  });

  test("does not damage history.db, whose syncs stay off the main thread", async () => {
    const [{ command }, syncs, path] = [worker, join(worker.dir, "syncs"), join(worker.nodeDir, "history.db")];
    worker.command = withTracedSyncs(command, syncs);
    await worker.restart();
    const changesOf = async (app: string): Promise<number> => (await worker.client.history(app, {})).changes.length;
    await insert("early", "early");
    await expect.poll(async () => changesOf("early")).toBe(1);
    const [{ regions }, { pid }] = [await worker.client.history("early", {}), worker];
    // The salt changes whenever the log starts over.
    const salt = (): string => readFileSync(`${path}-wal`).toString("hex", 16, 24);
    const saltBefore = salt();
    for (let round = 0; salt() === saltBefore; round++) {
      const body = Array.from({ length: 2000 }, (_, n) => ({
        id: `many-${n}`,
        app: `many-${n % 20}`,
        address: `${"a".repeat(200)}:${round}`,
      }));
      await worker.client.request("/v1/tables/machines/rows", { method: "PUT", body });
    }
    await insert("late", "late");
    await expect.poll(async () => changesOf("late"), { timeout: WITHIN_MS }).toBe(1);
    // The kernel may write the new log before the database. That order does the damage, so the test forces it.
    syncToDisk(`${path}-wal`);
    await cutEverything();

    const db = new Database(path, { readonly: true });
    const found = db.pragma("integrity_check", { simple: true });
    db.close();
    expect(found).toBe("ok");
    worker.command = command;
    await fleet.startAgents();
    await expect.poll(async () => [await changesOf("early"), await changesOf("late")]).toEqual([1, 1]);
    expect((await worker.client.history("early", {})).regions[0]?.complete_since).toBe(regions[0]?.complete_since);
    const onMain = syncsIn(syncs).flatMap((sync) =>
      basename(sync.path).startsWith("history.db") ? sync.thread === pid : [],
    );
    expect(new Set(onMain)).toEqual(new Set([false]));
  });
});
