/** The verdict on a rollback fails for each flaw that a user would notice. */
import { expect, test } from "vitest";
import type { Outcome, Series } from "./attempts.ts";
import { BAD_PORT, outcomeOfLookup, problemsOf, reportOf, type Run } from "./judge.ts";
import { problemsOfRestarts, type Sample, type Trouble } from "./trouble-judge.ts";

/** One attempt a second for a minute. Those from second `from` to second `to` have this outcome. */
function series(kind: Series["kind"], outcome: Outcome, from: number, to = from, length = 60): Series {
  const attempts = Array.from({ length }, (_, at) => ({
    sentMs: at * 1000,
    endedMs: at * 1000,
    ...(at >= from && at <= to && outcome),
  }));
  return { kind, app: "web", client: "iad-1", attempts };
}

function run(more: readonly Series[], rule: Run["rule"] = "keep-leased"): Run {
  const usual = [series("lookup", { flaw: "bad" }, 0, 20), series("write", { flaw: "failed" }, 5, 15)];
  return { rule, fromMs: 0, commandEndedMs: 30_000, toMs: 60_000, series: [...usual, ...more], faults: [] };
}

test.each([
  [{ ports: [2, 1] }, [1, 2], undefined],
  [{ ports: [] }, [], undefined],
  [{ ports: [] }, [1], "absent"],
  [{ ports: [] }, undefined, "absent"],
  [{ ports: [1] }, [], "dead"],
  [{ ports: [1] }, [1, 2], "partial"],
  [{ ports: [1, BAD_PORT] }, [1], "bad"],
  [{ errors: ["ECONNREFUSED", "ESERVFAIL"] }, [1], "failed"],
])("the answer %j for the machines %j has the flaw %s", (answer, running, flaw) => {
  expect(outcomeOfLookup(answer, running).flaw).toBe(flaw);
});

test("refused writes and bad data pass while the command runs, and are measured", () => {
  expect(problemsOf(run([]))).toEqual([]);
  const report = reportOf(run([series("write", { flaw: "failed" }, 10, 25)])).join("\n");
  expect(report).toMatch(/without writes at iad-1 +12\.0 s/);
  expect(report).toMatch(/without writes at any agent +7\.0 s/);
  expect(report).toMatch(/no longer served +20\.0 s/);
});

test.each([
  ["request", "failed", 10],
  ["request", "distant", 10],
  ["lookup", "failed", 10],
  ["lookup", "absent", 10],
  ["lookup", "dead", 10],
  ["lookup", "partial", 10],
  ["lookup", "bad", 35],
  ["write", "failed", 35],
] as const)("a single %s with the flaw %s after %i s fails the run", (kind, flaw, at) => {
  expect(problemsOf(run([series(kind, { flaw }, at)]))).toHaveLength(1);
});

test("without --keep-leased, only leased apps may be wrong, until their repair, and none may be absent", () => {
  const dead = series("lookup", { flaw: "dead" }, 25);
  expect(problemsOf(run([dead], "revert-leased"))).toEqual([]);
  const wrong = [
    { ...dead, app: "steady" },
    series("lookup", { flaw: "dead" }, 40),
    series("lookup", { flaw: "absent" }, 25),
  ];
  expect(problemsOf(run(wrong, "revert-leased"))).toHaveLength(3);
});

test("a run without bad data, or with an idle client, proves nothing about any release", () => {
  const idle = { ...series("request", {}, 0), attempts: [] };
  expect(problemsOf({ ...run([], "last-release"), series: [idle] })).toEqual([
    "web, iad-1: sent nothing for 60.0 s",
    "the bad data was never served",
  ]);
});

const NO_ROOM = "a copy needs 65 MiB, and 60 MiB are free";
const REFUSED: Outcome = { flaw: "failed", detail: "not-ready" };
const FAILED: Outcome = { flaw: "failed" };

/** One poll a second for a minute. */
function samples(host: string, stateAt: (second: number) => Partial<Sample>): Sample[] {
  return Array.from({ length: 60 }, (_, at) => ({ host, atMs: at * 1000, exits: 0, ...stateAt(at) }));
}

/** This worker has switched after 10 s, and has settled after 20 s. */
function healthy(listsWitnessUntil = 19): Sample[] {
  return samples("iad-2", (at) => ({
    exits: at < 10 ? 0 : 1,
    readiness: { ready: true, reasons: [], ...(at < 20 && { restore: "settling" }) },
    listsWitness: at <= listsWitnessUntil,
  }));
}

function blocked({ ready = false, exits = 0, name = "blocked-restore", text = NO_ROOM } = {}): Sample[] {
  return samples("iad-1", () => ({ exits, readiness: { ready, reasons: [], findings: [{ name, text }] } }));
}

const FULL_DISK: Trouble = {
  name: "full-disk",
  hosts: ["iad-1"],
  healthy: ["iad-2"],
  plan: `warning: iad-1 cannot restore: ${NO_ROOM}`,
  command: { status: 4, output: "agent-unreachable: iad-1 is not back", endedMs: 22_000 },
  commitMs: 2000,
  samples: [...healthy(), ...blocked()],
  status: [`iad iad-1: ${NO_ROOM}`],
};
const DEAD_HOST: Trouble = {
  ...FULL_DISK,
  name: "dead-host",
  plan: "",
  death: { atMs: 5000, apps: ["lone"] },
  samples: healthy(),
  status: ["iad iad-1 does not answer"],
};

