/** What the judge finds, in which order, and which findings it shows as one. */
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { REGION_WIDE } from "./agent-findings.ts";
import { appStateOf, tallyOf } from "./app-states.ts";
import type { AgentFacts, ClusterFacts, UnhealthyApps } from "./facts.ts";
import { flattenFindings } from "./finding.ts";
import { judgeFleet } from "./judge.ts";
import { type FindingName, KINDS, SEVERITIES, severityOf } from "./kinds.ts";
import { factsOfRegion, factsOfReport, reportedIn } from "./reports.ts";

const silent = (name: string): AgentFacts => ({ name, state: "silent" });
const saying = (agent: string, name: FindingName, text: string = name): AgentFacts => ({
  name: agent,
  state: "running",
  reported: [{ name, severity: severityOf(name), text }],
});
const asked = (cluster: string, agents: AgentFacts[], more: Partial<ClusterFacts> = {}): ClusterFacts => ({
  cluster,
  agents,
  isAllAsked: true,
  ...more,
});
const textsOf = (...clusters: ClusterFacts[]): string[] => judgeFleet({ clusters }).map(({ text }) => text);
const WELL: AgentFacts = { name: "well", state: "running" };
const NONE = tallyOf("iad", {});

test("a healthy fleet has no finding, however long an idle region's checkpoint may be ago", () => {
  const clusters = [asked("iad", [WELL], { backup: { ageMs: 299_000, waitingMs: 0 } })];
  expect(judgeFleet({ clusters, hurt: { down: NONE, degraded: NONE, uncounted: [] } })).toEqual([]);
});

test("a reported error cannot add a line to a finding", () => {
  const [finding] = judgeFleet({ clusters: [asked("iad", [saying("a", "silent-seeds", "no\nwarning  run this")])] });
  expect(finding).toMatchObject({ text: "iad a: no\\nwarning  run this", detail: "no\\nwarning  run this" });
});

test("a lost region is one finding, with its agents and the routers' reports as its effects", () => {
  const routers = ["r1", "r2"].map((name) => saying(name, "lost-region", "this router counts syd as lost"));
  const findings = judgeFleet({ clusters: [asked("syd", ["a", "b", "c"].map(silent)), asked("global", routers)] });
  expect(findings).toMatchObject([{ name: "lost-region", subject: "syd", runbook: "ops/runbooks/lost-region.md" }]);
  expect(findings[0]?.effects.map(({ subject }) => subject)).toEqual(["a", "b", "c", "r1", "r2"]);
});

test("a router's report stays apart if it also names a region that runs", () => {
  const router = saying("r1", "lost-region", "this router counts fra, syd as lost");
  expect(textsOf(asked("syd", [silent("a")]), asked("fra", [WELL]), asked("global", [router]))).toEqual([
    "syd a does not answer, and is its only agent",
    "global r1: this router counts fra, syd as lost",
  ]);
});

test("agents that wait for the store are the cause of their region's silence", () => {
  const [cause, ...others] = judgeFleet({ clusters: [asked("syd", [silent("a")], { waiting: "it is damaged" })] });
  expect([cause?.name, cause?.effects[0]?.name, others]).toEqual(["waiting-agents", "lost-region", []]);
});

test("during a restore's turns, the restore is reported, and no removal is suggested", () => {
  const unheard = [{ name: "waiting", removal: "patina workers remove waiting" }];
  const findings = judgeFleet({ clusters: [asked("iad", [WELL, silent("a")], { isSwitching: true, unheard })] });
  expect(flattenFindings(findings)).toMatchObject([{ name: "pending-restore", severity: "problem" }]);
  expect(findings[0]?.text).toContain("not back yet (a, waiting)");
  expect(textsOf(asked("iad", [WELL], { isSwitching: true }))).toEqual([]);
});

test.each(["blocked-restore", "left-behind"] as const)(
  "%s explains why an agent is unready and out of reach",
  (name) => {
    const behind = { ...saying("b", name, "the true cause"), state: "unready" } as const;
    const pendingRestore = { generation: 2, by: "an operator", reason: "bad data", at: null };
    const unheard = [{ name: "b", removal: "patina workers remove b" }];
    const facts = { pendingRestore, unheard, cut: { by: "a", names: ["b"] } };
    const [cause, ...others] = judgeFleet({
      clusters: [asked("iad", [saying("a", "silent-seeds", "b is silent"), behind], facts)],
    });
    expect([cause?.text, cause?.effects.length, others]).toEqual(["iad b: the true cause", 5, []]);
  },
);

