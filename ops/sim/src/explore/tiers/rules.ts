/**
 * What must hold between a region and the global agents. `watch` checks it all the time, `disagreements` once every fault is over
 * and the tiers had time to agree.
 */
import { gradeOf } from "@patina/placement";
import type { PlacementClass } from "@patina/publisher";
import { TIER_ROUTER_CONFIG } from "../../tiers/global/global-agent.ts";
import { SETTLED_AFTER_MS } from "../../tiers/checkers/truth.ts";
import type { Core } from "./core.ts";
import { MachineRows } from "./region-view.ts";
import type { TwoTiers } from "./two-tiers.ts";

/** By then the row of a new app has replaced every earlier one, also after a lost message. */
const PUBLISHED_AFTER_MS = 2000;

/** A running app never leaves the map of a router, and no router denies it without asking its region. */
export function watch(world: TwoTiers): void {
  for (const region of world.regions) {
    const running = runningEverywhere(world, region);
    forgetRunning(world, region, running);
    for (const app of running) {
      const place = `${region}/${app}`;
      const sinceMs = world.runningSinceMs.get(place) ?? world.nowMs;
      world.runningSinceMs.set(place, sinceMs);
      for (const core of world.cores) watchCore(world, core, { region, app, forMs: world.nowMs - sinceMs });
    }
  }
}

/** Apps of the region other than `running` count as new when they run again. */
export function forgetRunning(world: TwoTiers, region: string, running: ReadonlySet<string> = new Set()): void {
  for (const place of [...world.runningSinceMs.keys()]) {
    if (!place.startsWith(`${region}/`) || running.has(place.slice(region.length + 1))) continue;
    world.runningSinceMs.delete(place);
    for (const { known } of world.cores) known.delete(place);
  }
}

function watchCore(
  world: TwoTiers,
  core: Core,
  { region, app, forMs }: { readonly region: string; readonly app: string; readonly forMs: number },
): void {
  const place = `${region}/${app}`;
  const { known, index } = core;
  if (core.memoryIndex.fib.lookup(app).some((route) => route.region === region)) {
    if (forMs >= PUBLISHED_AFTER_MS) known.add(place);
    return;
  }
  const wasKnown = known.delete(place);
  // A global agent that is cut off cannot know that a region was restored, and still believes the old agents.
  if (world.areCoresApart && world.generations[region] !== 1) return;
  if (wasKnown) found(world, `dropped: ${app} runs in ${region} and left the map of router ${index}`);
  if (forMs >= SETTLED_AFTER_MS && core.deniesUnasked(app, world.regions, world.now())) {
    found(world, `denied: ${app} runs in ${region}, and router ${index} calls it absent`);
  }
}

function found(world: TwoTiers, problem: string): void {
  if (!world.problems.includes(problem)) world.problems = [...world.problems, problem];
}

function runningEverywhere(world: TwoTiers, region: string): ReadonlySet<string> {
  const [first, ...others] = world.membersOf(region).flatMap(({ view }) => view ?? []);
  const apps = first?.apps().filter((app) => [first, ...others].every((view) => view.classOf(app) !== undefined));
  return new Set(apps);
}

/** The apps of the region, from all its running agents. */
function truthOf(world: TwoTiers, region: string): ReadonlyMap<string, PlacementClass> {
  const rows = new MachineRows();
  for (const { view } of world.membersOf(region)) if (view !== undefined) rows.merge(view.rows.machines.values());
  const apps = rows.apps().filter((app) => app !== world.hidden);
  return new Map(apps.map((app) => [app, rows.classOf(app) ?? "standby"]));
}

/** The differences between regions, index and maps. */
export function disagreements(world: TwoTiers): string[] {
  return world.regions.flatMap((region) => {
    const truth = truthOf(world, region);
    const publishing = world.membersOf(region).filter(({ publisher }) => publisher?.isPublishing === true).length;
    return [
      ...(publishing === 1 ? [] : [`publishers: ${publishing} agents publish for ${region}`]),
      ...world.cores.flatMap((core) => differences(world, core, region, truth)),
    ];
  });
}

function differences(
  world: TwoTiers,
  { index, memoryIndex, table }: Core,
  region: string,
  truth: ReadonlyMap<string, PlacementClass>,
): string[] {
  const rows = new Map(
    table
      .placements()
      .filter((row) => row.region === region)
      .map((row) => [String(row.app), row.class]),
  );
  const where = `of ${region} at router ${index}`;
  const state = memoryIndex.regions.get(region);
  const { grade } = gradeOf(state, world.now(), TIER_ROUTER_CONFIG);
  return [
    ...[...rows.keys()].filter((app) => !truth.has(app)).map((app) => `ghost: ${app} ${where}`),
    ...[...truth.keys()].filter((app) => !rows.has(app)).map((app) => `missing: ${app} ${where}`),
    ...[...truth].flatMap(([app, cls]) => {
      const row = rows.get(app);
      return row === undefined || row === cls ? [] : [`class: ${app} ${where} is ${String(row)}, not ${cls}`];
    }),
    ...[...rows].flatMap(([app, cls]) => {
      return memoryIndex.fib.lookup(app).some((route) => route.region === region && route.class === cls)
        ? []
        : [`map: ${app} ${where}`];
    }),
    ...(state?.generation === world.generations[region] ? [] : [`generation: ${state?.generation} ${where}`]),
    ...(grade === "fresh" ? [] : [`heartbeat: ${grade} ${where}`]),
    ...(state?.apps === truth.size ? [] : [`count: ${state?.apps} apps ${where}, not ${truth.size}`]),
  ];
}
