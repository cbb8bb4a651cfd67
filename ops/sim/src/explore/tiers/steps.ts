/** Performs the steps of a history between the tiers. A step is a short text, so that a history can be kept in a test. */
import { must } from "@patina/base";
import type { PlacementClass } from "@patina/publisher";
import { disagreements, forgetRunning, watch } from "./rules.ts";
import type { Agent, Trap, TwoTiers } from "./two-tiers.ts";

/** Steps that share a limit, with the name of the limit. Steps of `UNLIMITED` end a fault. */
const LIMIT_OF: Readonly<Record<string, string>> = {
  run: "write",
  end: "write",
  hold: "trap",
  lose: "trap",
  twice: "trap",
  reboot: "core",
  empty: "core",
};
const UNLIMITED = new Set(["start", "hear", "show", "join", "merge", "arrive"]);
/** The app that a moved machine goes to. */
export const OTHER_APP = "z";
/** Time that passes with each step: long enough for a change to reach the index. */
const SOON_MS = 50;
const WATCH_EVERY_MS = 500;
/** The index agrees with the regions this long after the last fault. */
const AGREES_WITHIN_MS = 10_000;
/** Every wait of a publisher is over by then, so tiers that agree have come to rest. */
const RESTS_AFTER_MS = 5000;
/** When an operator looks at held withdrawals, and confirms them. */
const OPERATOR_EVERY_MS = 2500;

export interface StepOptions {
  /** How far the step `skew` sets a clock ahead. */
  readonly skewMs?: number | undefined;
}

export function limitOf(word: string): string | undefined {
  return UNLIMITED.has(word) ? undefined : (LIMIT_OF[word] ?? word);
}

export function takeStep(world: TwoTiers, step: string, options: StepOptions = {}): void {
  const [word = "", a = "", b = ""] = step.split(" ");
  const limit = limitOf(word);
  if (limit !== undefined) world.used = { ...world.used, [limit]: (world.used[limit] ?? 0) + 1 };
  world.used = { ...world.used, steps: (world.used["steps"] ?? 0) + 1 };
  if (word === "wait") return passWatching(world, Number(a));
  if (/^\d+$/.test(a) && !["reboot", "empty", "arrive"].includes(word)) {
    takeAgentStep(world, must(world.agents[Number(a)], "an agent"), [word, b], options);
  } else takeWorldStep(world, word, a);
  passWatching(world, SOON_MS);
}

function takeAgentStep(
  world: TwoTiers,
  agent: Agent,
  [word, app]: readonly [string, string],
  { skewMs = 0 }: StepOptions,
): void {
  switch (word) {
    case "run":
      return write(world, agent, app, { app, class: "serving" });
    case "idle":
      return write(world, agent, app, { class: "standby" });
    case "end":
      return write(world, agent, app, { class: undefined });
    case "move":
      return write(world, agent, app, { app: OTHER_APP });
    case "stop":
      return world.stop(agent);
    case "start":
      return world.start(agent);
    case "restart":
      world.stop(agent);
      return world.start(agent);
    case "deafen":
      return void (agent.isDeaf = true);
    case "hear":
      agent.isDeaf = false;
      return void world.compare(agent);
    case "save":
      return void (agent.saved = agent.rows.copy());
    case "back":
      world.stop(agent);
      agent.rows = must(agent.saved, "a saved copy").copy();
      return world.start(agent);
    case "skew":
      return void (agent.aheadMs = agent.aheadMs === 0 ? skewMs : 0);
    case "audit":
      return world.give(agent, { kind: "doubts", apps: [""] });
    case "restore":
      return restore(world, agent);
    default:
      throw new Error(`unknown step "${word}"`);
  }
}

function takeWorldStep(world: TwoTiers, word: string, a: string): void {
  switch (word) {
    case "hide":
      return world.define(a);
    case "show":
      return world.define(undefined);
    case "part":
      world.isRegionApart = true;
      return world.tellMembers();
    case "join":
      return joinRegions(world);
    case "backup":
      return void (world.backup = world.agents[0]?.rows.copy());
    case "split":
      return void (world.areCoresApart = true);
    case "merge":
      world.areCoresApart = false;
      return world.joinCores();
    case "reboot":
    case "empty":
      for (const core of world.cores) if (a === "all" || core.index === Number(a)) core.restart(word === "empty");
      return world.later(SOON_MS, { kind: "join-cores" });
    case "hold":
    case "lose":
    case "twice":
      return void world.traps.push({ fate: word, what: a } satisfies Trap);
    case "arrive":
      return world.later(0, must(world.held.splice(Number(a), 1)[0], "a held message"));
    default:
      throw new Error(`unknown step "${word}"`);
  }
}

/** Each app has one machine, which may move to another app and back. */
export function machineOf(app: string): string {
  return `machine-${app}`;
}

function write(
  world: TwoTiers,
  agent: Agent,
  name: string,
  change: { readonly app?: string; readonly class?: PlacementClass | undefined },
): void {
  const id = machineOf(name);
  const before = agent.rows.machines.get(id) ?? { app: name, class: undefined };
  world.write(agent, { id, app: before.app, class: before.class, ...change });
}

/** The region begins again from its backup, with new agents in a new generation. `straggler` runs on with the old data. */
function restore(world: TwoTiers, straggler: Agent): void {
  const { region } = straggler;
  const old = world.membersOf(region);
  world.generations = { ...world.generations, [region]: straggler.generation + 1 };
  for (const agent of old) {
    agent.standing = agent === straggler ? "straggler" : "retired";
    if (agent !== straggler) world.stop(agent);
  }
  // The index follows the old generation until the new one has published.
  forgetRunning(world, region);
  for (const _ of old) world.addAgent(region, must(world.backup, "a backup").copy());
}

function joinRegions(world: TwoTiers): void {
  world.isRegionApart = false;
  world.tellMembers();
  for (const agent of world.agents) world.compare(agent);
}

/** Ends every fault. Agents that are down stay so if they are lost for good. */
export function heal(world: TwoTiers, isLostForGood: boolean): void {
  world.traps = [];
  for (const message of world.held.splice(0)) world.later(0, message);
  for (const agent of world.agents) {
    Object.assign(agent, { isDeaf: false, aheadMs: 0 });
    if (agent.view === undefined && agent.standing === "member" && !isLostForGood) world.start(agent);
  }
  joinRegions(world);
  world.areCoresApart = false;
  world.joinCores();
}

/** Returns what is wrong once the tiers had time to agree, and what was wrong on the way. */
export function settle(world: TwoTiers): readonly string[] {
  let wrong: readonly string[] = [];
  for (let forMs = OPERATOR_EVERY_MS; forMs <= AGREES_WITHIN_MS; forMs += OPERATOR_EVERY_MS) {
    passWatching(world, OPERATOR_EVERY_MS);
    const held = world.agents.filter(({ publisher }) => (publisher?.counts.held ?? 0) > 0);
    for (const agent of held) world.give(agent, { kind: "confirm-withdrawals" });
    wrong = disagreements(world);
    if (wrong.length === 0 && held.length === 0 && forMs >= RESTS_AFTER_MS) break;
  }
  return [...world.problems, ...wrong];
}

function passWatching(world: TwoTiers, forMs: number): void {
  for (const endMs = world.nowMs + forMs; world.nowMs < endMs;) {
    world.pass(Math.min(WATCH_EVERY_MS, endMs - world.nowMs));
    watch(world);
  }
}
