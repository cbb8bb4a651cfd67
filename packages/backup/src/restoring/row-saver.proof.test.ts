/** The rows that a rollback reverted are saved by the running agent, whatever interrupts or delays that work. */
import { mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Manifest } from "@patina/checkpoint";
import type { SalvagedRow } from "@patina/database";
import { afterEach, beforeEach, expect, onTestFinished, test } from "vitest";
import { put, Rollbacks, without } from "../testing/rollbacks.ts";
import { RowSaver, SAVING_LIMITS } from "./row-saver.ts";
import { SalvageFiles } from "../salvage/salvage-files.ts";

const SOON = { timeout: 120_000 };
const ignore = (): void => undefined;

let region: Rollbacks;
let checkpoint: Manifest;

const oldDir = (generation = 2): string => `${region.dirOf(1)}.replaced-by-generation-${generation}`;
const idsIn = (path: string): string[] =>
  readFileSync(path, "utf8")
    .split("\n")
    .flatMap((line) => (line === "" ? [] : String((JSON.parse(line) as SalvagedRow).values["id"])));

function startAgent(limits: Partial<typeof SAVING_LIMITS> = {}): { saver: RowSaver; files: SalvageFiles } {
  const nodeDir = region.dirOf(1);
  const options = { nodeDir, databasePath: region.pathOf(1), say: ignore, onChanged: ignore };
  const saver = new RowSaver({
    ...options,
    limits: { ...SAVING_LIMITS, retryMinMs: 10, retryMaxMs: 10, listWaitMs: SOON.timeout, ...limits },
  });
  onTestFinished(async () => saver.close());
  return { saver, files: new SalvageFiles(nodeDir, "iad", ignore, saver) };
}

beforeEach(async () => {
  region = new Rollbacks();
  region.write(1, put("a"), put("b"));
  checkpoint = await region.checkpointOf(1);
  region.write(1, put("reverted"), without(put("b")));
  await region.rollBackTo(checkpoint);
});
afterEach(() => region[Symbol.dispose]());

test("the rows are reported from the start, and the list waits for them", async () => {
  await region.start(1);
  expect(readdirSync(oldDir())).not.toContain("salvage.ndjson");
  const { files } = startAgent();
  expect(files.reminder).toContain("generation 2 began are being saved");
  expect(files.unsaved()).toEqual([{ rollback: 2, path: oldDir() }]);
  const listed = await files.list();
  expect(listed.map(({ rollback, path }) => [rollback, idsIn(path).sort()])).toEqual([[2, ["b", "reverted"]]]);
  expect([files.unsaved(), files.fault]).toEqual([[], undefined]);
  expect(files.reminder).toMatch(/^rows were reverted when generation 2 began: /);
});

test("an incomplete list is refused, and a stopped agent's work is repeated after a later rollback", async () => {
  await region.start(1);
  const first = startAgent({ listWaitMs: 0 });
  await expect(first.files.list()).rejects.toMatchObject({ code: "not-ready" });
  await first.saver.close();
  expect(first.files.unsaved()).toEqual([{ rollback: 2, path: oldDir() }]);

  region.write(1, put("second"));
  await region.rollBackTo(checkpoint);
  await region.start(1);
  const listed = await startAgent().files.list();
  expect(listed.map(({ rollback, path }) => [rollback, idsIn(path).sort()])).toEqual([
    [2, ["b", "reverted"]],
    [3, ["second"]],
  ]);
});

test("a lasting failure is reported through a restart, keeps the database, and is retried until it ends", async () => {
  await region.start(1);
  const obstacle = join(oldDir(), "salvage.ndjson.part");
  mkdirSync(obstacle);
  const first = startAgent({ failuresMax: 2 });
  expect(await first.files.list()).toEqual([]);
  expect(first.saver.fault).toMatch(/generation 2 began: .*salvage.ndjson.part.* delete the file .*unsaved-rows.json$/);
  await first.saver.close();

  const { saver, files } = startAgent();
  expect(saver.fault).toContain("salvage.ndjson.part");
  rmSync(obstacle, { recursive: true });
  await expect.poll(() => saver.fault, SOON).toBeUndefined();
  expect(await files.list()).toMatchObject([{ rollback: 2 }]);
});

test("deleting the marker releases a database that cannot be read at all", async () => {
  await region.start(1);
  writeFileSync(join(oldDir(), "state.db"), "not a database".repeat(100));
  const { saver, files } = startAgent({ failuresMax: 1 });
  await expect.poll(() => saver.fault, SOON).toContain("not a database");
  rmSync(join(oldDir(), "unsaved-rows.json"));
  expect([saver.fault, files.reminder, files.unsaved()]).toEqual([undefined, undefined, []]);
});
