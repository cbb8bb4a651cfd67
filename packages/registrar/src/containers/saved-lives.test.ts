/**
 * What the registrar saves about containers. The fixture has the state file that a registrar of version 0.6.0
 * (467b11b62) wrote about four containers of a real Podman, and their ids, names and states from its last inspection.
 */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { must } from "@patina/base";
import { afterEach, beforeEach, expect, test } from "vitest";
import { SimulatedEngine } from "../testing/simulated-engine.ts";
import { SETTINGS, WatchedEngine } from "../testing/watched-engine.ts";
import { ContainerModel } from "./container-model.ts";
import type { Container } from "./container.ts";
import { SavedLives } from "./saved-lives.ts";

const released = JSON.parse(readFileSync(new URL("../testing/467b11b62.json", import.meta.url), "utf8")) as {
  readonly state: string;
  readonly containers: readonly Omit<Container, "Config">[];
};
const RESTARTED_MS = Date.parse("2027-01-04T04:00:00Z");
let dir: string;
let path: string;

beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), "patina-saved-lives-"));
  path = join(dir, "containers-iad-1.json");
});
afterEach(() => rmSync(dir, { recursive: true }));

/** Starts a registrar that lists the fixture's containers once, and returns each one's name, status and failure. */
function listOnce(Config: Container["Config"] = {}, stateDir = dir): { rows: unknown[]; problems: string[] } {
  const saved = new SavedLives({ dir: stateDir, worker: "iad-1" }, "boot");
  const model = new ContainerModel(SETTINGS, saved.read(RESTARTED_MS));
  const inspections = released.containers.map((it) => ({ ...it, Config }));
  const existingIds = new Set(inspections.map(({ Id }) => Id));
  const judged = model.judge({ inspections, existingIds, isPodman: true }, RESTARTED_MS);
  saved.write(model.livesOfServers());
  const rows = judged.map(({ Name, State, crash }) => [Name, State.ExitCode, crash?.cause]);
  return { rows, problems: saved.takeProblems() };
}

test("a crashed container of 0.6.0 still counts as failing, unlike one that was replaced after the same exit", () => {
  writeFileSync(path, released.state);
  const rows = [
    ["/replaced", 1, undefined],
    ["/crashed", 1, "the container exited with status 1"],
    ["/stopped", 143, undefined],
    ["/successor", 0, undefined],
  ];
  expect(listOnce()).toEqual({ rows, problems: [] });
  expect(listOnce()).toEqual({ rows, problems: [] });
});

test("a container that had stopped long before the upgrade from 0.6.0 has not served lately", () => {
  const engine = new SimulatedEngine(false);
  engine.run("old");
  engine.nowMs += 60_000;
  engine.stop("old", 0);
  engine.loseEvents();
  const { Id, State } = must(engine.containers.get("old"), "the container");
  const entry = { served: ["web"], steadyRestarts: 0, idleSince: State.FinishedAt, excusedRun: State.StartedAt };
  writeFileSync(path, JSON.stringify([[Id, entry]]));
  engine.nowMs += 30 * 86_400_000;

  const watched = new WatchedEngine(engine, dir);
  watched.model = new ContainerModel(SETTINGS, new SavedLives({ dir, worker: "iad-1" }, "first").read(engine.nowMs));
  watched.list();
  watched.rows(1800);
  engine.run("experiment");
  engine.exit("experiment", 1);
  expect(watched.rows(5).join()).not.toContain("FAILING");
});

test("a container's other variables and labels are not saved", () => {
  writeFileSync(path, released.state);
  listOnce({ Env: ["SERVICE_NAME=shop", "SERVICE_TOKEN=secret", "PASSWORD=secret"], Labels: { key: "secret" } });
  expect(readFileSync(path, "utf8")).toContain("SERVICE_NAME=shop");
  expect(readFileSync(path, "utf8")).not.toContain("secret");
});

test.each([
  ["{", "", "are forgotten"],
  ['[["a",{"served":[],"life":{}}]]', "", "are forgotten"],
  ["[]", "containers-iad-1.json", "--state"],
])("unusable state %# is reported, and stops no container", (text, below, problem) => {
  writeFileSync(path, text);
  const { rows, problems } = listOnce({}, join(dir, below));
  expect([rows.length, problems]).toEqual([4, [expect.stringContaining(problem)]]);
});
