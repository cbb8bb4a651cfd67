/** The stores that agents of released versions wrote can be restored. They name no fleet. */
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { type Fleet, outputOf } from "@patina/testkit";
import { afterAll, beforeAll, expect, test } from "vitest";
import { startQuietFleet } from "../testing/fleets.ts";

let fleet: Fleet;
beforeAll(async () => {
  fleet = await startQuietFleet({ iad: 1 });
});
afterAll(async () => fleet.stop());

test.each(["b09532c", "b5eda3d"])("an empty agent and the command restore the checkpoints of %s", async (release) => {
  const file = new URL(`../undo/released/${release}.json`, import.meta.url);
  const { store } = JSON.parse(readFileSync(file, "utf8")) as { store: Record<string, string> };
  for (const [key, bytes] of Object.entries(store)) {
    const path = join(fleet.dir, release, key);
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, bytes, "base64");
  }
  const url = `file://${join(fleet.dir, release)}`;
  const host = fleet.host("iad-1");
  const rows = async (): Promise<string> =>
    (await host.client.query("SELECT id, cpus FROM machines ORDER BY id")).rows.join(" ");
  await host.loseDisk();
  await host.restart({ "checkpoint.store": url });
  expect(await rows()).toBe("m1,1 m2,20 m4,4");

  // No member of this fleet wrote them.
  const restore = ["region", "restore", "--region", "iad", "--from", "latest", "--replace"];
  expect((await fleet.patina(...restore)).stderr).toContain("store-foreign");
  await outputOf(
    fleet.patina("checkpoint", "adopt", url, "--region", "iad", "--ca", join(fleet.authority("iad"), "ca.crt")),
  );
  await outputOf(fleet.patina(...restore));
  expect(await rows()).toBe("m1,1 m2,20 m4,4");
});
