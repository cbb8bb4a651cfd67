/** A merge removes rows without a tombstone or an entry in the change log, and history still follows it. */
import type { PastMachines } from "@patina/endpoints";
import { type Host, outputOf } from "@patina/testkit";
import { expect, onTestFinished, test } from "vitest";
import { startQuietFleet } from "../testing/fleets.ts";
import { expectRows, put, remove, untilForgotten, WITHIN_MS } from "../testing/replicas.ts";

async function expectHistory({ client }: Host, ids: readonly string[]): Promise<void> {
  const known = async (): Promise<string[]> =>
    (await client.request<PastMachines>("/v1/apps/rows/history/machines")).machines.map(({ id }) => id);
  await expect.poll(known, { timeout: WITHIN_MS }).toEqual(ids);
}

test("after a merge, history has each machine's present state", async () => {
  const fleet = await startQuietFleet({ iad: 2 });
  onTestFinished(async () => fleet.stop());
  const [member, away] = [fleet.host("iad-1"), fleet.host("iad-2")];
  await put(member, ["deleted", "kept"]);
  await expectHistory(away, ["deleted", "kept"]);
  await away.stop();
  await outputOf(fleet.patina("workers", "remove", "--keep-rows", away.name, "--region", "iad"));
  await remove(member, ["deleted"]);
  await put(member, ["new"]);
  await fleet.skip({ hours: 3 });
  await untilForgotten([member]);
  await member.restart(); // No queue in its memory may still have the deletion.

  away.launch();
  await expectRows(fleet, ["kept", "new"]);
  // A merge that is interrupted after its removals does not log their number, so this looks for its start.
  await expect.poll(() => away.log(), { timeout: WITHIN_MS }).toMatch(/"reason":"outdated".*snapshot: begun/);
  await expectHistory(away, ["kept", "new"]);
});
