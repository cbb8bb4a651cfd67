/** Lists the possible next steps between the tiers within the limits of a scope. */
import { limitOf, machineOf, OTHER_APP, type StepOptions } from "./steps.ts";
import type { Agent, TwoTiers } from "./two-tiers.ts";

/** What to explore between the tiers, and how often each kind of step may happen. */
export interface TierScope extends StepOptions {
  readonly about: string;
  readonly agents: number;
  /** One by default, or two. */
  readonly regions?: number;
  /** Steps taken first, which count towards no limit. */
  readonly begin: readonly string[];
  /** By kind of step; `steps` limits the length of a history. */
  readonly limits: Readonly<Record<string, number>> & { readonly steps: number };
  readonly apps?: readonly string[];
  /** Agents of a region that write, by their place in it. Default: the first. */
  readonly writers?: readonly number[];
  /** Durations of the step `wait`. */
  readonly waits?: readonly number[];
  /** Faults of messages, such as `hold send`. */
  readonly traps?: readonly string[];
  /** Agents that are down never return. */
  readonly isLostForGood?: boolean;
}

export function choicesOf(world: TwoTiers, scope: TierScope): string[] {
  const { limits, waits = [], traps = [] } = scope;
  if ((world.used["steps"] ?? 0) >= limits.steps) return [];
  const isLeft = (step: string): boolean => {
    const limit = limitOf(step.split(" ")[0] ?? "");
    return limit === undefined || (world.used[limit] ?? 0) < (limits[limit] ?? 0);
  };
  const steps = [
    ...world.agents.flatMap((agent, i) => (agent.standing === "retired" ? [] : agentSteps(world, scope, agent, i))),
    ...world.held.map((_, i) => `arrive ${i}`),
    ...(world.traps.length > 0 ? [] : traps),
    ...(world.hidden === undefined ? (scope.apps ?? ["a"]).map((app) => `hide ${app}`) : ["show"]),
    world.isRegionApart ? "join" : "part",
    world.areCoresApart ? "merge" : "split",
    "backup",
    ...["reboot 0", "reboot 1", "empty 0", "empty 1", "empty all"],
    ...waits.map((ms) => `wait ${ms}`),
  ];
  return steps.filter(isLeft);
}

function agentSteps(world: TwoTiers, scope: TierScope, agent: Agent, i: number): string[] {
  const { isLostForGood = false } = scope;
  if (agent.view === undefined) return isLostForGood ? [] : [`start ${i}`];
  const isMember = agent.standing === "member";
  return [
    ...writes(world, scope, agent, i),
    ...[`stop ${i}`, `restart ${i}`, agent.isDeaf ? `hear ${i}` : `deafen ${i}`, `skew ${i}`],
    ...(isMember ? [`save ${i}`] : []),
    ...(agent.saved === undefined ? [] : [`back ${i}`]),
    ...(agent.publisher?.isPublishing === true ? [`audit ${i}`] : []),
    ...(isMember && world.backup !== undefined ? [`restore ${i}`] : []),
  ];
}

function writes(world: TwoTiers, { apps = ["a"], writers = [0] }: TierScope, agent: Agent, i: number): string[] {
  const place = world.membersOf(agent.region).indexOf(agent);
  if (agent.standing === "member" && !writers.includes(place)) return [];
  return apps.flatMap((app) => {
    const machine = agent.rows.machines.get(machineOf(app));
    const isRunning = machine?.class === "serving" && machine.app === app;
    if (machine?.class === undefined) return [`run ${i} ${app}`];
    return [
      ...(isRunning ? [] : [`run ${i} ${app}`]),
      ...(machine.class === "standby" ? [] : [`idle ${i} ${app}`]),
      ...(machine.app === OTHER_APP ? [] : [`move ${i} ${app}`]),
      `end ${i} ${app}`,
    ];
  });
}
