/**
 * The purpose of the tiers in three scenarios: a month's trace, a global tier that is gone for ten minutes, and a fleet with
 * one region left.
 */
import { sized } from "@patina/base/testing";
import { expect, test } from "vitest";
import { hash32, must } from "@patina/base";
import type { Placement } from "@patina/placement";
import { checkTiersQuiet, TierChecks } from "../checkers/check-tiers.ts";
import { GhostWatch } from "../checkers/ghost-watch.ts";
import type { TierPlan } from "../plan/tier-plan.ts";
import { type TraceEvent, traceEvents } from "../testing/trace.ts";
import { TIER_LOOK_EVERY_MS, TierWorld } from "../world/tier-world.ts";
import { runTierSeed } from "./run-tier-seed.ts";

const CALM: TierPlan = {
  regions: 6,
  agentsPerRegion: 3,
  cores: 3,
  classes: [],
  lossProbability: 0,
  delayMaxMs: 40,
  updates: 0,
  resolves: 0,
  faults: [],
  faultsEndMs: 10_000,
  clockOffsetsMs: [0, 0, 0, 0, 0, 0],
};
/** The month of the trace takes this much virtual time, with this many quiet points. */
const TRACE_MS = sized(60_000, 600_000);
const QUIET_POINTS = sized(2, 10);
const QUIET_MS = 10_000;
/** One in this many apps of the trace takes part. */
const APPS_EVERY = sized(10, 1);

test("after a month's trace on six regions, the index is correct at every quiet point", () => {
  const events = traceEvents(CALM.regions).filter(({ app }) => hash32(app) % APPS_EVERY === 0);
  const lastSeconds = events.at(-1)?.atSeconds ?? 1;
  const world = new TierWorld(1, CALM, { isEmpty: true });
  const [ghosts, checks] = [new GhostWatch(world), new TierChecks(world)];
  world.start();
  const runFor = (forMs: number): void => {
    for (const endMs = world.nowMs + forMs; world.nowMs < endMs;) {
      world.runUntil(Math.min(endMs, world.nowMs + TIER_LOOK_EVERY_MS));
      ghosts.look();
      checks.checkNow();
    }
  };
  let [next, quiet] = [0, 0];
  for (let point = 1; point <= QUIET_POINTS; point++) {
    const untilSeconds = (lastSeconds * point) / QUIET_POINTS;
    const fromMs = world.nowMs;
    const startSeconds = (lastSeconds * (point - 1)) / QUIET_POINTS;
    for (; next < events.length && (events[next]?.atSeconds ?? Infinity) <= untilSeconds; next++) {
      const event = must(events[next], "an event");
      const atMs = ((event.atSeconds - startSeconds) / lastSeconds) * TRACE_MS;
      world.after(Math.max(0, fromMs + atMs - world.nowMs), "trace", () => apply(world, event));
    }
    runFor(TRACE_MS / QUIET_POINTS + QUIET_MS);
    expect(checkTiersQuiet(world)).toEqual([]);
    quiet++;
  }
  expect(next).toBe(events.length);
  expect(quiet).toBe(QUIET_POINTS);
  expect(world.findings.problems).toEqual([]);
  expect(ghosts.oldestMs).toBeLessThan(10_000);
});

function apply(world: TierWorld, { region, machine, app, isUp }: TraceEvent): void {
  const site = world.region(region);
  const agent = site.agents[0];
  if (agent !== undefined) site.write(agent, { id: machine, app, state: isUp ? "started" : "destroyed" });
}

test("every known app resolves while the agents that publishers publish to are gone for ten minutes, under load", () => {
  const forMs = 600_000;
  const loss = { kind: "tier-lost", disk: "lost", forMs } as const;
  const plan = {
    ...CALM,
    updates: 2000,
    resolves: 3000,
    faults: [{ atMs: 20_000, fault: loss }],
    faultsEndMs: 620_000,
  };
  const { problems, paths } = runTierSeed(1, plan);
  expect(problems).toEqual([]); // T6 is this rule, and requires the age of each answer.
  expect(paths).toContain("an app was found while all whom publishers publish to were down");
});

test("the last region of a fleet starts from its disks and answers", () => {
  const world = new TierWorld(3, CALM);
  const { globals, regions } = world;
  world.start();
  world.runUntil(15_000);
  const left = must(regions[0], "a region");
  const router = globals.routerOf(left.index);
  const before = left.agents[0]?.detail.apps() ?? [];
  for (const agent of globals.agents) globals.stopAgent(agent, "kept");
  for (const region of regions) for (const agent of region.agents) region.stopAgent(agent, "kept");
  world.runUntil(60_000);
  for (const agent of left.agents) left.startAgent(agent);
  globals.startAgent(router);
  expect(before.length).toBeGreaterThan(4);
  // In their first moment the agents answer from their disks, and say that they have not caught up with each other.
  for (const grade of ["stale", "live"]) {
    const placed: Placement[] = [];
    for (const app of before) world.clients.resolve(router, app, undefined, (placement) => placed.push(placement));
    world.runUntil(world.nowMs + 3000);
    expect(placed).toHaveLength(before.length);
    for (const { result, regions: found } of placed) {
      expect(result).toBe("found");
      expect(found[0]).toMatchObject({ region: left.name, grade, source: "region" });
    }
  }
  expect(world.findings.problems).toEqual([]);
});
