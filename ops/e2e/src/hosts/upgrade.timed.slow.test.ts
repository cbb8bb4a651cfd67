/** Real agents of the last release beside those of this checkout. CI runs this file for every commit. */
import { LAST_RELEASE, needsRelease } from "@patina/testkit";
import { test } from "vitest";
import { expectUpgrade, expectWayBack } from "../testing/upgrades.ts";

const options = { ...needsRelease(LAST_RELEASE), timeout: 600_000 };

test(
  "a fleet of the last release upgrades host by host under requests, and restores from the checkpoints of both",
  options,
  async () => expectUpgrade(LAST_RELEASE),
);

test("the last release goes on with today's files after a crash, and restores today's checkpoint", options, async () =>
  expectWayBack(LAST_RELEASE),
);