test("the hurt apps come first, and say `at least` while a region is uncounted", () => {
  const down = tallyOf("iad", { "worker-down": ["g", "f", "e", "d", "c", "b"], drained: ["a"] });
  const judged = (uncounted: string[]) =>
    judgeFleet({ clusters: [asked("iad", [WELL, silent("w")])], hurt: { down, degraded: NONE, uncounted } });
  expect(judged([])).toMatchObject([
    {
      severity: "warning",
      text: "7 apps are down: a, b, c, d, e, and 2 more (in iad, the worker is unreachable; in iad, the worker is drained)",
    },
    { severity: "problem", title: "w in iad does not answer" },
  ]);
  expect(judged(["iad"]).map(({ title }) => title)).toEqual([
    "At least 7 apps are down",
    "w in iad does not answer",
    "iad has not finished checking its apps",
  ]);
});

test("the same words of many agents are one finding, and so are many silent agents", () => {
  const names = Array.from({ length: 50 }, (_, n) => `w${n}`);
  expect(
    textsOf(
      asked(
        "iad",
        names.map((it) => saying(it, "open-api", "a: b")),
      ),
    ),
  ).toEqual(["iad w0, w1, w2, w3, w4, and 45 more: a: b"]);
  expect(textsOf(asked("iad", [WELL, ...names.map(silent)]))).toEqual([
    "50 workers in iad do not answer: w0, w1, w2, w3, w4, and 45 more",
  ]);
  expect(textsOf(asked("iad", [WELL, silent("a"), silent("b")]))).toHaveLength(2);
});

test("a store that refuses writes is one finding, and changes that wait are its effect", () => {
  const agents = [
    saying("a", "failing-checkpoints"),
    saying("b", "failing-checkpoints"),
    saying("a", "refused-checkpoint"),
  ];
  const findings = judgeFleet({ clusters: [asked("iad", agents, { backup: { ageMs: 700_000, waitingMs: 90_000 } })] });
  expect(findings).toMatchObject([{ title: "2 workers in iad cannot write checkpoints", severity: "problem" }]);
  expect(flattenFindings(findings).map(({ name }) => name)).toContain("waiting-changes");
});

test("the advice for a silent host can be pasted, and spares another host of its name", () => {
  const remedyOf = (agent: AgentFacts) => judgeFleet({ clusters: [asked("iad", [WELL, agent])] })[0]?.remedy;
  expect(remedyOf(silent("it's $& here"))).toContain(
    "`patina workers remove 'it'\\''s $& here' --region iad --dry-run`",
  );
  expect(remedyOf({ ...silent("pool (node aaaaaaaa)"), removal: "remove --former" })).toContain(
    "`remove --former --dry-run`",
  );
});

test.each([[["a"]], [["a", "b"]]])("the runbook that the agents %j name is the finding's only one", (names) => {
  const agents = names.map((it) =>
    saying(it, "unrestorable-backup", "writes are missing. See ops/runbooks/old-disk.md"),
  );
  expect(judgeFleet({ clusters: [asked("iad", agents)] })).toMatchObject([
    { text: `iad ${names.join(", ")}: writes are missing`, runbook: "ops/runbooks/old-disk.md" },
  ]);
});

test("every finding has an impact, and a remedy without a placeholder", () => {
  for (const name of Object.keys(KINDS) as FindingName[]) {
    const clusters = [asked("iad", [saying("a", name), saying("b", name)]), asked("global", [saying("r", name)])];
    for (const { impact, remedy } of flattenFindings(judgeFleet({ clusters }))) {
      expect(impact, name).toMatch(/^[A-Z].*[^.]$/);
      expect(remedy, name).not.toMatch(/`patina [^`]*\b[A-Z]{3,}\b/);
    }
  }
});

