/** The status that a registrar gives a service in the course of its life. */
import { statusText } from "@patina/endpoints";
import { expect, test } from "vitest";
import { servicesOf } from "./containers/services.ts";
import type { DiscoveredService } from "./listing.ts";
import { STARTING_MS_MAX, Starts } from "./starts.ts";
import { serviceOfRow } from "./unlisted-row.ts";
import { verdictOn } from "./verdict.ts";

const WEB: DiscoveredService = { id: "web", app: "web", host: "", port: 80, tags: [], meta: {}, checks: [] };
const STARTING = "starting: it has not passed its checks yet";
const FAILING = "failing: check c fails";

/** Returns a function that judges the service at a given time. `earlier` is its row at the registrar's start. */
function registrar(earlier?: Record<string, string>) {
  const starts = new Starts(new Map(earlier === undefined ? [] : [["web", earlier]]));
  const at = (nowMs: number, status: "passing" | "critical", more: Partial<DiscoveredService> = {}): string => {
    const service = { ...WEB, ...more };
    const checks = [{ name: "c", status, output: "refused", isAwaited: false }];
    const verdict = verdictOn({
      service,
      maintenance: undefined,
      checks,
      earlier: earlier?.["state"],
      isOnlyPassing: false,
    });
    return starts
      .describe([{ service, ...verdict }], nowMs)
      .map(({ shown }) => statusText(shown))
      .join();
  };
  return { at, starts };
}

const stoppedRow = (status: string) => ({ state: "stopped", meta: JSON.stringify({ patina_status: status }) });

test("a service is starting for a limited time, and the registrar knows when to look again", () => {
  const { at, starts } = registrar();
  expect([at(0, "critical"), at(STARTING_MS_MAX - 1, "critical")]).toEqual([STARTING, STARTING]);
  expect(starts.msUntilNextEnd(STARTING_MS_MAX - 1)).toBe(1);
  expect(at(STARTING_MS_MAX, "critical")).toBe(FAILING);
  expect(starts.msUntilNextEnd(STARTING_MS_MAX)).toBeUndefined();
});

test("a service that has passed is failing at once, until it runs anew", () => {
  const { at } = registrar();
  expect([at(0, "passing"), at(1, "critical")]).toEqual(["healthy", FAILING]);
  expect([at(2, "critical", { run: "second" }), at(3, "passing", { run: "second" })]).toEqual([STARTING, "healthy"]);
});

test("a crash or a stop ends a start", () => {
  const { at } = registrar();
  const failure = { cause: "the container keeps restarting", output: "it exited with status 1" };
  expect(at(0, "critical", { state: "stopped", failure })).toBe("failing: the container keeps restarting");
  expect(at(1, "critical", { state: "stopped", stateCause: "it is paused" })).toBe("stopped: it is paused");
});

test.each([
  [{ state: "started" }, FAILING],
  [{ state: "stopped", tags: '["patina.failing"]' }, FAILING],
  [stoppedRow(FAILING), FAILING],
  [stoppedRow(STARTING), STARTING],
  [stoppedRow("stopped: the container exited with status 0"), STARTING],
])("if the registrar finds the row %j, a service that fails its check is %s", (row, wanted) => {
  expect(registrar(row).at(0, "critical")).toBe(wanted);
});

test.each([
  [{ Status: "created" }, "stopped"],
  [{ Status: "running", Health: { Status: "starting" } }, "starting"],
])("a container in the state %j is starting, and later %s", (State, later) => {
  const container = { Id: "web", State, Config: { Labels: { "patina.app": "web" } }, NetworkSettings: { Ports: {} } };
  const settings = { host: "w", isInternal: false, network: undefined, composeNames: undefined };
  const [service] = servicesOf([container], settings).services;
  const { at } = registrar();
  expect([0, STARTING_MS_MAX].map((ms) => at(ms, "passing", service).split(":")[0])).toEqual(["starting", later]);
});

test("an unreadable container keeps its name and its cause, and its status does not become the user's", () => {
  const crash = "failing: the container exited with status 1";
  const meta = JSON.stringify({ patina_container: "web-1", patina_status: crash });
  const row = { app: "web", state: "stopped", address: "w:80", tags: '["patina.failing"]', meta };
  const service = serviceOfRow("web", row, "w");
  expect(service?.meta).toEqual({ patina_container: "web-1" });
  expect(registrar(row).at(0, "critical", service)).toBe(crash);
});
