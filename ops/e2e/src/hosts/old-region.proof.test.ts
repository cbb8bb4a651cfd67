/** A region that has had 100,000 hosts, each with a forgotten deletion. */
import { join } from "node:path";
import { Database } from "@patina/sqlite";
import type { Host } from "@patina/testkit";
import { onTestFinished, test } from "vitest";
import { startQuietFleet } from "../testing/fleets.ts";
import {
  expectRows,
  idsOf,
  put,
  remove,
  skipUntilEvicted,
  untilForgotten,
  untilOthersDeparted,
} from "../testing/replicas.ts";

const FORMER_HOSTS = 100_000;

function addFormerHosts({ nodeDir }: Host): void {
  const db = new Database(join(nodeDir, "state.db"));
  db.exec(`
    WITH RECURSIVE host (n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM host WHERE n < ${FORMER_HOSTS})
    INSERT INTO _patina_origins (origin, head, gaps, owed, hlc, linked, chain) SELECT format('%032x%016x', n, n), 500, '', 0, 1, NULL, 0 FROM host;
    INSERT INTO _patina_collected SELECT idx, 400 FROM _patina_origins WHERE hlc = 1`);
  db.close();
}

test("an empty host joins, and an outdated one merges", async () => {
  const fleet = await startQuietFleet({ iad: 1 });
  onTestFinished(async () => fleet.stop());
  const first = fleet.host("iad-1");
  const [kept, deleted] = [idsOf("kept", 1500), idsOf("deleted", 500)];
  await put(first, [...kept, ...deleted]);
  await first.stop();
  addFormerHosts(first);
  await first.start();

  const second = await fleet.add("iad");
  await expectRows(fleet, [...kept, ...deleted]);

  await second.stop();
  await untilOthersDeparted([first]);
  await remove(first, deleted);
  await skipUntilEvicted(fleet, 25, [first]);
  await untilForgotten([first], async () => fleet.skip({ seconds: 300 }));
  await put(first, ["new"]);
  await second.start();
  await expectRows(fleet, [...kept, "new"]);
}, 360_000);
