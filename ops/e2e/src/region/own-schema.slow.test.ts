/** A region whose schema has only what the manual asks for. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { outputOf, until } from "@patina/testkit";
import { expect, onTestFinished, test } from "vitest";
import { startQuietFleet } from "../testing/fleets.ts";

const TABLE = "CREATE TABLE pods (id TEXT NOT NULL PRIMARY KEY, app TEXT, state TEXT, address TEXT);";
/** The manual's example for other column names. */
const ALLOCS = `-- @app job
CREATE TABLE allocs (
  alloc_id TEXT NOT NULL PRIMARY KEY, job TEXT, status TEXT, ip TEXT, port INTEGER,
  id TEXT AS (alloc_id),
  state TEXT AS (iif(status = 'running', 'started', 'stopped')),
  address TEXT AS (ip || ':' || port)
);`;

test("status fails while no table names apps, and a table with @app is published without a view", async () => {
  const fleet = await startQuietFleet({ global: 1, iad: 0 });
  onTestFinished(async () => fleet.stop());
  const file = join(fleet.dir, "schema.sql");
  writeFileSync(file, TABLE);
  const worker = await fleet.add("iad", { settings: { "schema.paths": [file] } });
  await until("the agent reports its schema", async () => worker.log().includes("schema-without-apps"));
  await until("the router knows the region", async () =>
    (await fleet.client("global-1").text("/v1/regions")).includes(`"region":"iad"`),
  );
  const { status, stdout, stderr } = await fleet.patina("status");
  expect([status, stdout + stderr]).toEqual([7, expect.stringContaining("publishes no apps")]);

  writeFileSync(file, `-- @app app\n${TABLE}`);
  await outputOf(fleet.patina("schema", "apply", file, "--region", "iad"));
  await outputOf(
    fleet.patina("exec", "--region", "iad", "INSERT INTO pods VALUES ('p', 'shop', 'started', '127.0.0.1:80')"),
  );
  for (const host of fleet.hosts()) {
    await until(`${host.name} has the endpoint`, async () =>
      (await (await host.fetch("/v1/apps/shop/endpoints")).text()).includes("127.0.0.1"),
    );
  }
  await until("status passes", async () => (await fleet.patina("status")).status === 0);

  writeFileSync(file, `-- @app app\n${TABLE}\n${ALLOCS}`);
  await outputOf(fleet.patina("schema", "apply", file, "--region", "iad"));
  for (const [sql, id, port] of [
    [
      "INSERT INTO allocs VALUES ('a', 'job', 'running', '10.0.0.1', 80), ('b', 'job', 'dead', '10.0.0.1', 81)",
      "a",
      80,
    ],
    ["UPDATE allocs SET status = iif(alloc_id = 'b', 'running', 'dead')", "b", 81],
  ] as const) {
    await outputOf(fleet.patina("exec", "--region", "iad", sql));
    for (const host of fleet.hosts()) {
      await until(`${host.name} lists only ${id}, by generated columns`, async () =>
        (await (await host.fetch("/v1/apps/job/endpoints")).text()).includes(
          JSON.stringify([{ id, region: "iad", host: "10.0.0.1", port, health: "passing" }]),
        ),
      );
    }
  }

  const view = "CREATE VIEW app_placement AS SELECT DISTINCT app, 'serving' AS class FROM pods;";
  writeFileSync(file, `-- @app app\n${TABLE}\n-- @app app\n${TABLE.replace("pods", "vms")}\n${view}`);
  const hiding = await fleet.patina("schema", "apply", file, "--region", "iad", "--ignore", "allocs");
  expect([hiding.status, hiding.stderr]).toEqual([0, expect.stringMatching(/only in vms .* Delete the statement/)]);
  await worker.client.transact(["INSERT INTO vms VALUES ('v', 'hidden', 'started', '10.0.0.2:80')"]);
  await until("status names the table that the view leaves out", async () => {
    const later = await fleet.patina("status");
    return (later.stdout + later.stderr).includes("only in vms are not published");
  });

  writeFileSync(file, readFileSync(file, "utf8").replace(view, ""));
  expect((await fleet.patina("schema", "apply", file, "--region", "iad")).stderr).toBe("- view app_placement\n");
  await until("the router has the app that the view hid", async () =>
    (await (await fleet.host("global-1").fetch("/v1/apps/hidden/endpoints")).text()).includes("10.0.0.2"),
  );
});
