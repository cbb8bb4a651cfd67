/** Runs the runbook with the settings that the last release has saved, which do not say how the store is laid out. */
import { existsSync } from "node:fs";
import { join } from "node:path";
import { buildRelease, LAST_RELEASE, needsRelease } from "@patina/testkit";
import { expect, onTestFinished, test } from "vitest";
import { startQuietFleet } from "../testing/fleets.ts";
import { expectRebuilt } from "../testing/lost-everything.ts";

test.for([
  { store: "plain", initFlags: [] },
  { store: "encrypted", initFlags: ["--encrypt"] },
])("a fleet of the last release keeps its $store store", needsRelease(LAST_RELEASE), async ({ initFlags }) => {
  const release = buildRelease(LAST_RELEASE);
  const fleet = await startQuietFleet({ global: 1, iad: 1 }, {}, { release, madeBy: release, initFlags });
  onTestFinished(async () => fleet.stop());
  await expectRebuilt(fleet, release);
  expect(existsSync(join(fleet.dir, "checkpoints/by-cluster"))).toBe(false);
});
