/** What people read about apps whose machines are failing or starting. */
import { expect, test } from "vitest";
import { tallyOf } from "./app-states.ts";
import type { ClusterFacts, ImpairedApp } from "./facts.ts";
import { summariseMostlyFailing } from "./impaired.ts";
import { findingsForPeople, judgeFleet } from "./judge.ts";

const NONE = tallyOf("iad", {});

function impaired(app: string, name: string, status: string, passing = 0): ImpairedApp {
  const example = { name, worker: "w", status, cause: "why" };
  return { app, machines: { passing, failing: 1, silent: 0 }, workers: ["w"], workerCount: 1, example };
}

function withFailingApps(cluster: string): ClusterFacts {
  const reported = [{ name: "failing-apps", severity: "warning", text: "cart" }] as const;
  return { cluster, agents: [{ name: "w", state: "running", reported }] };
}

test("people get one warning for an outage, and scripts still get both", () => {
  const down = tallyOf("iad", { "failed-check": ["cart"] });
  const fleet = { clusters: ["iad", "fra"].map(withFailingApps), hurt: { down, degraded: NONE, uncounted: [] } };
  const [shown, all] = [findingsForPeople, judgeFleet].map((judge) =>
    judge(fleet).map((it) => `${it.cluster} ${it.name}`),
  );
  expect(shown).toEqual(["global down-apps", "fra failing-apps"]);
  expect(all).toEqual(["global down-apps", "iad failing-apps", "fra failing-apps"]);
});

test("the warning names containers, and their examples hide no other cause", () => {
  const apps = [impaired("a", "a-1", "failing"), impaired("b", "x", "starting"), impaired("c", "c-1", "failing")];
  const down = tallyOf("iad", { "failed-check": ["c", "b", "a"], drained: ["d"] }, apps);
  expect(judgeFleet({ clusters: [], hurt: { down, degraded: NONE, uncounted: [] } })[0]?.detail).toBe(
    "a, b, c, d (in iad, a-1 on w is failing: why; in iad, the worker is drained; in iad, b's x on w is starting: why)",
  );
});

test("a start beside a healthy machine is a note that says so, and comes after any failure", () => {
  const noteOn = (...apps: ImpairedApp[]) => {
    const mostlyFailing = summariseMostlyFailing([["iad", apps]]);
    const findings = findingsForPeople({
      clusters: [],
      hurt: { down: NONE, degraded: NONE, uncounted: [], mostlyFailing },
    });
    return findings.map(({ severity, text }) => `${severity} ${text}`).join();
  };
  const [starting, failing] = [impaired("a", "a-2", "starting", 1), impaired("b", "b-2", "failing", 1)];
  expect(noteOn(starting)).toBe(
    "note 1 app is starting on half or more of its machines: a (1 of 2 healthy in iad, starting on w)",
  );
  expect(noteOn(starting, failing)).toMatch(
    /^note 2 apps are failing .*: b \(1 of 2 healthy in iad, failing on w; b-2: why\), a /,
  );
});
