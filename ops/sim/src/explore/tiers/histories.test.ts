/** Replays histories between a region and the global tier that once ended with a wrong index. */
import { describe, expect, test } from "vitest";
import { replayTiers } from "./explored-tiers.ts";
import { TIER_SCOPES, type TierScopeName } from "./scopes.ts";

type History = readonly [what: string, scope: TierScopeName, history: string];

const HISTORIES: readonly History[] = [
  [
    "a renamed app and a changed schema hide an app that runs, while an agent is dead",
    "onedead",
    "move 0 a · restart 0 · wait 4000 · hide b · wait 4000 · show · wait 9000",
  ],
  ["an app is missing after the schema left it out for a while", "onedead", "hide b · wait 4000 · show · wait 9000"],
  ["an app is missing after the same and a restart", "onedead", "hide b · wait 4000 · restart 0 · show · wait 9000"],
  ["a renamed app stays after a restart", "onedead", "move 0 a · restart 0 · wait 9000"],
  [
    "the publishing agent renames an app, nobody hears of it, and it dies for good",
    "lastwords",
    "deafen 0 · move 0 a · wait 2000 · stop 0 · wait 9000",
  ],
  [
    "the publishing agent ends an app, nobody hears of it, and it dies for good",
    "lastwords",
    "deafen 0 · end 0 a · wait 4000 · stop 0 · wait 9000",
  ],
  [
    "an app stays that a restarted agent cannot withdraw, while half of the region is dead",
    "halved",
    "hide a · wait 4000 · show · wait 4000 · restart 0 · hide a",
  ],
  [
    "a late withdrawal removes an app that runs again",
    "latecomer",
    "hold send · end 0 a · wait 1000 · run 0 a · wait 4000 · arrive 0 · wait 1000",
  ],
  [
    "a late withdrawal removes an app that the schema left out for a while",
    "views",
    "hold send · hide a · wait 1000 · show · wait 4000 · arrive 0 · wait 1000",
  ],
  [
    "an old agent withdraws an app of the restored region at a global agent that is cut off",
    "restored",
    "split · restore 0 · wait 4000 · end 0 a · wait 4000 · merge · wait 4000",
  ],
  [
    "an old agent does so at a global agent that has lost its rows",
    "restored",
    "restore 0 · wait 4000 · split · empty 0 · empty 1 · end 0 a · wait 4000 · merge · wait 4000",
  ],
];

const stepsOf = (history: string): string[] => history.split(" · ");

describe("a history that once failed passes every check", () => {
  test.each(HISTORIES)("%s", (_, scope, history) => {
    const { problems, lines } = replayTiers(TIER_SCOPES[scope], stepsOf(history));
    expect(problems, lines.join("\n")).toEqual([]);
  });
});

test("an agent that stood in for another one stops, whenever both send their heartbeats", () => {
  for (let afterMs = 0; afterMs < 1000; afterMs += 50) {
    const history = `stop 1 · wait ${afterMs} · start 1 · wait 4000 · skew 0 · wait 9000 · skew 0`;
    const { problems, lines } = replayTiers(TIER_SCOPES.slowclock, stepsOf(history));
    expect(lines.at(-2), history).toContain("2 agents publish");
    expect(problems, lines.join("\n")).toEqual([]);
  }
});

test("an unknown step is refused", () => {
  expect(() => replayTiers(TIER_SCOPES.cores, ["dance 0"])).toThrow('unknown step "dance"');
  expect(() => replayTiers(TIER_SCOPES.cores, ["dance"])).toThrow('unknown step "dance"');
});
