/** The verdict on a rollback fails for each flaw that a user would notice. */
import { expect, test } from "vitest";
import type { Outcome, Series } from "./attempts.ts";
import { BAD_PORT, outcomeOfLookup, problemsOf, reportOf, type Run } from "./judge.ts";
import type { Sample, Trouble } from "./trouble-judge.ts";

/** One attempt a second for a minute. Those from second `from` to second `to` have this outcome. */
function series(kind: Series["kind"], outcome: Outcome, from: number, to = from, length = 60): Series {
  const attempts = Array.from({ length }, (_, at) => ({
    sentMs: at * 1000,
    endedMs: at * 1000,
    ...(at >= from && at <= to && outcome),
  }));
  return { kind, app: "web", client: "iad-1", agent: "iad-1", attempts };
}

/** The commit is after 10 s. */
function run(more: readonly Series[], rule: Run["rule"] = "keep-leased"): Run {
  const times = { fromMs: 0, commitMs: 10_000, commandEndedMs: 13_000, toMs: 60_000 };
  return { rule, ...times, series: [series("lookup", { flaw: "bad" }, 0, 11), ...more], faults: [] };
}

test.each([
  [{ ports: [2, 1] }, [1, 2], undefined],
  [{ ports: [] }, [], undefined],
  [{ ports: [] }, [1], "absent"],
  [{ ports: [] }, undefined, "absent"],
  [{ ports: [1] }, [], "dead"],
  [{ ports: [1] }, [1, 2], "partial"],
  [{ ports: [1, BAD_PORT] }, [1], "bad"],
  [{ error: "ESERVFAIL" }, [1], "failed"],
])("the answer %j for the machines %j has the flaw %s", (answer, running, flaw) => {
  expect(outcomeOfLookup(answer, running).flaw).toBe(flaw);
});

test("bad data passes until shortly after the commit, and is measured like the writes' pause", () => {
  expect(problemsOf(run([]))).toEqual([]);
  const report = reportOf(run([series("write", { flaw: "failed" }, 10, 12)])).join("\n");
  expect(report).toMatch(/without writes at iad-1 +4\.0 s/);
  expect(report).toMatch(/bad data is gone +1\.0 s/);
});

test.each([
  ["request", "failed", 10],
  ["request", "distant", 10],
  ["lookup", "failed", 10],
  ["lookup", "absent", 10],
  ["lookup", "dead", 10],
  ["lookup", "partial", 10],
  ["lookup", "bad", 16],
  ["write", "failed", 10],
] as const)("a single %s with the flaw %s after %i s fails the run", (kind, flaw, at) => {
  expect(problemsOf(run([series(kind, { flaw }, at)]))).toHaveLength(1);
});

test("a write may get not-ready only if it has waited three seconds for the switch", () => {
  const problemsWith = (detail: string, at: number, waitedMs: number): string[] =>
    problemsOf(run([series("write", { flaw: "failed", detail, ...{ endedMs: at * 1000 + waitedMs } }, at)]));
  expect(problemsWith("not-ready", 11, 3000)).toEqual([]);
  expect(problemsWith("not-ready", 11, 100)).toHaveLength(1);
  expect(problemsWith("not-ready", 16, 3000)).toHaveLength(1);
  expect(problemsWith("agent-unreachable", 11, 3000)).toHaveLength(1);
});

test("with --no-keep-leased, only leased apps may be wrong, until their repair, and none may be absent", () => {
  const dead = series("lookup", { flaw: "dead" }, 20);
  expect(problemsOf(run([dead], "revert-leased"))).toEqual([]);
  const wrong = [
    { ...dead, app: "steady" },
    series("lookup", { flaw: "dead" }, 40),
    series("lookup", { flaw: "absent" }, 20),
  ];
  expect(problemsOf(run(wrong, "revert-leased"))).toHaveLength(3);
});

test("a run without bad data, or with an idle client, proves nothing", () => {
  const idle = { ...series("request", {}, 0), attempts: [] };
  expect(problemsOf({ ...run([]), series: [idle] })).toEqual([
    "web, iad-1: sent nothing for 60.0 s",
    "the bad data was never served",
  ]);
});

const NO_ROOM = "a copy needs 65 MiB, and 60 MiB are free";
const REFUSED: Outcome = { flaw: "failed", detail: "not-ready" };
const FAILED: Outcome = { flaw: "failed" };

/** One poll a second for a minute. */
function samples(host: string, stateAt: (second: number) => Partial<Sample>): Sample[] {
  return Array.from({ length: 60 }, (_, at) => ({ host, sentMs: at * 1000, atMs: at * 1000, ...stateAt(at) }));
}

/** This worker has settled after 20 s. */
function healthy({ switchesAt = 11, listsWitnessUntil = 12 } = {}): Sample[] {
  return samples("iad-2", (at) => ({
    hasSwitched: at >= switchesAt,
    readiness: { ready: true, reasons: [], ...(at < 20 && { restore: "settling" }) },
    listsWitness: at <= listsWitnessUntil,
  }));
}

function blocked({ ready = false, name = "blocked-restore", text = NO_ROOM } = {}): Sample[] {
  return samples("iad-1", () => ({ readiness: { ready, reasons: [], findings: [{ name, text }] } }));
}

function command(warning: string, error = "iad-1 is not back"): Trouble["command"] {
  return { status: 4, output: `  warning: ${warning}\nagent-unreachable: ${error}`, endedMs: 22_000 };
}

