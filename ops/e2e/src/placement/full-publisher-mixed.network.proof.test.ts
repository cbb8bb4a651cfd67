/** A publisher's full disk hides no app while one of the two tiers runs the last release. */
import { buildRelease, expectWithin, LAST_RELEASE, needsRealNetwork, needsRelease } from "@patina/testkit";
import { describe, onTestFinished, test } from "vitest";
import { startQuietFleet } from "../testing/fleets.ts";
import { FOUND_WITHIN_MS, startAppBesideFullPublisher } from "../testing/full-publisher.ts";

describe("a publisher's disk is full", needsRealNetwork(), () => {
  test.each([
    ["a region of the last release replaces its publisher for today's router", "global"],
    ["today's region replaces its publisher for a router of the last release", "iad"],
  ])("%s", { ...needsRelease(LAST_RELEASE), timeout: 600_000 }, async (_, upgraded) => {
    const release = buildRelease(LAST_RELEASE);
    const options = { network: "real", release, madeBy: release } as const;
    const fleet = await startQuietFleet({ global: 1, iad: 3, fra: 1 }, {}, options);
    onTestFinished(async () => fleet.stop());
    for (const host of fleet.hosts(upgraded)) await host.upgrade();
    expectWithin(FOUND_WITHIN_MS, (await startAppBesideFullPublisher(fleet)).foundAfterMs);
  });
});
