/** One agent is backed up, rolled back and recovered in a bucket that imitates a lock rule of R2. The tests share it. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readdirSync, watch, writeFileSync } from "node:fs";
import { join } from "node:path";
import { ImitatedProvider } from "@patina/checkpoint/testing";
import { API } from "@patina/contract";
import { type Fleet, outputOf, PATINA, patinaIn } from "@patina/testkit";
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from "vitest";
import { startQuietFleet } from "../testing/fleets.ts";
import { expectRestoredRows, takeBase } from "../testing/stores.ts";

const ROLLBACK = ["region", "rollback", "--region", "iad", "--to", "latest"];
/** S3 reports its time in whole seconds. */
const STORE_CLOCK_STEP_MS = 1000;

let provider: ImitatedProvider;
let fleet: Fleet;
beforeAll(async () => {
  const env = { AWS_ACCESS_KEY_ID: "test", AWS_SECRET_ACCESS_KEY: "test", AWS_EC2_METADATA_DISABLED: "true" };
  for (const [name, value] of Object.entries({ ...env, AWS_PROFILE: undefined })) vi.stubEnv(name, value);
  provider = await ImitatedProvider.start({ locksWith: 409 });
  fleet = await startQuietFleet({ global: 1, iad: 1 }, {}, { checkpoints: provider.url, network: "bare" });
});
afterAll(async () => {
  await fleet.stop();
  provider.stop();
  vi.unstubAllEnvs();
});

async function addMachine(id: string): Promise<void> {
  await fleet.client("iad-1").transact([`INSERT INTO machines (id, app) VALUES ('${id}', 'web')`]);
}

/** Without a schedule, only a request makes the agent look up its newest checkpoint, which lowers the reported age. */
async function expectNoBacklogBefore(sinceMs: number): Promise<void> {
  const read = async () => fleet.client("iad-1").call(API.listCheckpointNotes);
  const earliestMs = sinceMs - 2 * STORE_CLOCK_STEP_MS;
  const timeOf = async (field: "ageMs" | "waitingMs"): Promise<number> => {
    const agoMs = (await read())[field] ?? Infinity;
    return Date.now() - agoMs;
  };
  await expect.poll(async () => timeOf("ageMs")).toBeGreaterThan(earliestMs);
  expect(await timeOf("waitingMs")).toBeGreaterThan(earliestMs);
}

test("the host passes its check, and takes manual checkpoints", async () => {
  const host = fleet.host("iad-1");
  expect(await host.client.call(API.createCheckpoint)).toMatchObject({ manual: true });
  const check = [process.execPath, patinaIn(fleet.installed), "config", "check", host.config] as const;
  expect(await outputOf(host.run(check))).toContain("has a lock rule");
  await addMachine("good");
  await takeBase(host);
});

test("Ctrl-C leaves no copy of the data behind", async () => {
  const TMPDIR = mkdtempSync(join(fleet.dir, "tmp-"));
  const env = { ...process.env, ...fleet.env, TMPDIR };
  const child = spawn(process.execPath, [PATINA, ...ROLLBACK, "--dry-run"], { env });
  let said = "";
  child.stderr.on("data", (text) => (said += String(text)));
  const watcher = watch(TMPDIR, (_, name) => {
    if (name?.startsWith("patina-restore") === true && !child.killed) child.kill("SIGINT");
  });
  onTestFinished(() => watcher.close());
  expect(await once(child, "exit"), said).toEqual([null, "SIGINT"]);
  expect(readdirSync(TMPDIR).filter((name) => name.startsWith("patina-restore"))).toEqual([]);
});

test("a rollback names the fleet and what it removes, and leaves the backup current", async () => {
  const { sql } = await fleet.client("iad-1").call(API.getSchema);
  const file = join(fleet.dir, "wider.sql");
  const withRack = sql.replace(/CREATE TABLE (IF NOT EXISTS )?machines \(/, "$& rack TEXT,");
  writeFileSync(file, `${withRack}\nCREATE TABLE notes (id TEXT NOT NULL PRIMARY KEY);`);
  await outputOf(fleet.patina("schema", "apply", file, "--region", "iad"));
  await addMachine("bad");
  const beganMs = Date.now();
  const { status, stderr } = await fleet.patina(...ROLLBACK);
  expect(status, stderr).toBe(0);
  expect(stderr).toMatch(/^Fleet: .+\nPlan:[^]*REMOVE column machines.rack\n {2}REMOVE table notes\n/m);
  await expectRestoredRows(fleet, ["good"]);
  await expectNoBacklogBefore(beganMs);
});

test("an agent that loses its disk recovers with a current backup", async () => {
  await addMachine("later");
  const beganMs = Date.now();
  await takeBase(fleet.host("iad-1"));
  await fleet.loseDisks("iad");
  await fleet.startAgents("iad");
  await expectRestoredRows(fleet, ["good", "later"]);
  await expectNoBacklogBefore(beganMs);
});
