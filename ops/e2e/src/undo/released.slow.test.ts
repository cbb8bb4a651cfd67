/**
 * What released versions wrote can be restored, written on, exported, undone to and replayed. Each file in `released/` comes from an agent of that commit: a store
 * with a base and a delta, and the salvage file of a rollback to that delta.
 */
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { Database } from "@patina/sqlite";
import { type Fleet, outputOf, runPatina } from "@patina/testkit";
import { afterEach, beforeEach, expect, onTestFinished, test } from "vitest";
import { SCHEDULED, startQuietFleet } from "../testing/fleets.ts";
import { untilCheckpointed } from "../testing/restores.ts";
import { agreedRows, outcomesOf } from "../testing/undoing.ts";

interface Released {
  readonly checkpoint: string;
  /** By key, in base64. */
  readonly store: Readonly<Record<string, string>>;
  readonly salvage: string;
}

const RELEASES = ["b09532c", "b5eda3d", "84c443d", "83e042a2", "00e4f0f2", "6f3983d82", "467b11b62"];
const ROWS = "SELECT id || ' ' || cpus FROM machines ORDER BY id";
const CHECKPOINTED = ["m1 1", "m2 20", "m4 4"];

let fleet: Fleet;
beforeEach(async () => {
  fleet = await startQuietFleet({ global: 1, iad: 1 });
});
afterEach(async () => fleet.stop());

function write(name: string, content: string | Buffer): string {
  const path = join(fleet.dir, name);
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, content);
  return path;
}

/** Also lays out the release's store, and returns its URL. */
function unpack(release: string): Released & { readonly checkpoints: string } {
  const released = JSON.parse(readFileSync(new URL(`released/${release}.json`, import.meta.url), "utf8")) as Released;
  for (const [key, bytes] of Object.entries(released.store)) write(`released/${key}`, Buffer.from(bytes, "base64"));
  return { ...released, checkpoints: `file://${fleet.dir}/released` };
}

test.each(RELEASES)("an agent restores from the store of %s, and writes on it", async (release) => {
  const { checkpoints } = unpack(release);
  const host = fleet.host("iad-1");
  await outputOf(
    fleet.patina("checkpoint", "adopt", checkpoints, "--region", "iad", "--ca", `${fleet.authority("iad")}/ca.crt`),
  );
  await host.loseDisk();
  host.configure({ ...SCHEDULED, "checkpoint.store": checkpoints, worker: "iad-9" });
  await host.start();
  expect(await agreedRows(fleet, ROWS)).toEqual(CHECKPOINTED);
  await host.client.transact(["INSERT INTO machines (id, app, worker, cpus) VALUES ('m9', 'web', 'iad-9', 9)"]);
  await untilCheckpointed(host);
  await host.loseDisk();
  await host.start();
  expect(await agreedRows(fleet, ROWS)).toEqual([...CHECKPOINTED, "m9 9"]);
});

test.each(RELEASES)("the checkpoints and salvage files of %s", async (release) => {
  const { checkpoint, checkpoints, salvage, store } = unpack(release);
  const through = async (api: string, ...args: string[]) => {
    const listed = JSON.stringify({ checkpoints, regions: { iad: [{ name: "iad-1", api }] }, global: [] });
    return fleet.patina(...args, "--fleet", write("listed.json", listed), "-o", "json");
  };
  const file = join(fleet.dir, "past.db");
  const exported = async (): Promise<unknown[]> => {
    await outputOf(
      runPatina([
        "checkpoint",
        "export",
        checkpoints,
        "--region",
        "iad",
        "--at",
        "2100-01-01T00:00Z",
        "--replace",
        file,
      ]),
    );
    const db = new Database(file, { readonly: true });
    onTestFinished(() => void db.close());
    return db.prepare(ROWS).pluck().all();
  };
  expect(await exported()).toEqual(CHECKPOINTED);

  const { api } = fleet.host("iad-1");
  const undoing = ["region", "undo", "--region", "iad", "--to", checkpoint, "--yes"];
  await outputOf(through(api, "salvage", "replay", write("salvage.ndjson", salvage), "--region", "iad"));
  expect(await agreedRows(fleet, ROWS)).toEqual(["m2 200", "m5 5"]);
  expect(outcomesOf(await through(api, ...undoing))).toEqual({ status: 0, insert: 2, update: 1, delete: 1 });

  // Without the deltas, an export shows the base, but an undo must not go that far back.
  for (const key of Object.keys(store)) if (/-d\d-/.test(key)) write(`released/${key}`, "damaged");
  expect(await exported()).toEqual(["m1 1", "m2 2", "m3 3"]);
  expect((await through(api, ...undoing.with(undoing.indexOf(checkpoint), "latest"))).stderr).toContain(
    "checkpoint-damaged",
  );
  expect(await agreedRows(fleet, ROWS)).toEqual(CHECKPOINTED);
});
