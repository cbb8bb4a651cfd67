/** The state of a row, and what the agent is told about it. */
import { expect, test } from "vitest";
import { leaseReportOf } from "./lease.ts";
import { serviceOfRow } from "./unlisted-row.ts";
import { type Evidence, countsAsFailing, type SeenCheck, type Verdict, verdictOn } from "./verdict.ts";

const check = (status: SeenCheck["status"], isAwaited = false): SeenCheck => ({
  name: "c",
  status,
  output: isAwaited ? "" : "out",
  isAwaited,
});
const judge = (some: Partial<Evidence>): Verdict =>
  verdictOn({ service: {}, maintenance: undefined, checks: [], earlier: undefined, isOnlyPassing: false, ...some });

test("a slow first probe leaves a row as it was, and a failed one stops it", () => {
  expect(judge({ earlier: "started", checks: [check("critical", true)] })).toEqual({ state: "started" });
  expect(judge({ earlier: "stopped", checks: [check("passing", true)] })).toEqual({ state: "stopped" });
  expect(judge({ checks: [check("critical", true)] }).state).toBe("stopped");
  expect(judge({ earlier: "started", checks: [check("critical", true), check("critical")] })).toEqual({
    state: "stopped",
    reason: { cause: "check c fails", output: "out" },
  });
});

test("a warning is named, or stops the machine", () => {
  expect(judge({ checks: [check("warning")] })).toEqual({
    state: "started",
    warning: expect.stringContaining("--only-passing"),
  });
  expect(judge({ checks: [check("warning")], isOnlyPassing: true }).state).toBe("stopped");
});

test("maintenance gives its reason", () => {
  expect(judge({ maintenance: "deploy" }).reason?.cause).toBe("maintenance: deploy");
});

test.each<[Partial<Evidence>, boolean]>([
  [{}, false],
  [{ checks: [check("critical")] }, true],
  [{ earlier: "stopped", checks: [check("passing", true)] }, true],
  [{ service: { state: "stopped", failure: { cause: "HEALTHCHECK fails", output: "" } } }, true],
  [
    { service: { state: "stopped", failure: { cause: "HEALTHCHECK fails", output: "" } }, maintenance: "deploy" },
    false,
  ],
  [{ checks: [check("critical")], maintenance: "deploy" }, false],
  [{ service: { state: "stopped" }, checks: [check("critical")] }, false],
  [{ service: { state: "created" } }, false],
])("with %j, it is %s that a machine fails", (some, isFailing) => {
  expect(countsAsFailing(judge(some), some.service ?? {})).toBe(isFailing);
});

test("a statement stays within the agent's limits, in any order of its facts", () => {
  const texts = Array.from({ length: 150 }, (_, at) => `${at}\n${"😀".repeat(200)}`);
  const of = (some: readonly string[]) =>
    leaseReportOf(new Map(some.map((text) => [`w/${parseInt(text, 10)}`, text])), some);
  const { failing, problems } = of(texts);
  expect([Object.keys(failing).length, problems.length]).toEqual([100, 20]);
  expect(problems.at(-1)).toMatch(/^131 more problems/);
  for (const text of [...Object.values(failing), ...problems])
    expect(text.length <= 300 && text.isWellFormed()).toBe(true);
  expect(JSON.stringify(of(texts.toReversed()))).toBe(JSON.stringify({ failing, problems }));
});

test("a row whose file nobody has read is checked by a connection", () => {
  const row = { app: "db", state: "started", address: "127.0.0.1:5432", tags: '["a"]', meta: "" };
  expect(serviceOfRow("db", row, "worker")).toMatchObject({
    host: "127.0.0.1",
    port: 5432,
    tags: ["a"],
    checks: [{ kind: "tcp" }],
  });
  expect(serviceOfRow("db", row, "127.0.0.1")).toMatchObject({ host: "" }); // It follows the worker.
});

test("a service whose starts keep failing is failing for that reason, until it passes its checks", () => {
  const failedStarts = { cause: "the container keeps restarting", output: "it exited with status 1" };
  const verdict = (state: "created" | "started", status: "critical" | "passing"): unknown =>
    verdictOn({
      service: { state, failedStarts },
      checks: [{ name: "http", status, output: "", isAwaited: false }],
      maintenance: undefined,
      earlier: undefined,
      isOnlyPassing: false,
    });
  const failing = { state: "stopped", reason: failedStarts };
  expect([verdict("created", "passing"), verdict("started", "critical")]).toEqual([failing, failing]);
  expect(verdict("started", "passing")).toEqual({ state: "started" });
});
