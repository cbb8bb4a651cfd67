/** The proof of a wrong clock, which is the same on both of the kit's networks. */
import { type Fleet, type Host, succeeds, until } from "@patina/testkit";
import { expect } from "vitest";

const HOUR_MS = 3_600_000;

/** One host boots with a clock that is ahead, is set back while it runs, and is corrected. The other keeps the fleet's time. */
export async function expectOwnClock(fleet: Fleet, wrong: Host, right: Host): Promise<void> {
  // An agent accepts the kit's signatures only within a minute of its own time, and the kit signs by the time that it has set.
  const expectCallsPass = async (): Promise<unknown> => Promise.all([wrong.members(), right.members()]);
  const loggedAheadHours = (): number => ((wrong.logged().at(-1)?.time ?? 0) - fleet.nowMs()) / HOUR_MS;
  await wrong.stop();
  await wrong.setClock({ hours: 8 });
  wrong.launch();
  await until("the agent answers", async () => succeeds(wrong.members()));
  expect(loggedAheadHours()).toBeCloseTo(8, 0);
  await expectCallsPass();
  await wrong.setClock({ seconds: -180 });
  await expectCallsPass();
  await wrong.correctClock();
  await expectCallsPass();
}
