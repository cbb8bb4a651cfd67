/** Which exits and restarts of a container are failures. Each listing is judged by a newly started registrar. */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, expect, test } from "vitest";
import type { Container } from "./container.js";
import { CrashWatch } from "./crash-watch.js";
import type { Sighting } from "./lives.js";
import { servicesOf } from "./services.js";

const SETTINGS = { host: "w", isInternal: false, network: undefined, composeNames: undefined };
const PORTS = { "80/tcp": [{ HostIp: "", HostPort: "8080" }] };
const CRASHED = "8080: the container exited with status 1";
const LOOPING = "8080: the container keeps restarting";
let dir: string;

beforeEach(() => void (dir = mkdtempSync(join(tmpdir(), "patina-crashes-"))));
afterEach(() => rmSync(dir, { recursive: true }));

const at = (seconds: number): string => new Date(seconds * 1000).toISOString();

function running(since = 0, more: Partial<Container> = {}): Sighting {
  const [State, Config] = [{ Status: "running", StartedAt: at(since) }, { Labels: { "patina.app": "web" } }];
  return { container: { Id: "a", State, Config, NetworkSettings: { Ports: PORTS }, ...more } };
}

function exited(state: Partial<Container["State"]> = {}, more: Partial<Container> = {}): Sighting {
  const State = { Status: "exited", StartedAt: at(0), FinishedAt: at(5), ExitCode: 1, ...state };
  return running(0, { State, NetworkSettings: {}, ...more });
}

function see(seconds: number, ...all: Sighting[]): unknown[] {
  const watch = new CrashWatch({ dir, worker: "w" });
  const ids = new Set(all.map(({ container }) => container.Id));
  const { services } = servicesOf(watch.judgeAll(all, ids, seconds * 1000), SETTINGS);
  watch.noteStarted(
    services.filter(({ state }) => state === "started"),
    seconds * 1000,
  );
  return services.map(({ state, port, failure }) => (failure ? `${port}: ${failure.cause}` : state));
}

test.each([
  [{}, CRASHED],
  [{ ExitCode: 0 }, "stopped"],
  [{ ExitCode: 130 }, "stopped"],
  [{ ExitCode: 137 }, "stopped"],
  [{ ExitCode: 143 }, "stopped"],
  [{ ExitCode: 137, OOMKilled: true }, "8080: the container ran out of memory, and exited with status 137"],
])("a server that exits with %j gives %s, and nothing a month later", (state, wanted) => {
  see(1, running());
  expect(see(60, exited(state))).toEqual([wanted]);
  expect(see(30 * 86_400, exited(state))).toEqual(["stopped"]);
});

test("a container that never served has not crashed", () => {
  see(1, running(0, { NetworkSettings: {} }));
  expect(see(6, exited(), exited({}, { Id: "old", RestartCount: 9 }))).toEqual(["stopped", "stopped"]);
});

test.each([exited({ Status: "stopping" }), { ...exited(), hasStopEvent: true }])(
  "stop request %# excuses one run",
  (stop) => {
    see(1, running());
    see(5, stop);
    expect(see(6, exited())).toEqual(["stopped"]);
    expect(see(9, exited({ StartedAt: at(7), FinishedAt: at(8) }))).toEqual([CRASHED]);
  },
);

test("a new container clears one crash for good, and an older replica clears none", () => {
  see(1, running(), running(0, { Id: "b" }));
  const crashed = [exited(), exited({}, { Id: "b" })];
  see(6, ...crashed, running(0, { Id: "replica" }));
  expect(see(7, ...crashed)).toEqual([CRASHED, CRASHED]);
  see(9, ...crashed, running(8, { Id: "new" }));
  expect(see(10, ...crashed)).toEqual(["stopped", CRASHED]);
});

test.each([
  ["was stopped before two crashes clears one", { ExitCode: 0, FinishedAt: at(3) }, "stopped"],
  ["was stopped after two crashes clears none", { ExitCode: 0, FinishedAt: at(6) }, CRASHED],
  ["has crashed too clears no other crash", { FinishedAt: at(3) }, CRASHED],
])("starting a container that %s", (_, state, wanted) => {
  see(1, running(), running(0, { Id: "b" }), running(0, { Id: "old" }));
  const crashed = [exited(), exited({}, { Id: "b" })];
  see(7, ...crashed, exited(state, { Id: "old" }));
  for (const seconds of [9, 10]) see(seconds, ...crashed, running(8, { Id: "old" }));
  expect(see(11, ...crashed)).toEqual([wanted, CRASHED]);
});

test("a crash loop lasts until the container stays up, and a later restart is no loop", () => {
  see(1, running());
  expect(see(6, running(5, { RestartCount: 3 }))).toEqual([LOOPING]);
  expect(see(15, running(5, { RestartCount: 3 }))).toEqual(["started"]);
  expect(see(91, running(90, { RestartCount: 4 }))).toEqual(["started"]);
});

test("a crash loop has an address even if the container was never seen running", () => {
  const more = { RestartCount: 8, HostConfig: { PortBindings: PORTS } };
  expect(see(60, exited({ Status: "restarting" }, more))).toEqual([LOOPING]);
});

test("a container that stays down despite its restart policy was stopped", () => {
  see(1, running());
  expect(see(60, exited({}, { HostConfig: { RestartPolicy: { Name: "always" } } }))).toEqual(["stopped"]);
});

test.each([
  ["", "are forgotten"],
  ["containers-w.json", "--state"],
])("unusable state %# is reported, and stops no container", (below, problem) => {
  writeFileSync(join(dir, "containers-w.json"), "{");
  const watch = new CrashWatch({ dir: join(dir, below), worker: "w" });
  expect(watch.judgeAll([running()], new Set("a"), 0)).toHaveLength(1);
  expect(watch.takeProblems()).toEqual([expect.stringContaining(problem)]);
});
