/** How often an agent asks for the time. Each round costs up to four TLS handshakes. */
import { expect, test } from "vitest";
import { RoundSchedule } from "./round-schedule.ts";

test.each([
  ["nobody has confirmed the time", false, undefined],
  ["the host's clock is wrong", true, "wrong"],
] as const)("rounds back off while %s, although the replica syncs every second", (_, isConfirmed, fault) => {
  const schedule = new RoundSchedule();
  const rounds: number[] = [];
  for (let second = 0; second < 60; second++) {
    schedule.noteSynced();
    schedule.noteFault(fault);
    if (!schedule.isDue(second * 1000, isConfirmed)) continue;
    schedule.onRoundStarted();
    schedule.onRoundFinished(second * 1000, 0);
    rounds.push(second);
  }
  expect(rounds).toEqual([0, 1, 3, 7, 15, 31, 47]);
});
