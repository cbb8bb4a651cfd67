/** What leaves a region for a router, and what a worker answers while all global agents are down. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { sized } from "@patina/base/testing";
import { Database } from "@patina/sqlite";
import { type Fleet, type Host, outputOf, until } from "@patina/testkit";
import { afterAll, beforeAll, expect, test } from "vitest";
import { startQuietFleet, untilConsistent } from "../testing/fleets.ts";
import { addressesAt, idsAt, listedAt, NO_CATALOG } from "../testing/lookups.ts";

const HOUR_MS = 3_600_000;
const CHANGES = sized(5000, 100_000);
let fleet: Fleet;
let [router, near, far] = [] as unknown as [Host, Host, Host];

const put = async ({ client }: Host, id: string, app: string, address: string) =>
  client.transact([
    ["REPLACE INTO machines (id, app, state, address) VALUES (?, ?, 'started', ?)", [id, app, `${address}:80`]],
  ]);

beforeAll(async () => {
  fleet = await startQuietFleet({ global: 1, iad: 1, fra: 1 }, NO_CATALOG);
  [router, near, far] = [fleet.host("global-1"), fleet.host("iad-1"), fleet.host("fra-1")];
  await put(near, "n1", "Local", "10.1.0.1");
  await put(far, "f1", "Followed", "10.2.0.1");
  await put(far, "f2", "unasked", "10.2.0.2");
  await untilConsistent(fleet);
});
afterAll(async () => fleet.stop());

test("changes of apps that nobody follows send nothing to a router", async () => {
  expect(await idsAt(near, "Followed")).toEqual(["f1"]);
  const fill = `WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 1000)
    INSERT INTO machines (id, app, state) SELECT 'busy-' || i, 'busy-' || (i % 50), 'started' FROM n`;
  await far.client.transact([fill]);
  await untilConsistent(fleet);
  const before = await router.metric("patina_followed_updates_total");
  for (let n = 0; n < CHANGES / 1000; n++)
    await far.client.transact(["UPDATE machines SET cpus = cpus + 1 WHERE id LIKE 'busy-%'"]);
  await put(far, "f1", "Followed", "10.2.0.9");
  await until(
    "the one change arrives",
    async () => (await listedAt(near, "Followed")).endpoints?.[0]?.host === "10.2.0.9",
  );
  expect((await router.metric("patina_followed_updates_total")) - before).toBe(1);
});

test("without routers a worker answers for its region live, and for followed apps as last known, also after a crash", async () => {
  expect([await addressesAt(near, "followed"), await addressesAt(near, "nobody")]).toEqual([["10.2.0.9"], "ENOTFOUND"]);
  await until("the apps are on disk", () => savedApps() === 2);
  await router.kill();
  await fleet.skip({ hours: 1 });
  for (const [n, restart] of [async () => undefined, async () => near.crash()].entries()) {
    await restart();
    await near.ready();
    await put(near, "n1", "Local", `10.1.0.${n + 2}`);
    await until("the own region is live", async () => String(await addressesAt(near, "local")) === `10.1.0.${n + 2}`);
    await until("it knows that it has no router", async () => !(await listedAt(near, "Followed")).complete);
    const kept = await listedAt(near, "Followed");
    expect([kept.endpoints?.[0]?.host, Math.round(kept.ageMs / HOUR_MS)]).toEqual(["10.2.0.9", 1]);
    expect([await idsAt(near, "Followed", "placement"), await idsAt(near, "Local")]).toEqual([["f1"], ["n1"]]);
    for (const name of ["followed", "followed.fra", "followed.all"])
      expect(await addressesAt(near, name)).toEqual(["10.2.0.9"]);
    for (const app of ["unasked", "nobody"]) {
      const answers = [await listedAt(near, app), await listedAt(near, app, "placement")].map(({ result }) => result);
      expect([...answers, await addressesAt(near, app)]).toEqual(["unknown", "unknown", "ESERVFAIL"]);
    }
    const watch = near.client.events("/v1/apps/Followed/watch?everywhere=true", { timeoutMs: 0 });
    expect((await watch.next()).value).toMatchObject({ snapshot: { endpoints: [{ id: "f1" }] } });
    await watch.return();
  }
  await fleet.skip({ hours: 24 });
  expect([(await listedAt(near, "Followed")).result, await addressesAt(near, "followed")]).toEqual([
    "unknown",
    "ESERVFAIL",
  ]);
});

test("a damaged file costs only its apps, and a router that returns is used again", async () => {
  await near.kill();
  for (const suffix of ["", "-wal"])
    writeFileSync(join(near.nodeDir, `followed.db${suffix}`), "no database".repeat(1000));
  await Promise.all([near.start(), router.start()]);
  await until("the far app is found", async () => String(await idsAt(near, "unasked")) === "f2");
  await until("it is on disk", () => savedApps() === 1);
});

test("followed apps outlast a rollback of the worker's region", async () => {
  await outputOf(fleet.patina("checkpoint", "create", "--region", "iad"));
  await outputOf(fleet.patina("region", "rollback", "--region", "iad", "--to", "latest"));
  await router.kill();
  expect(await idsAt(near, "unasked")).toEqual(["f2"]);
});

/** 0 while the file is being made. */
function savedApps(): number {
  try {
    const db = new Database(join(near.nodeDir, "followed.db"), { readonly: true });
    const count = Number(db.prepare("SELECT count(*) FROM apps").pluck().get());
    db.close();
    return count;
  } catch {
    return 0;
  }
}
