/**
 * Gives the model random histories of a container, in which events are dropped, delayed or repeated, listings are
 * skipped, and the registrar restarts.
 */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { assert, must, Rng } from "@patina/base";
import { afterAll, expect, test } from "vitest";
import { type RunOptions, SimulatedEngine } from "../testing/simulated-engine.ts";
import { WatchedEngine } from "../testing/watched-engine.ts";
import type { ContainerEvent } from "./container.ts";

const [SEEDS, STEPS] = [400, 40];
const NAME = "web";
const dir = mkdtempSync(join(tmpdir(), "patina-histories-"));
afterAll(() => rmSync(dir, { recursive: true }));

class History {
  /** How often each promise was put to the test. */
  readonly checked = { listed: 0, excused: 0, crashed: 0 };
  readonly #rng: Rng;
  readonly #engine: SimulatedEngine;
  readonly #watched: WatchedEngine;
  readonly #options: RunOptions;
  readonly #dropChance: number;
  #delayed: ContainerEvent[] = [];
  readonly #delivered: ContainerEvent[] = [];
  /** What has really happened to the last run, and whether the model was told. */
  #run = { id: "", startedAtMs: 0, hasServed: false, isStopRequested: false, isStopSeen: false, hasCrashed: false };

  constructor(seed: number) {
    this.#rng = new Rng(seed);
    this.#engine = new SimulatedEngine(this.#rng.chance(0.5));
    this.#watched = new WatchedEngine(this.#engine, dir);
    this.#options = this.#pick<RunOptions>([{}, { rm: true }, { restart: "always" }, { unit: "web.service" }]);
    this.#dropChance = this.#pick([0, 0.2, 0.5, 1]);
  }

  step(): void {
    this.#act();
    this.#engine.nowMs += this.#pick([0, 50, 1000, 5000, 15_000]);
    if (this.#rng.chance(0.02)) this.#watched.restartRegistrar();
    if (this.#rng.chance(0.7)) this.#listAndCheck();
  }

  #act(): void {
    const engine = this.#engine;
    const status = engine.containers.get(NAME)?.State.Status;
    const isRunning = status === "running" || status === "stopping";
    if (isRunning && this.#run.isStopRequested) return engine.finishStop(NAME, this.#pick([0, 1, 2, 137, 143]));
    if (isRunning) return this.#actOnRunning();
    if (status === undefined) engine.run(NAME, this.#options);
    else if (this.#rng.chance(0.2)) return engine.remove(NAME);
    else if (this.#run.hasCrashed && this.#options.restart !== undefined) engine.restart(NAME);
    else engine.start(NAME);
    const id = engine.containers.get(NAME)?.Id ?? "";
    const nothing = { hasServed: false, isStopRequested: false, isStopSeen: false, hasCrashed: false };
    this.#run = { id, startedAtMs: engine.nowMs, ...nothing };
  }

  #actOnRunning(): void {
    const action = this.#pick(["wait", "reload", "stop", "crash"]);
    if (action === "reload") this.#engine.signal(NAME, 1);
    if (action === "stop") this.#engine.beginStop(NAME);
    if (action === "crash") this.#engine.exit(NAME, 1);
    this.#run.isStopRequested = action === "stop";
    this.#run.hasCrashed = action === "crash";
  }

  #deliverEvents(): void {
    const { events } = this.#engine;
    const waiting = [...this.#delayed, ...events.splice(0).filter(() => !this.#rng.chance(this.#dropChance))];
    this.#delayed = this.#dropChance > 0 && this.#rng.chance(0.2) ? waiting.splice(this.#rng.below(3)) : [];
    const repeated = this.#rng.chance(0.1) ? this.#delivered.slice(-this.#rng.between(1, 8)) : [];
    events.push(...repeated, ...waiting);
    this.#delivered.push(...waiting);
    this.#run.isStopSeen ||= waiting.some(
      ({ kind, value, atMs }) =>
        atMs > this.#run.startedAtMs && (kind === "stop" || (kind === "signal" && value === 15)),
    );
  }

  #listAndCheck(): void {
    const [engine, run] = [this.#engine, this.#run];
    this.#deliverEvents();
    const container = engine.containers.get(NAME);
    run.isStopSeen ||= container?.State.Status === "stopping";
    const service = this.#watched.list().find(({ id }) => id === run.id);
    run.hasServed ||= service?.state === "started";

    const mayBeLooping = (container?.RestartCount ?? 0) >= 3 && engine.nowMs - run.startedAtMs < 10_000;
    if (container?.State.Status === "running" && !run.isStopRequested && !mayBeLooping) {
      this.checked.listed++;
      assert(service?.state === "started", "a running container is listed");
    }
    if (run.isStopSeen) {
      this.checked.excused++;
      assert(service?.failure === undefined, "a stop request that was seen is no crash");
      assert(service?.state !== "started", "a stop request that was seen takes the traffic");
    }
    const isDismissed = container === undefined && this.#options.rm === undefined && this.#options.unit === undefined;
    const isRestartDue = engine.isPodman && this.#options.restart !== undefined;
    if (this.#dropChance === 0 && run.hasCrashed && run.hasServed && !isDismissed && !isRestartDue) {
      this.checked.crashed++;
      assert(service?.failure !== undefined, "a crash is a failure if no event is lost");
    }
  }

  #pick<T>(choices: readonly T[]): T {
    return must(choices[this.#rng.below(choices.length)], "a choice");
  }
}

test("a running container is listed, and a stop request that was seen never counts as a crash", () => {
  const checked = { listed: 0, excused: 0, crashed: 0 };
  for (let seed = 1; seed <= SEEDS; seed++) {
    const history = new History(seed);
    try {
      for (let step = 0; step < STEPS; step++) history.step();
    } catch (cause) {
      throw new Error(`the history of seed ${seed} breaks a promise`, { cause });
    }
    for (const key of ["listed", "excused", "crashed"] as const) checked[key] += history.checked[key];
  }
  expect(Math.min(...Object.values(checked))).toBeGreaterThan(SEEDS / 4);
});
