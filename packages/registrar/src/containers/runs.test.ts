/** How the end of a run is judged. Each listing is made by a newly started registrar. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { SimulatedEngine } from "../testing/simulated-engine.ts";
import { WatchedEngine } from "../testing/watched-engine.ts";

const [HOUR, DAY] = [3600, 86_400];
const CRASHED = "FAILING the container exited with status 1";
const LOOPING = "FAILING the container keeps restarting: it exited with status 1";
const EXITED = "the container exited with status 1";
const STOPPED = "the container was stopped, and exited with status 1";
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

  describe(`the end of a run under ${name}`, () => {
    useEngine(isPodman);

    test.each([0, 130, 137, 143])("the exit status %i is shown, and is no failure", (status) => {
      serve("a");
      engine.exit("a", status);
      expect(rows()).toEqual([`the container exited with status ${status}`]);
    });

    test("a crash is a failure for a week, even if its event was missed", () => {
      serve("a");
      engine.exit("a", 1);
      engine.loseEvents();
      expect([rows(), rows(6 * DAY), rows(DAY)]).toEqual([[CRASHED], [CRASHED], [EXITED]]);
    });

    test("a memory kill is a failure", () => {
      serve("a");
      engine.exit("a", 137, "oom");
      expect(rows()).toEqual(["FAILING the container ran out of memory, and exited with status 137"]);
    });

    test("a stop request takes the traffic at once, and excuses only that run", () => {
      serve("a");
      engine.beginStop("a");
      expect(rows(12)).toEqual(["the container is stopping"]);
      engine.finishStop("a", 1);
      expect(rows()).toEqual([STOPPED]);
      engine.start("a");
      engine.exit("a", 1);
      engine.loseEvents();
      expect(rows()).toEqual([CRASHED]);
    });

    test("a container that runs again is listed although its exit and start were missed", () => {
      serve("a", { restart: "unless-stopped" });
      engine.beginStop("a");
      rows();
      engine.finishStop("a", 0);
      engine.start("a");
      engine.loseEvents();
      expect(rows()).toEqual(["healthy"]);
    });

    test("a reload signal neither takes the traffic nor excuses a later crash", () => {
      serve("a", { restart: "unless-stopped" });
      engine.signal("a", 1);
      expect(rows()).toEqual(["healthy"]);
      engine.exit("a", 1);
      expect([rows(), rows(HOUR)]).toEqual([[CRASHED], [CRASHED]]);
    });

    test("a container that stays down despite its restart policy may have been stopped unseen", () => {
      serve("a", { restart: "always" });
      engine.exit("a", 1);
      engine.loseEvents();
      expect(rows(60)).toEqual([EXITED]);
    });

    test("a failed start is a failure although the run before it was stopped on request", () => {
      serve("a", { restart: "unless-stopped" });
      engine.stop("a", 0);
      rows();
      engine.failToStart("a", "no such file or directory");
      expect(rows(30 * DAY)).toEqual(["FAILING the container could not be started: no such file or directory"]);
      engine.start("a");
      expect(rows()).toEqual(["healthy"]);
    });

    test.each([
      [1, EXITED],
      [255, "FAILING the container exited with status 255"],
    ])("the status %i across a reboot gives: %s", (status, wanted) => {
      serve("a");
      engine.exit("a", status);
      engine.loseEvents();
      watched.restartRegistrar("second");
      expect(rows()).toEqual([wanted]);
    });

    test("a crash from before a reboot stays a failure", () => {
      crashAfter(20, "a");
      watched.restartRegistrar("second");
      expect(rows()).toEqual([CRASHED]);
    });

    test("a restart loop gets no traffic until the container stays up, and a later restart is no loop", () => {
      serve("a", { restart: "always" });
      const restartOnce = (): string[] => (engine.exit("a", 1), engine.restart("a"), rows(1));
      expect([restartOnce(), restartOnce(), restartOnce()]).toEqual([["healthy"], ["healthy"], [LOOPING]]);
      expect([rows(10), restartOnce()]).toEqual([["healthy"], ["healthy"]]);
    });
  });
}

describe("under Docker", () => {
  useEngine(false);

  test("a container that ignores its stop signal gets its traffic back, and can still crash", () => {
    serve("a");
    engine.signal("a", 15);
    expect([rows(119), rows(2)]).toEqual([["the container is stopping"], ["healthy"]]);
    engine.exit("a", 1);
    expect(rows()).toEqual([CRASHED]);
  });

  test("a removed container's memory kill is known from its event", () => {
    serve("a", { rm: true });
    engine.exit("a", 137, "oom");
    expect(rows(60)).toEqual(["FAILING the container ran out of memory, and exited with status 137"]);
  });

  test("a removed container shows its exit status for a moment", () => {
    serve("a", { rm: true });
    engine.stop("a", 1);
    expect([rows(), rows(3)]).toEqual([[STOPPED], []]);
  });

  test("a restart is no crash, even if its start arrives before the next inspection", () => {
    serve("a");
    engine.stop("a", 1);
    const outdated = new Map(engine.containers);
    engine.start("a");
    for (const [name, container] of outdated) engine.containers.set(name, container);
    expect(rows()).toEqual([EXITED]);
  });

  test("a restart loop has an address even if the container was never seen running", () => {
    engine.run("a", { restart: "always" });
    for (let n = 0; n < 8; n++) engine.restart("a");
    engine.exit("a", 1);
    engine.setState("a", { Status: "restarting" });
    expect(rows(60)).toEqual([LOOPING]);
  });
});

describe("under Podman", () => {
  useEngine(true);

  test("a stop that is too quick to see is known from the inspection", () => {
    serve("a");
    engine.stop("a", 1);
    expect(rows()).toEqual([STOPPED]);
  });

  test("a kill for a failed HEALTHCHECK is a failure, unlike a later kill by hand", () => {
    const killAfter = (seconds: number, name: string): void => {
      serve(name, { app: name });
      engine.findUnhealthy(name);
      engine.nowMs += seconds * 1000;
      engine.signal(name, 9);
      engine.exit(name, 137);
    };
    killAfter(0, "a");
    killAfter(10, "b");
    const killed = "FAILING the container was killed, because its HEALTHCHECK failed";
    expect(rows()).toEqual([killed, "the container exited with status 137"]);
    serve("c", { app: "c", ...QUADLET });
    engine.findUnhealthy("c");
    engine.remove("c");
    expect(rows(60).at(-1)).toBe(killed);
  });

  test("an exit during the host's shutdown is no failure, and ends no earlier one", () => {
    serve("a");
    crashAfter(20, "b", QUADLET);
    engine.exit("a", 1);
    watched.model.noteShutdown();
    expect(rows()).toEqual([EXITED, CRASHED]);
  });

  test("an exit that a power failure has hidden is not called successful", () => {
    serve("a");
    engine.setState("a", { Status: "exited" });
    watched.restartRegistrar("second");
    expect(rows()).toEqual(["the container ended when its host went down"]);
  });

  test("a removed container that was killed keeps a row with its status, until it has a successor", () => {
    serve("a", QUADLET);
    engine.exit("a", 137, "oom");
    expect(rows(60)).toEqual(["the container exited with status 137"]);
    serve("a", QUADLET);
    expect(rows()).toEqual(["healthy"]);
  });
});
