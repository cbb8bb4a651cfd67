/** An undo finds each row by its primary key, whatever the key's collation or spelling. */
import { outputOf } from "@patina/testkit";
import { expect, onTestFinished, test } from "vitest";
import { startQuietFleet } from "../testing/fleets.ts";
import { addKeyTables, keyRows } from "../testing/key-tables.ts";
import { checkpointAt } from "../testing/restores.ts";

test("an undo keeps rows apart whose keys are equal only under a collation", { timeout: 180_000 }, async () => {
  const fleet = await startQuietFleet({ iad: 1 });
  onTestFinished(async () => fleet.stop());
  const host = fleet.host("iad-1");
  await addKeyTables(fleet);
  await host.client.transact([
    "INSERT INTO names VALUES ('web', '1'), ('WEB', '2'), ('Web', '3')",
    "INSERT INTO numbers VALUES (1.0, 'a'), (2, 'a')",
  ]);
  await checkpointAt(host);
  await host.client.transact([
    "DELETE FROM names WHERE v = '2'",
    "UPDATE names SET k = 'wEB' WHERE v = '3'",
    "REPLACE INTO numbers VALUES (1, 'b'), (2.0, 'b')",
  ]);
  await outputOf(fleet.patina("region", "undo", "--region", "iad", "--to", "latest", "--yes"));
  expect(await keyRows(host, "names")).toEqual(["'WEB' 2", "'Web' 3", "'web' 1"]);
  expect(await keyRows(host, "numbers")).toEqual(["1.0 a", "2 a"]);
  await outputOf(fleet.patina("verify", "--region", "iad", "--scrub"));
});
