/** What remains of a failure's text for callers who may not read the region. */
import { expect, test } from "vitest";
import { failuresWithOutputs, withOutputsSetApart, withoutOutput, withoutOutputs } from "./check-outputs.ts";

test.each([
  ["check web fails: HTTP GET http://h/SECRET: 503 SECRET Output: SECRET", "check web fails: status 503"],
  ["check web fails: HTTP GET http://h/: 500 Oops Output: connection refused", "check web fails: status 500"],
  ["check web fails: HTTP GET http://h/: no answer within 2.5 s", "check web fails: no answer within 2.5 s"],
  ["check web fails: TCP connect h:80: connect ECONNREFUSED 10.0.0.7:80", "check web fails: ECONNREFUSED"],
  ['check web fails: Get "http://h/": dial tcp: connect: connection refused', "check web fails: connection refused"],
  ["check web fails: gRPC check h:80: status 14 SECRET", "check web fails"],
  ["check web fails: gRPC check h:80: NOT_SERVING", "check web fails: NOT_SERVING"],
  ["check service:web fails: TTL expired", "check service:web fails: TTL expired"],
  ["check db: disk fails: SECRET fails: SECRET\nSECRET has not passed", "check db: disk fails"],
  ["check db: disk has not passed", "check db: disk has not passed"],
  ["HEALTHCHECK fails: psql: SECRET", "HEALTHCHECK fails"],
  ["the container could not be started: SECRET", "the container could not be started"],
  [
    "the container keeps restarting: it exited with status 3",
    "the container keeps restarting: it exited with status 3",
  ],
  ["the container exited with status 1", "the container exited with status 1"],
  ["maintenance: moving: back at noon", "maintenance: moving: back at noon"],
])("%s", (reported, shown) => {
  expect(withoutOutput(reported)).toBe(shown);
  expect(withoutOutput(shown), "each agent on the way removes outputs again").toBe(shown);
});

const failing = { a: "HEALTHCHECK fails: SECRET", b: "maintenance: deploy" };

test("a region's state loses its outputs, and is not copied if it has none", () => {
  const state = withoutOutputs({ region: "iad", out: { drained: true as const, checks: failing } });
  expect(state).toEqual({ region: "iad", out: { drained: true, checks: { ...failing, a: "HEALTHCHECK fails" } } });
  expect(withoutOutputs(state)).toBe(state);
});

test("a stored report has outputs only where 0.7.0 does not look, and the reports of both releases yield them", () => {
  const stored = withOutputsSetApart({ failing, problems: [] });
  expect(JSON.stringify(stored.failing)).not.toContain("SECRET");
  for (const report of [stored, { failing }])
    expect(failuresWithOutputs(JSON.stringify(report))).toEqual(Object.entries(failing));
});
