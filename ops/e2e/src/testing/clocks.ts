/** The proof of a wrong clock, which is the same on both of the kit's networks. */
import type { Fleet, Host } from "@patina/testkit";
import { expect } from "vitest";
import { SOON } from "./workers.ts";

/** One host boots with a clock that is ahead, is set back while it runs, and is corrected. The other keeps the fleet's time. */
export async function expectOwnClock(fleet: Fleet, wrong: Host, right: Host): Promise<void> {
  const clockOf = async (host: Host): Promise<string | undefined> =>
    /clock is (\d+ s \w+)/.exec(JSON.stringify(await host.readiness()))?.[1];
  await wrong.stop();
  await wrong.setClock({ hours: 8 });
  await wrong.start();
  await expect.poll(async () => clockOf(wrong), SOON).toMatch(/^2880\d s ahead/);
  await wrong.setClock({ seconds: -185 });
  await expect.poll(async () => clockOf(wrong), SOON).toMatch(/^18\d s behind/);
  expect(await clockOf(right)).toBeUndefined();
  await wrong.correctClock();
  await expect.poll(async () => clockOf(wrong), SOON).toBeUndefined();
  await fleet.untilEqual(wrong.cluster);
}
