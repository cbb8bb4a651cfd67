/** The image of a host's disk is started on a second host, and later on the first one again. */
import { cpSync } from "node:fs";
import { join } from "node:path";
import { PatinaClient } from "@patina/api/client";
import { Database } from "@patina/sqlite";
import { type Host, NO_CREDENTIALS, until } from "@patina/testkit";
import { expect, onTestFinished, test } from "vitest";
import { httpOf, SCHEDULED, startOverHttp, startQuietFleet } from "../testing/fleets.ts";
import { expectRows, idsOf, put, remove, untilForgotten, WITHIN_MS } from "../testing/replicas.ts";

/** What the runbook promises. */
const DETECTED_WITHIN_MS = 30_000;

test("no write is lost when two agents run as one node, or when an old disk returns", async () => {
  const fleet = await startQuietFleet({ iad: 3 }, { ...SCHEDULED, ...NO_CREDENTIALS });
  onTestFinished(async () => fleet.stop());
  const [original, image] = [fleet.host("iad-3"), join(fleet.dir, "image")];
  const expectIds = async (...ids: string[]): Promise<void> => {
    await fleet.untilEqual("iad", WITHIN_MS);
    expect((await original.client.query("SELECT id FROM machines ORDER BY id")).rows.flat()).toEqual(ids);
  };
  const copy = await fleet.install("iad");
  await put(original, ["a"]);
  await expectIds("a");
  await original.stop();
  for (const dir of ["tlsDir", "nodeDir"] as const) cpSync(original[dir], copy[dir], { recursive: true });
  cpSync(original.nodeDir, image, { recursive: true });
  await original.start();
  // Until then, the original would write under a new id anyway.
  await until("all know its versions", async () => (await original.metric("patina_stable_rounds")) > 0, WITHIN_MS);

  await fleet.cutOff([original]);
  await put(original, ["b"]);
  await startOverHttp(copy);
  const atCopy = new PatinaClient(httpOf(copy));
  await atCopy.transact(["INSERT INTO machines (id) VALUES ('c')"]);
  for (const client of [atCopy, original.client]) await client.request("/v1/checkpoints", { method: "POST" });
  await fleet.heal();
  await expect
    .poll(async () => original.readiness(), { timeout: DETECTED_WITHIN_MS })
    .toMatchObject({ code: "member-doubled" });
  expect(original.log()).toContain("another agent, started later, runs with this node's id");
  await copy.stop();
  await original.ready(1);
  await fleet.add("iad"); // It starts from the checkpoints of both.
  await expectIds("a", "b", "c");

  await original.loseDisk();
  original.launch();
  await original.ready(1);
  await put(original, ["d"]);
  await expectIds("a", "b", "c", "d");
  await original.loseDisk();
  cpSync(image, original.nodeDir, { recursive: true });
  original.launch();
  await original.ready(1);
  await expectIds("a", "b", "c", "d");
}, 360_000);

/** As in a database that an earlier release has opened last. */
function forgetPlace({ nodeDir }: Host): void {
  const db = new Database(join(nodeDir, "state.db"));
  expect(db.prepare("DELETE FROM _patina_meta WHERE key = 'place'").run().changes).toBe(1);
  db.close();
}

test.each(["runs on", "restarts", "shares its id"])(
  "a clone is stopped after hours, and the original that %s keeps its rows",
  { timeout: 360_000 },
  async (how) => {
    const fleet = await startQuietFleet({ iad: 3 }, NO_CREDENTIALS);
    onTestFinished(async () => fleet.stop());
    const [first, second, original] = [fleet.host("iad-1"), fleet.host("iad-2"), fleet.host("iad-3")];
    const [own, cloned] = [idsOf("own", 8), idsOf("cloned", 12)];
    const copy = await fleet.install("iad");
    await put(first, ["deleted"]);
    await expectRows(fleet, ["deleted"]);
    await original.stop();
    for (const dir of ["tlsDir", "nodeDir"] as const) cpSync(original[dir], copy[dir], { recursive: true });
    if (how === "shares its id") forgetPlace(copy);
    await original.start();
    await until("all know its versions", async () => (await original.metric("patina_stable_rounds")) > 0, WITHIN_MS);

    await fleet.cutOff([original]);
    for (const id of own) await put(original, [id]);
    await startOverHttp(copy);
    for (const id of cloned)
      await new PatinaClient(httpOf(copy)).transact([["INSERT INTO machines (id, app) VALUES (?, 'rows')", [id]]]);
    if (how === "restarts") await original.kill();
    await fleet.heal();
    await remove(first, ["deleted"]);
    await fleet.skip({ hours: 3 });
    await untilForgotten([first, second]);
    await copy.stop();
    if (how === "restarts") original.launch();
    await original.ready(1);

    await fleet.untilEqual("iad", WITHIN_MS);
    expect((await first.client.query("SELECT id FROM machines ORDER BY id")).rows.flat()).toEqual(
      [...own, ...cloned].sort(),
    );
  },
);