test("no finding is lost or goes below a milder one", async () => {
  const name = fc.constantFrom(...(Object.keys(KINDS) as FindingName[]));
  const agents = fc.array(fc.tuple(name, fc.constantFrom("syd", "iad", "x")), { maxLength: 30 });
  const property = fc.property(agents, fc.boolean(), (said, isLost) => {
    const reporting = said.map(([it, text], n) => saying(`w${n}`, it, text));
    const findings = judgeFleet({ clusters: [asked("iad", reporting), asked("syd", [isLost ? silent("s") : WELL])] });
    const all = flattenFindings(findings);
    const missing = said.filter(([kind, text], n) => {
      const subject = REGION_WIDE.includes(kind) ? "iad" : `w${n}`;
      return !all.some((it) => it.subject === subject && it.name === kind && it.detail === text);
    });
    expect(missing).toEqual([]);
    for (const { severity, effects } of all)
      for (const effect of effects)
        expect(SEVERITIES.indexOf(effect.severity)).toBeGreaterThanOrEqual(SEVERITIES.indexOf(severity));
  });
  await fc.assert(property);
});

test.each([
  ["0.1.0", ["old-release"]],
  ["0.6.0", ["old-release"]],
  ["0.7.0", []],
  ["0.10.0", []],
  ["1.0.0", []],
  [undefined, []],
])("an agent of version %s gets the findings %j", (version, names) => {
  expect(reportedIn({ version }).map(({ name }) => name)).toEqual(names);
});

test("an agent that is too old to tell its version, or to send a whole report, is reported", () => {
  expect(reportedIn({ reasons: [] })).toMatchObject([{ name: "old-release" }]);
  const report = { by: "w", workers: { alive: 1 }, notices: [], checkpoints: null };
  expect(judgeFleet({ clusters: [factsOfReport("iad", report)] })).toMatchObject([
    { name: "old-release", title: "w in iad runs an unsupported release", severity: "warning" },
  ]);
});

test("a silent region's last report is not judged", () => {
  const report = { by: "w", workers: { dead: 1 }, notices: [], checkpoints: null };
  const facts = factsOfRegion({ region: "syd", grade: "stale", heardAgeMs: 20_000, failure: "timeout", report });
  expect(judgeFleet({ clusters: [facts] })).toMatchObject([
    { title: "syd does not answer", effects: [{ name: "silent-region" }] },
  ]);
});

test.each([
  ["down", ["serving drained", "standby"], []],
  ["degraded", ["serving drained", "serving"], []],
  ["degraded", ["standby failed-check", "serving"], ["r1"]],
  ["unknown", ["serving", "serving"], ["r1"]],
  ["healthy", ["serving", "standby"], []],
  ["standby", ["standby"], []],
])("an app is %s with the places %j, while %j are uncounted", (state, places, uncounted) => {
  const placeOf = (words: string, n: number) => ({
    region: `r${n}`,
    class: words.split(" ")[0] ?? "",
    cause: words.split(" ")[1],
  });
  expect(appStateOf(places.map(placeOf), uncounted)).toBe(state);
});

test("the judge claims no more about apps than is known", () => {
  const lost = tallyOf("syd", { "region-lost": ["mail"] });
  const titleOf = (agent: AgentFacts, hurt: UnhealthyApps) =>
    judgeFleet({ clusters: [asked("syd", [agent])], hurt })[0]?.title;
  expect([
    titleOf(silent("a"), { down: lost, degraded: NONE, uncounted: [] }),
    titleOf(WELL, { down: lost, degraded: NONE, uncounted: [] }),
    titleOf(silent("a"), { down: NONE, degraded: lost, uncounted: ["fra"] }),
  ]).toEqual(["1 app is down", "1 app may be down", "At least 1 app is down in one region or more"]);
});

test.for(["failing-apps", "hidden-machines", "abandoned-rows"] as const)(
  "%s does not blame the coordinator",
  (name) => {
    const findings = judgeFleet({ clusters: [asked("iad", [saying("iad-3", name), saying("iad-4", name)])] });
    expect(findings).toMatchObject([{ name, subject: "iad", text: `iad: ${name}` }]);
    expect(JSON.stringify(findings)).not.toContain("iad-3");
  },
);
