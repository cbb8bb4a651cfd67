/** Which rows are saved after a switch, although the directories and the new database have changed since. */
import { existsSync, mkdirSync, readFileSync, renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import type { Manifest } from "@patina/checkpoint";
import type { SalvagedRow } from "@patina/database";
import { afterEach, beforeEach, expect, test } from "vitest";
import { markLeftBehind } from "./left-behind-marker.ts";
import { noteRevertedRows } from "./reverted-rows.ts";
import { put, Rollbacks, without } from "../testing/rollbacks.ts";
import { saveRowsNow } from "../testing/saved-rows.ts";
import { SalvageFiles } from "../salvage/salvage-files.ts";

const ignore = (): void => undefined;

let region: Rollbacks;
let checkpoint: Manifest;

const oldDir = (generation = 2): string => `${region.dirOf(1)}.replaced-by-generation-${generation}`;
const idsIn = (path: string): string[] =>
  readFileSync(path, "utf8")
    .split("\n")
    .flatMap((line) => (line === "" ? [] : String((JSON.parse(line) as SalvagedRow).values["id"])));

beforeEach(async () => {
  region = new Rollbacks();
  region.write(1, put("a"), put("b"));
  checkpoint = await region.checkpointOf(1);
  region.write(1, put("reverted"), without(put("b")));
  await region.rollBackTo(checkpoint);
});
afterEach(() => region[Symbol.dispose]());

test.each(["before", "after"])("a switch that is undone %s the rows were saved has reverted nothing", async (when) => {
  await region.start(1);
  if (when === "after") saveRowsNow(region.dirOf(1));
  rmSync(region.dirOf(1), { recursive: true });
  renameSync(oldDir(), region.dirOf(1));
  const files = new SalvageFiles(region.dirOf(1), "iad", ignore);
  expect([await files.list(), files.fault, files.reminder]).toEqual([[], undefined, undefined]);

  region.write(1, put("meanwhile"));
  await region.start(1);
  expect(await files.list()).toEqual([]);
  saveRowsNow(region.dirOf(1));
  expect(idsIn(join(oldDir(), "salvage.ndjson")).sort()).toEqual(["b", "meanwhile", "reverted"]);
});

test("late rows are compared with the database that replaced theirs, not with a later one", async () => {
  markLeftBehind(region.dirOf(1));
  region.write(1, put("late"));
  await region.start(1);
  // The next restore leads to other data, in which such a row exists.
  region.write(2, put("late"));
  await region.rollBackTo(await region.checkpointOf(2));
  await region.start(1);
  saveRowsNow(region.dirOf(1));
  expect(idsIn(join(oldDir(), "salvage.late.ndjson"))).toEqual(["late"]);
});

test("a late deletion is reported by an agent that starts empty", async () => {
  await region.start(2);
  region.write(2, put("new"));
  await region.checkpointOf(2);
  markLeftBehind(region.dirOf(1));
  region.write(1, without(put("a")));
  await region.start(1, { bootstrap: false });
  region.write(1, put("copied"));
  saveRowsNow(region.dirOf(1));
  expect(idsIn(join(oldDir(), "salvage.late.ndjson"))).toEqual(["a"]);
});

test("a directory without a database gets no marker", () => {
  mkdirSync(region.dirOf(2));
  noteRevertedRows({ nodeDir: region.dirOf(2), say: ignore }, checkpoint, undefined);
  expect(existsSync(join(region.dirOf(2), "unsaved-rows.json"))).toBe(false);
});
