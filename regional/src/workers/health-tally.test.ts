/** From a region's machine counts to the findings of `patina status`. */
import { ALERTED_SEVERITIES, IMPAIRED_APPS_MAX, judgeFleet, summariseMostlyFailing } from "@patina/health";
import { expect, test } from "vitest";
import { HealthTally } from "./health-tally.ts";

const ONE_OF_THREE = { passing: 1, failing: 2, silent: 0 };

function notesOf(tallies: Readonly<Record<string, HealthTally>>): string[] {
  const mostlyFailing = summariseMostlyFailing(
    Object.entries(tallies).map(([region, it]) => [region, it.impairedApps()] as const),
  );
  return judgeFleet({ clusters: [{ cluster: "iad", agents: [], mostlyFailing }] }).map(({ text }) => text);
}

test.for([
  { passing: 3, failing: 0, silent: 0, listed: 0, notes: 0, alerted: 0 },
  { passing: 2, failing: 1, silent: 0, listed: 1, notes: 0, alerted: 0 },
  { passing: 2, failing: 2, silent: 0, listed: 1, notes: 1, alerted: 1 },
  { passing: 1, failing: 0, silent: 2, listed: 1, notes: 0, alerted: 0 },
  { passing: 0, failing: 3, silent: 0, listed: 1, notes: 0, alerted: 1 },
  { passing: 0, failing: 0, silent: 0, listed: 0, notes: 0, alerted: 0 },
])(
  "an app changes to $passing passing, $failing failing and $silent silent",
  ({ listed, notes, alerted, ...machines }) => {
    const iad = new HealthTally(() => 0);
    iad.record("shop", ONE_OF_THREE, undefined, []);
    iad.record("shop", machines, undefined, []);
    expect([iad.impairedApps().length, notesOf({ iad }).length, iad.countMostlyFailing()]).toEqual([
      listed,
      notes,
      alerted,
    ]);
  },
);

test("the note names the hosts in an app's worst region, and is not in `patina_findings`", () => {
  const [fra, iad] = [new HealthTally(() => 0), new HealthTally(() => 0)];
  fra.record("shop", { passing: 1, failing: 1, silent: 0 }, undefined, ["fra-1"]);
  iad.record("shop", { passing: 1, failing: 4, silent: 0 }, undefined, ["d", "c", "b", "a"]);
  expect(notesOf({ fra, iad })).toEqual([
    "1 app is failing on half or more of its machines: shop (1 of 5 healthy in iad, failing on a, b, c, and 1 more)",
  ]);
  expect(ALERTED_SEVERITIES).not.toHaveProperty("mostly-failing-apps");
});

test("the apps of a dead worker do not crowd out a failing app, and a full list gives a lower bound", () => {
  const iad = new HealthTally(() => 0);
  const others = Array.from({ length: IMPAIRED_APPS_MAX }, (_, n) => `app-${n}`);
  for (const app of others) iad.record(app, { passing: 2, failing: 0, silent: 1 }, undefined, []);
  iad.record("shop", ONE_OF_THREE, undefined, []);
  expect(iad.impairedApps()).toHaveLength(IMPAIRED_APPS_MAX);
  expect(notesOf({ iad })[0]).toContain("shop (1 of 3 healthy in iad, 2 failing)");
  for (const app of others) iad.record(app, ONE_OF_THREE, undefined, []);
  expect(notesOf({ iad })[0]).toMatch(/^at least 2,000 apps are failing on half or more of their machines/);
});

test("an app whose only machine is starting gets a note, and is failing once that machine is", () => {
  let nowMs = 0;
  const iad = new HealthTally(() => nowMs);
  const recordAndWait = (status: string): void => {
    iad.record("shop", { passing: 0, failing: 1, silent: 0 }, undefined, ["w"], { name: "shop-1", status });
    nowMs += 60_000;
  };
  recordAndWait("starting");
  expect([iad.failingApps(), notesOf({ iad })]).toEqual([[], [expect.stringContaining("1 app is starting")]]);
  recordAndWait("failing");
  expect([iad.failingApps().length, notesOf({ iad })]).toEqual([1, []]);
});

test("an app whose machines are replaced before any passes is failing after a minute, until one does", () => {
  let nowMs = 0;
  const iad = new HealthTally(() => nowMs);
  const replace = (passing = 0): number => {
    iad.record("shop", { passing, failing: 1, silent: 0 }, undefined, ["w"], { name: `${nowMs}`, status: "starting" });
    nowMs += 25_000;
    return iad.failingApps().length;
  };
  expect([replace(), replace(), replace(), replace(), replace()]).toEqual([0, 0, 0, 1, 1]);
  expect(iad.unhealthyApps().byCause).toEqual({ "failed-check": ["shop"] });
  expect([replace(1), replace()]).toEqual([0, 0]);
});
