/** TTL checks over a restart, the removal of a service that fails for too long, and ids that clash. */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { readSeparateCheck, readService } from "@patina/consul-protocol";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { Registrations } from "../consul/registrations.ts";
import { HealthChecks } from "./health.ts";
import { TtlReports } from "./ttl-reports.ts";

const MINUTE_MS = 60_000;
const Check = { TTL: "10m", Status: "passing", DeregisterCriticalServiceAfter: "5s" };
const { service } = readService({ Name: "web", Check }, "request");
let dir: string;

beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), "patina-health-"));
  vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout"] });
});
afterEach(() => {
  vi.useRealTimers();
  rmSync(dir, { recursive: true });
});

function start(rowState = "started", web = service): HealthChecks {
  const earlier = new Map([["consul" as const, new Map([["web", rowState]])]]);
  const health = new HealthChecks({
    worker: { host: "127.0.0.1", resolved: [], inner: [] },
    earlier,
    reports: new TtlReports({ dir, worker: "w" }, () => undefined),
  });
  health.syncWithListing("consul", { services: [web], problems: [] });
  return health;
}

const resultOf = (health: HealthChecks): unknown => health.checks()[0]?.running.result;

/** Changes the saved reports, as time or a reboot would. */
function edit(pattern: RegExp, by: string): void {
  const path = join(dir, "reports-w.json");
  writeFileSync(path, readFileSync(path, "utf8").replace(pattern, by));
}

test("a failure is on disk at once, whatever the row and the registration say", () => {
  start().report("service:web", { status: "critical", output: "no database" });
  expect(resultOf(start())).toEqual({ status: "critical", output: "no database" });
});

test("a restart does not move the deadline", () => {
  start().stop();
  edit(/"untilMs":\d+/, `"untilMs":${Date.now() + 5 * MINUTE_MS}`);
  const health = start();
  expect(resultOf(health)).toMatchObject({ status: "passing" });
  vi.advanceTimersByTime(5 * MINUTE_MS);
  expect(resultOf(health)).toEqual({ status: "critical", output: "TTL expired" });
});

test.each([
  ["its deadline", /"untilMs":\d+/, '"untilMs":1'],
  ["a reboot", /"boot":"/, '"boot":"other'],
])("a report ends with %s, also while the registrar is down", (_, pattern, by) => {
  start().stop();
  edit(pattern, by);
  expect(resultOf(start())).toMatchObject({ status: "critical" });
});

test("without saved reports the row tells, and a service is given up after a minute of failure", () => {
  const [health, givenUp] = [start("stopped"), new Set<string>()];
  health.onCriticalTooLong((id) => givenUp.add(id));
  vi.advanceTimersByTime(MINUTE_MS - 1);
  expect([...givenUp]).toEqual([]);
  vi.advanceTimersByTime(1);
  expect([...givenUp]).toEqual(["web"]);
});

test("a TTL of a year and a removal after a month take that long", () => {
  const long = { ...Check, TTL: "8760h", DeregisterCriticalServiceAfter: "720h" };
  const health = start("started", readService({ Name: "web", Check: long }, "request").service);
  const givenUp: string[] = [];
  health.onCriticalTooLong((id) => givenUp.push(id));
  vi.advanceTimersByTime(8759 * 60 * MINUTE_MS);
  expect(resultOf(health)).toMatchObject({ status: "passing" });
  vi.advanceTimersByTime(720 * 60 * MINUTE_MS);
  expect([resultOf(health), givenUp]).toMatchObject([{ status: "critical" }, []]);
  vi.advanceTimersByTime(60 * MINUTE_MS);
  expect(givenUp).toEqual(["web"]);
});

test("a check's id that another service has, or had, is reported", () => {
  const [registrations, health] = [new Registrations({ dir, worker: "w" }), start()];
  const register = (Name: string): void =>
    registrations.register(readService({ Name, Check: { CheckID: "c", TTL: "1m" } }, "request").service, false);
  ["a", "b"].forEach(register);
  health.syncWithListing("consul", registrations.listing());
  expect(health.duplicateIdWarnings("consul")).toEqual([
    expect.stringContaining("service a and service b both have the check c"),
  ]);
  registrations.registerCheck(readSeparateCheck({ Name: "c", ServiceID: "b", TTL: "1m" }, "request"));
  expect(registrations.listing().problems).toEqual(["check c: service a had a check with this id, and has lost it"]);
  register("a");
  expect(registrations.listing().problems).toEqual([expect.stringContaining("service a: check c: service b had")]);
});

test("a restarted process does not inherit the status of its check", () => {
  const web = readService({ Name: "web", Check: { TTL: "10m" } }, "request").service;
  const health = start("started", web);
  expect(resultOf(health)).toMatchObject({ status: "passing" });
  health.syncWithListing("consul", { services: [{ ...web, run: "second" }], problems: [] });
  expect(resultOf(health)).toMatchObject({ status: "critical" });
});
