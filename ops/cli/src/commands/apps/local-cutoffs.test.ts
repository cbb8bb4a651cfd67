/** Which apps a new pattern takes away from a region's clients. */
import { LocalApps } from "@patina/endpoints";
import { expect, test } from "vitest";
import { cutoffText, findCutoffs, type RegionApps } from "./local-cutoffs.ts";

function region(serving: readonly string[], standby: readonly string[] = [], local: string[] = []): RegionApps {
  const apps = [
    ...serving.map((app) => ({ app, class: "serving" })),
    ...standby.map((app) => ({ app, class: "standby" })),
  ];
  return { apps, local: new LocalApps(local) };
}

test("each app counts by itself, and only if it is served elsewhere and not local yet", () => {
  const regions = new Map([
    ["iad", region(["db"], ["cache", "idle"])],
    ["fra", region(["db", "web", "cache"])],
    ["syd", region(["cache"], [], ["db"])],
  ]);
  expect(findCutoffs(new LocalApps(["*"]), regions)).toEqual([
    { region: "iad", apps: ["cache", "web"] },
    { region: "syd", apps: ["web"] },
  ]);
  expect(findCutoffs(new LocalApps(["db", "idle"]), regions)).toEqual([]);
});

test("the warning counts the apps that it does not name", () => {
  const apps = Array.from({ length: 23 }, (_, n) => `app-${n}`);
  expect(cutoffText({ region: "iad", apps })).toMatch(/^clients in iad .* app-0, .*app-19 and 3 more,/);
});