function troubled(trouble: Trouble, ...more: readonly Series[]): Run {
  const usual = [series("lookup", { flaw: "bad" }, 0, 20), series("write", REFUSED, 6, 59)];
  return { ...run([]), series: [...usual, ...more], trouble };
}

function haproxy(app: string, from: number, to = from): Series {
  return { ...series("request", FAILED, from, to), app, client: "HAProxy on iad-2" };
}

test("a worker that reports its trouble and steps aside passes, and its late writes are counted", () => {
  expect(problemsOf(troubled(FULL_DISK))).toEqual([]);
  expect(reportOf(troubled(FULL_DISK)).join("\n")).toMatch(/iad-1 acknowledged after the commit +3\n/);
  const text = "the secret does not belong to the access key id";
  const reports = { plan: `warning: iad-1: ${text}`, status: [`iad-1: ${text}`] };
  const polls = [...healthy(), ...blocked({ name: "left-behind", text })];
  expect(problemsOf(troubled({ ...FULL_DISK, ...reports, name: "old-secret", samples: polls }))).toEqual([]);
});

test.each<[string, Partial<Trouble>]>([
  ["the plan does not warn", { plan: "warning: these agents seem too old: iad-1" }],
  ["the plan blames the healthy iad-2", { plan: `warning: iad-1, iad-2: ${NO_ROOM}` }],
  ["patina status does not give", { status: [`added-iad-1: ${NO_ROOM}`, "iad-1 does not answer"] }],
  ["still running", { command: { output: "", endedMs: 35_000 } }],
  ["still running", { command: { ...FULL_DISK.command, endedMs: 40_000 } }],
  ["exited with 0", { command: { ...FULL_DISK.command, status: 0 } }],
  ["does not name iad-1", { command: { ...FULL_DISK.command, output: "iad-1 waits\nagent-unreachable: some" } }],
  ["never settled", { samples: blocked() }],
  ["iad-1 has exited", { samples: [...healthy(), ...blocked({ exits: 1 })] }],
  ["passed /readyz", { samples: [...healthy(), ...blocked({ ready: true })] }],
  ["does not report blocked-restore", { samples: [...healthy(), ...blocked({ text: "it has failed" })] }],
  ["does not report blocked-restore", { samples: [...healthy(), ...blocked({ name: "left-behind" })] }],
])("a troubled run fails with '%s'", (problem, change) => {
  expect(problemsOf(troubled({ ...FULL_DISK, ...change }))).toEqual([expect.stringContaining(problem)]);
  expect(problemsOf({ ...troubled({ ...FULL_DISK, ...change }), rule: "last-release" })).toEqual([]);
});

test.each<[string, Series]>([
  ["(acknowledged)", series("write", REFUSED, 6, 58)],
  ["(disk-full)", series("write", { flaw: "failed", detail: "disk-full" }, 6, 59)],
  ["writes failed", { ...series("write", REFUSED, 6, 30), client: "iad-2" }],
  ["returned the bad data", series("lookup", { flaw: "bad" }, 30)],
  ["lookups failed", series("lookup", FAILED, 30)],
  ["requests failed", haproxy("hello", 10)],
])("the clients of a troubled run fail it with '%s'", (problem, client) => {
  expect(problemsOf(troubled(FULL_DISK, client))).toEqual([expect.stringContaining(problem)]);
});

test("a dead host excuses only requests to its own machines, while they are listed", () => {
  const excused = troubled(DEAD_HOST, haproxy("hello", 5, 25), haproxy("lone", 5, 59), series("lookup", FAILED, 10));
  expect(problemsOf(excused)).toEqual([]);
  expect(reportOf(excused).join("\n")).toMatch(/not listed as passing +20\.0 s/);
  for (const client of [haproxy("hello", 2), haproxy("hello", 26), haproxy("lone", 2), haproxy("steady", 10)])
    expect(problemsOf(troubled(DEAD_HOST, client))).toHaveLength(1);
});

test.each([30, 59])("a dead host that is listed for %i s fails the run, and excuses nothing more", (until) => {
  expect(problemsOf(troubled({ ...DEAD_HOST, samples: healthy(until) }, haproxy("hello", 28)))).toEqual([
    expect.stringContaining("still listed as passing"),
    expect.stringContaining("requests failed"),
  ]);
});

test("if all agents are blocked, they must serve the old data, and accept writes after two minutes", () => {
  const trouble: Trouble = { ...FULL_DISK, name: "full-disks", healthy: [], samples: blocked({ ready: true }) };
  const problemsWith = (client: Series): string[] => {
    const bad = series("lookup", { flaw: "bad" }, 0, 159, 160);
    return problemsOf({ ...run([]), toMs: 160_000, series: [bad, client], trouble });
  };
  expect(problemsWith(series("write", REFUSED, 2, 123, 160))).toEqual([]);
  expect(problemsWith(series("write", REFUSED, 2, 159, 160))).toHaveLength(1);
  expect(problemsWith(series("lookup", FAILED, 10, 10, 160))).toHaveLength(1);
});

test("agents that are repaired together must restart one at a time", () => {
  const down = (host: string, from: number): Sample[] =>
    samples(host, (at) => (at >= from && at < from + 3 ? {} : { readiness: { ready: true, reasons: [] } }));
  expect(problemsOfRestarts([...down("iad-1", 5), ...down("iad-2", 9)])).toEqual([]);
  expect(problemsOfRestarts([...down("iad-1", 5), ...down("iad-2", 7)])).toHaveLength(1);
});
