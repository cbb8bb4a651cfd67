/** Which crashes are failures of an app, and for how long. Each listing is made by a newly started registrar. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { SimulatedEngine } from "../testing/simulated-engine.ts";
import { WatchedEngine } from "../testing/watched-engine.ts";
import { REMOVED_MAX } from "./container-model.ts";

const HOUR = 3600;
const CRASHED = "FAILING the container exited with status 1";
const LOOPING = "FAILING the container keeps restarting: it exited with status 1";
const EXITED = "the container exited with status 1";
const QUADLET = { unit: "web.service" };
let dir: string;
let engine: SimulatedEngine;
let watched: WatchedEngine;
let rows: WatchedEngine["rows"];
let serve: WatchedEngine["serve"];
let crashAfter: WatchedEngine["crashAfter"];

beforeEach(() => void (dir = mkdtempSync(join(tmpdir(), "patina-model-"))));
afterEach(() => rmSync(dir, { recursive: true }));

function useEngine(isPodman: boolean): void {
  beforeEach(() => {
    engine = new SimulatedEngine(isPodman);
    watched = new WatchedEngine(engine, dir);
    ({ rows, serve, crashAfter } = watched);
  });
}

for (const isPodman of [false, true]) {
  const name = isPodman ? "Podman" : "Docker";

  describe(`a failure under ${name}`, () => {
    useEngine(isPodman);

    test.each([{ rm: true }, QUADLET])("outlives its container for an hour with %j", (options) => {
      expect([crashAfter(20, "a", options), rows(HOUR - 1), rows(1)]).toEqual([[CRASHED], [CRASHED], []]);
    });

    test("ends when a person removes the container", () => {
      crashAfter(20, "a");
      engine.remove("a");
      expect(rows()).toEqual([]);
    });

    test("ends when a successor, which gets its traffic at once, has served for ten seconds", () => {
      crashAfter(20, "a", QUADLET);
      engine.run("a", QUADLET);
      expect([rows(), rows(9), rows(1)]).toEqual([[CRASHED, "healthy"], [CRASHED, "healthy"], ["healthy"]]);
    });

    test("outlasts a successor that is stopped early, and ends with the next", () => {
      crashAfter(20, "a", { rm: true });
      engine.run("b", { rm: true });
      rows();
      engine.stop("b", 0);
      expect(rows(60)).toEqual([CRASHED]);
      serve("b", { rm: true });
      expect(rows()).toEqual(["healthy"]);
    });

    test.each([
      ["one unit", () => "a", QUADLET],
      ["random names", (n: number) => `a${n}`, { rm: true }],
    ])("is one row throughout a loop of fresh containers with %s", (_, nameOf, options) => {
      const seen = [1, 2, 3, 4].map((n) => crashAfter(3, nameOf(n), options));
      expect(seen).toEqual([[CRASHED], [CRASHED], [LOOPING], [LOOPING]]);
      serve(nameOf(5), options);
      expect(rows()).toEqual(["healthy"]);
    });

    test("lasts through a loop whose supervisor removes each container itself", () => {
      for (let n = 0; n < 3; n++) {
        crashAfter(3, "a");
        engine.remove("a");
      }
      engine.run("a");
      expect([rows(), rows(10)]).toEqual([[LOOPING, "healthy"], ["healthy"]]);
    });

    test("is found in a loop that never served, and whose containers were never inspected", () => {
      const failOnce = (): string[] => {
        engine.run("a", { ...QUADLET, labels: { "patina.check": "tcp" } });
        engine.exit("a", 1);
        return rows(1);
      };
      expect([failOnce(), failOnce(), failOnce()]).toEqual([[], [], [LOOPING]]);
    });

    test("is ended by one new container each, and by no older replica", () => {
      for (const it of ["a", "b", "replica"]) serve(it);
      for (const it of ["a", "b"]) engine.exit(it, 1);
      expect(rows(60)).toEqual([CRASHED, CRASHED, "healthy"]);
      serve("new");
      expect(rows(60)).toEqual([EXITED, CRASHED, "healthy", "healthy"]);
    });

    test("is not ended by the restart of another unit, nor by the repair of one", () => {
      const [first, second] = [{ unit: "a.service" }, { unit: "b.service" }];
      serve("a", first);
      serve("b", second);
      engine.exit("a", 1);
      engine.stop("b", 0);
      serve("b", second);
      expect(rows()).toEqual([CRASHED, "healthy"]);
      engine.exit("b", 1);
      expect(crashAfter(1, "b", second)).toEqual([CRASHED, CRASHED]);
      serve("b", second);
      expect(rows()).toEqual([CRASHED, "healthy"]);
    });

    test.each([
      ["was stopped before the crash", ["old", "a"], 0, EXITED],
      ["was stopped after the crash", ["a", "old"], 0, CRASHED],
      ["has crashed too", ["old", "a"], 1, CRASHED],
    ])("and the start of a container that %s", (_, order, status, wanted) => {
      for (const it of ["a", "old"]) serve(it);
      for (const it of order) engine.exit(it, it === "a" ? 1 : status);
      rows();
      engine.start("old");
      rows();
      expect(rows(11)).toEqual([wanted, "healthy"]);
    });

    test("is not displaced by the many containers that are removed after it", () => {
      crashAfter(20, "a", { rm: true });
      for (let n = 0; n < 2 * REMOVED_MAX; n++) {
        engine.run(`job${n}`, { app: "other", rm: true, labels: { "patina.port": "80" } });
        engine.exit(`job${n}`, 0);
      }
      expect(rows()).toEqual([CRASHED]);
      expect(watched.model.livesOfServers()).toHaveLength(REMOVED_MAX);
    });
  });

  describe(`a container that never served under ${name}`, () => {
    useEngine(isPodman);

    test.each([
      ["a port", {}, 60, CRASHED],
      ["a port that the engine chooses", { port: null, labels: { "patina.check": "tcp" } }, 60, CRASHED],
      ["no port", { port: 0 }, 60, EXITED],
      ["another app", { app: "other" }, 60, EXITED],
      ["an app that last served over an hour ago", {}, HOUR + 1, EXITED],
    ])("with %s", (_, options, seconds, wanted) => {
      serve("v1");
      engine.stop("v1", 0);
      rows();
      engine.remove("v1");
      rows(seconds);
      engine.run("v2", options);
      engine.exit("v2", 1);
      expect([rows(), rows(2 * HOUR)]).toEqual([[wanted], [wanted]]);
    });

    test("fails if it is gone before its inspection, and the last container with its name had a port", () => {
      serve("a", QUADLET);
      engine.stop("a", 0);
      engine.run("a", QUADLET);
      engine.exit("a", 1);
      engine.run("job", { rm: true, port: 0 });
      engine.exit("job", 2);
      expect(rows(5)).toEqual([CRASHED]);
      expect(watched.list()).toMatchObject([{ port: 8080, container: { name: "a", image: "tiny", ...QUADLET } }]);
    });

    test.each([
      [{}, "FAILING the container could not be started: port is already allocated"],
      [{ rm: true }, "FAILING the container could not be started"],
    ])("fails if the engine cannot start it with %j", (options, wanted) => {
      serve("v1");
      engine.create("v2", options);
      expect(rows()).toEqual(["healthy", "the container has not been started"]);
      engine.failToStart("v2", "port is already allocated");
      expect(rows()).toEqual(["healthy", wanted]);
    });

    test.each([undefined, "2001-01-01T00:00:00Z"])(
      "counts after a stop whose inspection failed, and left the exit time %s",
      (FinishedAt) => {
        serve("v1", { rm: true });
        engine.setState("v1", { Status: "stopped", ...(FinishedAt !== undefined && { FinishedAt }) });
        rows();
        engine.stop("v1", 0);
        engine.run("v2", { rm: true, labels: { "patina.port": "80" } });
        engine.exit("v2", 1);
        expect(rows(5)).toEqual([CRASHED]);
      },
    );

    test("keeps its own failure beside other failed deploys, which one successor ends together", () => {
      crashAfter(20, "v1");
      for (const it of ["a", "b", "c"]) {
        engine.run(it);
        engine.exit(it, 1);
      }
      expect(rows()).toEqual([CRASHED, CRASHED, CRASHED, CRASHED]);
      serve("v2");
      expect(rows()).toEqual([EXITED, EXITED, EXITED, EXITED, "healthy"]);
    });

    test("fails as soon as it is restarted without having been healthy, however long it ran", () => {
      const failedStarts = (Status: string): unknown => {
        engine.setState("a", { Health: { Status } });
        rows(15);
        return watched.list()[0]?.failedStarts?.output;
      };
      const afterRestart = (): unknown => (engine.exit("a", 1), engine.restart("a"), failedStarts("starting"));
      engine.run("a", { restart: "always" });
      expect([failedStarts("starting"), afterRestart()]).toEqual([undefined, "it exited with status 1"]);
      expect([failedStarts("healthy"), afterRestart(), afterRestart()]).toEqual([
        undefined,
        undefined,
        "it exited with status 1",
      ]);
    });

    test("is a leftover if it ended before the registrar's first start", () => {
      for (const it of ["old1", "old2", "old3"]) {
        engine.run(it);
        engine.exit(it, 1);
      }
      engine.create("unstarted", { app: "other" });
      engine.failToStart("unstarted", "no such file or directory");
      engine.nowMs += 120_000;
      engine.loseEvents();
      engine.run("a", { app: "other" });
      expect([...rows(), ...rows(1)].filter((it) => it.startsWith("FAILING"))).toEqual([]);
    });
  });
}
