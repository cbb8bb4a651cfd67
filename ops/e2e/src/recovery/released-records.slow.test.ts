/**
 * Opens the kinds of records that version 0.4.0 (00e4f0f2) was the first to write. Its real agents wrote the fixture: the database of a worker
 * whose two peers have died, and the store of a region whose only host came back from an old disk.
 */
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { gunzipSync } from "node:zlib";
import { openObjectStore, readLostWrites } from "@patina/checkpoint";
import { Database } from "@patina/sqlite";
import { readOutages, ReplicatedDatabase } from "@patina/database";
import { newDbId } from "@patina/system";
import { outputOf } from "@patina/testkit";
import { afterAll, expect, onTestFinished, test } from "vitest";
import { SCHEDULED, startQuietFleet } from "../testing/fleets.ts";
import { machineIds } from "../testing/workers.ts";

interface Released {
  /** `file` is the database, with gzip and in base64. */
  readonly worker: { readonly node: string; readonly file: string };
  /** `ahead` is the checkpoint with a write that the old disk lacks. The store's objects are in base64. */
  readonly oldDisk: { readonly ahead: string; readonly store: Readonly<Record<string, string>> };
}

const { worker, oldDisk } = JSON.parse(
  readFileSync(new URL("released/00e4f0f2.json", import.meta.url), "utf8"),
) as Released;
const dir = mkdtempSync(join(tmpdir(), "patina-released-records-"));
afterAll(() => rmSync(dir, { recursive: true }));

test("a worker's database keeps its rows, its outages and an adoption order that is still open", () => {
  const path = join(dir, "state.db");
  writeFileSync(path, gunzipSync(Buffer.from(worker.file, "base64")));
  const db = new Database(path);
  const schemaSql = db.prepare("SELECT value FROM _patina_meta WHERE key = 'schema'").pluck().get() as string;
  db.close();
  const cluster = { name: "iad", generation: 1 };
  const database = new ReplicatedDatabase({ path, cluster, node: worker.node, worker: "iad-1", newDbId, schemaSql });
  onTestFinished(() => database.close());
  expect(database.read("SELECT id FROM machines ORDER BY id").flat()).toEqual(["m1", "m3"]);
  expect(readOutages((sql, params) => database.read(sql, params), "worker")).toMatchObject([
    { names: ["iad-3"], away: ["iad-3"], isStopped: false, times: 1, downMs: 1_798_696_511_610 },
    { names: ["iad-2"], away: ["iad-2"], isStopped: false, times: 1, downMs: 1_798_696_525_641 },
  ]);
  expect(Object.keys(database.orders.of("iad-3"))).toContain("adoption/92ea690d8a15ec15e2981e771e32bcd9");
});

test("a restore brings back the write of a checkpoint that is noted as ahead", async () => {
  for (const [key, bytes] of Object.entries(oldDisk.store)) {
    const path = join(dir, "store", key);
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, bytes, "base64");
  }
  const url = `file://${join(dir, "store")}`;
  expect(await readLostWrites(openObjectStore(url, { wallMs: Date.now }), "fra", 1)).toMatchObject([
    { id: oldDisk.ahead, cause: "ahead", by: "44f54e730182392117dd2eee2abf6ae9" },
  ]);

  const fleet = await startQuietFleet({ fra: 1 }, SCHEDULED);
  onTestFinished(async () => fleet.stop());
  const host = fleet.host("fra-1");
  await host.loseDisk();
  await outputOf(
    fleet.patina("checkpoint", "adopt", url, "--region", "fra", "--ca", join(fleet.authority("fra"), "ca.crt")),
  );
  host.configure({ "checkpoint.store": url });
  await host.start();
  await outputOf(fleet.patina("region", "restore", "--region", "fra", "--from", "latest", "--replace"));
  expect(await machineIds(host)).toEqual(["kept", "later", "only-in-the-store"]);
});
