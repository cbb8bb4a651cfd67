/** How local apps are judged, and when clusters are reported for lacking the rule. */
import { expect, test } from "vitest";
import { type AppPlace, appStateOf, AppTally } from "./app-states.ts";
import { emptiedInFleet } from "./emptied.ts";
import type { ClusterFacts, LocalAppsRecord } from "./facts.ts";
import { judgeFleet } from "./judge.ts";
import { localAppsCommand } from "./local-app-findings.ts";
import { factsOfRegion } from "./reports.ts";

const NONE = new AppTally().apps;
const having = (cluster: string, localApps?: LocalAppsRecord): ClusterFacts => ({ cluster, agents: [], localApps });
const textsOf = (...clusters: ClusterFacts[]): string[] => judgeFleet({ clusters }).map(({ text }) => text);
const REPORT = { by: "fra-1", workers: { alive: 1 }, unwell: [], notices: [], checkpoints: null };

test("routers that a standalone fleet has gained are told to add its patterns", () => {
  const clusters = [having("iad", { patterns: ["*-cache", "db"] }), having("global", { patterns: [] })];
  expect(judgeFleet({ clusters })).toMatchObject([
    {
      name: "missing-local-apps",
      severity: "problem",
      cluster: "global",
      text: "*-cache, db are declared local in iad, but not in the global tier",
      remedy: expect.stringContaining("`patina apps local add '*-cache' db`"),
    },
  ]);
  expect(localAppsCommand("add", ["-db"])).toBe("patina apps local add -- -db");
});

test("a cluster whose record is unknown or outdated does not differ", () => {
  const report = { ...REPORT, localApps: { patterns: [] } };
  const lost = factsOfRegion({ region: "syd", grade: "fresh", heardAgeMs: 0, failure: "timeout", report });
  const findings = judgeFleet({ clusters: [having("iad", { patterns: ["db"] }), having("fra"), lost] });
  expect(findings).toMatchObject([
    { name: "lost-region", impact: expect.stringMatching(/where possible, but never for a local app$/) },
  ]);
});

test("a pattern that is being added or removed is no difference, and hides no other", () => {
  const iad = having("iad", { patterns: ["added", "db"], changing: ["added", "removed"] });
  expect(textsOf(iad, having("fra", { patterns: ["removed"] }))).toEqual([
    "db is declared local in iad, but not in fra",
  ]);
});

const FRA: AppPlace = { region: "fra", class: "serving", local: true };

test("a local app is down in one region although another is healthy, or has not counted its apps", () => {
  const iad = { region: "iad", class: "serving", cause: "failed-check" };
  expect(appStateOf([iad, FRA], [])).toBe("degraded");
  const places = [{ ...iad, local: true as const }, FRA];
  expect([appStateOf(places, []), appStateOf(places, ["fra"])]).toEqual(["down", "down"]);
  const tally = new AppTally();
  tally.add("db", places);
  expect(judgeFleet({ clusters: [], hurt: { down: tally.apps, degraded: NONE, uncounted: [] } })).toMatchObject([
    {
      text: "1 app is down: db (in iad, machines are failing)",
      impact: expect.stringContaining("Because db is local"),
    },
  ]);
});

test("a local app is emptied in one region, whatever its state in the others", () => {
  const emptied = { app: "db", agoMs: 0, deleted: 1, stopped: 0, addressChanged: 0, inDemand: false };
  const report = { region: "iad", emptied, local: true as const };
  const found = { ...emptied, localIn: ["iad"] };
  expect(emptiedInFleet([{ region: "iad", emptied }], [FRA])).toBeUndefined();
  expect(emptiedInFleet([report], [FRA])).toEqual(found);
  expect(emptiedInFleet([report], [{ ...FRA, cause: "drained" }])).toEqual(found);
  expect(emptiedInFleet([report], [{ ...FRA, region: "iad", cause: "failed-check" }])).toBeUndefined();
  const summary = { count: 1, first: [found], isWhole: true, unchecked: [] };
  expect(
    judgeFleet({ clusters: [], hurt: { down: NONE, degraded: NONE, uncounted: [], emptied: summary } }),
  ).toMatchObject([
    { title: "db lost its last endpoint in iad", impact: expect.stringContaining("endpoints in iad.") },
  ]);
});