const WARNING = `iad-1 cannot restore: ${NO_ROOM}`;
const FULL_DISK: Trouble = {
  name: "full-disk",
  hosts: ["iad-1"],
  healthy: ["iad-2"],
  command: command(WARNING),
  commitMs: 10_000,
  samples: [...healthy(), ...blocked()],
  status: [`iad iad-1: ${NO_ROOM}`],
};
const DEAD_HOST: Trouble = {
  ...FULL_DISK,
  name: "dead-host",
  silence: { atMs: 10_000, lostApps: ["lone"] },
  samples: healthy(),
  status: ["iad iad-1 does not answer"],
};

function troubled(trouble: Trouble, ...more: readonly Series[]): Run {
  const usual = [series("lookup", { flaw: "bad" }, 0, 18), series("write", REFUSED, 14, 59)];
  return { ...run([]), series: [...usual, ...more], trouble };
}

function atHealthy(client: Series): Series {
  return { ...client, client: "iad-2", agent: "iad-2" };
}

function requests(app: string, from: number, to = from): Series {
  return { ...atHealthy(series("request", FAILED, from, to)), app };
}

test("a worker that reports its trouble and steps aside passes, and its late writes are counted", () => {
  expect(problemsOf(troubled(FULL_DISK))).toEqual([]);
  expect(reportOf(troubled(FULL_DISK)).join("\n")).toMatch(/iad-1 acknowledged after the commit +3\n/);
  const text = "the secret does not belong to the access key id";
  const reports = { command: command(`iad-1: ${text}`), status: [`iad-1: ${text}`] };
  const polls = [...healthy(), ...blocked({ name: "left-behind", text })];
  expect(problemsOf(troubled({ ...FULL_DISK, ...reports, name: "old-secret", samples: polls }))).toEqual([]);
});

test.each<[string, Partial<Trouble>]>([
  ["does not warn", { command: command("these agents seem too old: iad-1") }],
  ["blames the healthy iad-2", { command: command(`iad-1, iad-2: ${NO_ROOM}`) }],
  ["patina status does not give", { status: [`added-iad-1: ${NO_ROOM}`, "iad-1 does not answer"] }],
  ["still running", { command: { output: FULL_DISK.command.output, endedMs: 35_000 } }],
  ["still running", { command: { ...FULL_DISK.command, endedMs: 45_000 } }],
  ["exited with 0", { command: { ...FULL_DISK.command, status: 0 } }],
  ["does not name iad-1", { command: command(WARNING, "some") }],
  ["not ready with the new data", { samples: [...healthy({ switchesAt: 16 }), ...blocked()] }],
  ["never settled", { samples: [...healthy().slice(0, 20), ...blocked()] }],
  ["passed /readyz", { samples: [...healthy(), ...blocked({ ready: true })] }],
  ["does not report blocked-restore", { samples: [...healthy(), ...blocked({ text: "it has failed" })] }],
  ["does not report blocked-restore", { samples: [...healthy(), ...blocked({ name: "left-behind" })] }],
])("a troubled run fails with '%s'", (problem, change) => {
  expect(problemsOf(troubled({ ...FULL_DISK, ...change }))).toEqual([expect.stringContaining(problem)]);
});

test.each<[string, Series]>([
  ["(acknowledged)", series("write", REFUSED, 14, 58)],
  ["(disk-full)", series("write", { flaw: "failed", detail: "disk-full" }, 14, 59)],
  ["writes failed", atHealthy(series("write", REFUSED, 11))],
  ["returned the bad data", series("lookup", { flaw: "bad" }, 31)],
  ["returned the bad data", atHealthy(series("lookup", { flaw: "bad" }, 16))],
  ["lookups failed", series("lookup", FAILED, 11)],
  ["requests failed", requests("hello", 11)],
])("the clients of a troubled run fail it with '%s'", (problem, client) => {
  expect(problemsOf(troubled(FULL_DISK, client))).toEqual([expect.stringContaining(problem)]);
});

test("a dead host excuses only its own agent's clients, and requests to its machines while they are listed", () => {
  const own = series("lookup", FAILED, 10, 59);
  const excused = troubled(DEAD_HOST, requests("hello", 10, 18), requests("lone", 10, 59), own);
  expect(problemsOf(excused)).toEqual([]);
  expect(reportOf(excused).join("\n")).toMatch(/stays listed +3\.0 s/);
  const others = [requests("hello", 7), requests("hello", 19), requests("lone", 7), requests("steady", 11)];
  for (const client of [...others, atHealthy(series("lookup", FAILED, 11))])
    expect(problemsOf(troubled(DEAD_HOST, client))).toHaveLength(1);
});

test("a frozen agent's machines still run, so it excuses no request", () => {
  const frozen: Trouble = { ...DEAD_HOST, name: "frozen-host", silence: { atMs: 8000, lostApps: [] } };
  expect(problemsOf(troubled(frozen))).toEqual([]);
  expect(problemsOf(troubled(frozen, requests("hello", 11)))).toHaveLength(1);
});

test.each([30, 59])("a dead host that is listed until second %i fails the run, and excuses nothing more", (until) => {
  const trouble = { ...DEAD_HOST, samples: healthy({ listsWitnessUntil: until }) };
  expect(problemsOf(troubled(trouble, requests("hello", 28)))).toEqual([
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
  expect(problemsWith(series("write", REFUSED, 10, 131, 160))).toEqual([]);
  expect(problemsWith(series("write", REFUSED, 10, 159, 160))).toHaveLength(1);
  expect(problemsWith(series("lookup", FAILED, 11, 11, 160))).toHaveLength(1);
});
