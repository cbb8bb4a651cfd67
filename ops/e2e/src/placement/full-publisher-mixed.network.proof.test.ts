/** Either half of the defence against a publisher's full disk works alone, beside agents of the last release. */
import { buildRelease, expectWithin, LAST_RELEASE, needsRealNetwork, needsRelease } from "@patina/testkit";
import { describe, onTestFinished, test } from "vitest";
import { startQuietFleet } from "../testing/fleets.js";
import { FOUND_WITHIN_MS, startAppBesideFullPublisher } from "../testing/full-publisher.js";

/** A router searches a region only once the region has measured its lag, and an idle link asks every two seconds. */
const SEARCHED_WITHIN_MS = 10_000;

describe("a publisher's disk is full", needsRealNetwork(), () => {
  test.each([
    ["today's router searches a region of the last release", "global", SEARCHED_WITHIN_MS],
    ["today's region replaces its publisher for a router of the last release", "iad", FOUND_WITHIN_MS],
  ])("%s", { ...needsRelease(LAST_RELEASE), timeout: 600_000 }, async (_, upgraded, withinMs) => {
    const release = buildRelease(LAST_RELEASE);
    const options = { network: "real", release, madeBy: release } as const;
    const fleet = await startQuietFleet({ global: 1, iad: 3, fra: 1 }, {}, options);
    onTestFinished(async () => fleet.stop());
    for (const host of fleet.hosts(upgraded)) await host.upgrade();
    expectWithin(withinMs, (await startAppBesideFullPublisher(fleet)).foundAfterMs);
  });
});
