/** A region whose schema has only what the manual asks for. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { outputOf, until } from "@patina/testkit";
import { expect, onTestFinished, test } from "vitest";
import { startQuietFleet } from "../testing/fleets.js";

const TABLE = "CREATE TABLE pods (id TEXT NOT NULL PRIMARY KEY, app TEXT, state TEXT, address TEXT);";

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

  const view = "CREATE VIEW app_placement AS SELECT DISTINCT app, 'serving' AS class FROM pods;";
  writeFileSync(file, `-- @app app\n${TABLE}\n-- @app app\n${TABLE.replace("pods", "vms")}\n${view}`);
  await outputOf(fleet.patina("schema", "apply", file, "--region", "iad"));
  await until("status names the table that the view leaves out", async () => {
    const later = await fleet.patina("status");
    return (later.stdout + later.stderr).includes("only in vms are not published");
  });
}, 120_000);
