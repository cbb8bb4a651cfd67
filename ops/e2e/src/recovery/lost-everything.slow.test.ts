/** Runs the runbook for a new fleet, whose clusters each have a key. */
import { onTestFinished, test } from "vitest";
import { startQuietFleet } from "../testing/fleets.ts";
import { expectRebuilt } from "../testing/lost-everything.ts";

test("lost-everything", async () => {
  const fleet = await startQuietFleet({ global: 1, iad: 1 }, {}, { hasClusterStores: true });
  onTestFinished(async () => fleet.stop());
  await expectRebuilt(fleet);
});
