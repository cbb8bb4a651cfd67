/**
 * Plays a rollback with the agents' own state machines. Time passes in half seconds, and a fault can begin or end after
 * each new situation. A client writes and looks up at every agent in every tick.
 */
import { pendingOf, type Plan, type Restore, SWITCH_LIMITS } from "@patina/replication";
import type { Explorable } from "../search.ts";
import { advance, type Agent, checkStore, isServing, kill, outlookAt, start, tell } from "./switch-agent.ts";

const TICK_MS = 500;
/** A history ends this long after its last fault, repair or commit, which exceeds every limit. */
const QUIET_MS = SWITCH_LIMITS.blockedMs + 15_000;
/** How often an agent looks at its store without being told. */
const STORE_POLL_MS = 30_000;
/** How long the command waits for the stages. */
const STAGING_MS = 2000;
/** The time in which a healthy agent builds a stage and switches, perhaps after ending an earlier switch. */
const SWITCHED_WITHIN_MS = 7 * TICK_MS;
/** The time in which an agent notices that its peers have switched, even if its store hangs. */
const NOTICED_WITHIN_MS = SWITCH_LIMITS.pollMs + 6 * TICK_MS;

export interface SwitchScope {
  readonly agents: number;
  readonly faults: number;
  /** Whether the command commits without waiting for the stages. */
  readonly isAtOnce: boolean;
  /** Whether a second restore may begin at any step after the first one's commit. */
  readonly mayOverlap: boolean;
}

interface World {
  nowMs: number;
  /** When the last step other than waiting was taken. */
  changedMs: number;
  /** Undefined once the command has been killed. */
  command: { readonly plan: Plan; readonly commitAtMs: number } | undefined;
  readonly records: Restore[];
  readonly faults: string[];
  readonly agents: Agent[];
  /** Since when all agents but one have served a later generation than that one. */
  passedMs: number | undefined;
  /** The situations since the last step other than waiting. A retry that fails again is no new one. */
  seen: string[];
}

export function exploredSwitch(scope: SwitchScope): Explorable<World> {
  const commandFor = (generation: number, nowMs: number): World["command"] => ({
    plan: { generation, checkpoint: `initial-${generation}` },
    commitAtMs: nowMs + (scope.isAtOnce ? 0 : STAGING_MS),
  });
  return {
    begin: () => {
      const agents = Array.from({ length: scope.agents }, (_, index) => newAgent(`n${index}`));
      const times = { nowMs: 0, changedMs: 0, passedMs: undefined };
      const world: World = { ...times, command: commandFor(2, 0), records: [], faults: [], agents, seen: [] };
      for (const agent of agents) start(agent, world);
      return world;
    },
    choicesOf: (world) => {
      const repairs = world.agents.some(({ trouble }) => trouble !== undefined) ? ["repair"] : [];
      if (isOver(world)) return repairs;
      const mayOverlap = scope.mayOverlap && world.records.length === 1 && world.command?.plan.generation !== 3;
      const faults = world.faults.length < scope.faults ? faultsOf(world) : [];
      return ["wait", ...faults, ...repairs, ...(mayOverlap ? ["restore-again"] : [])];
    },
    copyOf: (world) => structuredClone(world),
    takeStep: (world, step) => {
      if (step === "wait") return wait(world);
      Object.assign(world, { changedMs: world.nowMs, seen: [] });
      if (step === "restore-again") world.command = commandFor(3, world.nowMs);
      else if (step === "repair") for (const agent of world.agents) agent.trouble = undefined;
      else strike(world, step);
    },
    fingerprintOf: (world) => JSON.stringify(world),
    heal: () => undefined, // The others must finish even if a fault lasts.
    // Every history can go on with `wait` until it is over, and each tick checks the rules.
    settle: () => [],
    reachedBy: (world) => world.agents.flatMap((agent) => eventsOf(agent, world)),
  };
}

function newAgent(node: string): Agent {
  const nothing = { state: undefined, trouble: undefined, stage: undefined, step: undefined };
  return { ...nothing, node, live: { generation: 1 }, quarantined: [], jobs: [], listed: 1 };
}

function eventsOf(agent: Agent, world: World): string[] {
  const { state, step, live, quarantined } = agent;
  const events = {
    "left-behind": outlookAt(agent, world)?.isLeftBehind,
    resumed: live.hasLateWrites,
    unsaved: quarantined.some(({ isSaved }) => !isSaved),
    [`stage-${state?.build?.state}`]: state?.build?.wantedMs !== undefined,
  };
  const names = Object.entries(events).flatMap(([name, holds]) => (holds === true ? name : []));
  return [step ?? state?.stage.name ?? "down", `generation-${live.generation}`, ...names];
}

function faultsOf({ agents, command }: World): string[] {
  const troubles = ["no-room", "no-store", "hang", "doom"];
  const own = agents.flatMap(({ node, isDead, trouble }) =>
    isDead ? [] : ["crash", "die", ...(trouble === undefined ? troubles : [])].map((fault) => `${fault} ${node}`),
  );
  const shared = agents.length > 1 ? troubles.map((fault) => `${fault} all`) : [];
  return [...own, ...shared, ...(command === undefined ? [] : ["kill-command"])];
}

function strike(world: World, fault: string): void {
  const [kind, node] = fault.split(" ");
  world.faults.push(fault);
  if (kind === "kill-command") world.command = undefined;
  for (const agent of world.agents.filter((it) => it.node === node || node === "all")) {
    if (kind === "die") agent.isDead = true;
    if (kind === "crash" || kind === "die") kill(agent);
    else agent.trouble = kind as Agent["trouble"];
  }
}

function isOver({ nowMs, changedMs, agents, records, command }: World): boolean {
  const isDone = (it: Agent): boolean =>
    it.isDead ?? (it.state?.stage.name === "current" && it.live.generation === command?.plan.generation);
  const isFinished = records.length > 0 && agents.every((it) => isDone(it) && !isUnsaved(it));
  return isFinished || nowMs - changedMs >= QUIET_MS;
}

function isUnsaved({ quarantined, isDead }: Agent): boolean {
  return !isDead && quarantined.some(({ isSaved }) => !isSaved);
}

function wait(world: World): void {
  while (!isOver(world)) {
    tick(world);
    const situation = `${world.records.length} ${world.agents.map((it) => eventsOf(it, world)).join(" ")}`;
    if (world.seen.includes(situation)) continue;
    world.seen.push(situation);
    break;
  }
  if (isOver(world)) checkEnd(world);
}

function tick(world: World): void {
  const { agents, command, records } = world;
  world.nowMs += TICK_MS;
  for (const agent of agents) advance(agent, world);
  const serving = agents.filter(isServing);
  if (command !== undefined && world.nowMs < command.commitAtMs)
    for (const agent of serving) tell(agent, world, { kind: "plan", plan: command.plan });
  else if (command !== undefined && records.at(-1)?.generation !== command.plan.generation) {
    records.push({ ...command.plan, running: serving.map(({ node }) => node) });
    world.changedMs = world.nowMs;
  }
  const isTelling = command?.plan.generation === records.at(-1)?.generation;
  if (isTelling || world.nowMs % STORE_POLL_MS === 0) for (const agent of serving) checkStore(agent, world);
  for (const agent of agents.filter(isServing)) serveClient(agent, world);
  checkHealthyAgents(world);
  checkLastWriter(world);
}

function serveClient(agent: Agent, world: World): void {
  const { isSwitching, isLeftBehind } = outlookAt(agent, world) ?? {};
  const { live, state } = agent;
  if (isSwitching !== true && agent.trouble !== "no-room") {
    live.hasWrites = true;
    if (state !== undefined && pendingOf(state.stage) !== undefined) live.hasLateWrites = true;
  }
  // An agent that is left behind borrows its peers' lists, and keeps those that it has borrowed.
  const lent = world.agents.filter(isServing).map((it) => it.live.generation);
  const listed = isLeftBehind === true ? Math.max(agent.listed, ...lent) : live.generation;
  // Only the store proves a restore. An agent that has not read it believes its peers for only as long as one lives.
  const hasWitness = world.agents.some((it) => !it.isDead && it.live.generation >= agent.listed);
  const hasProof = hasWitness || (state !== undefined && pendingOf(state.stage) !== undefined);
  if (listed < agent.listed && hasProof) throw new Error("an agent returns to an earlier generation's list");
  agent.listed = listed;
}

function checkHealthyAgents({ agents, command, records, faults, nowMs, changedMs }: World): void {
  const isHealthy = ({ node }: Agent): boolean => !faults.some((it) => it.endsWith(node) || it.endsWith("all"));
  for (const agent of agents) {
    const hasCrashed = faults.includes(`crash ${agent.node}`) || agent.isDead === true;
    if (agent.state === undefined && !hasCrashed) throw new Error("a name server has stopped");
    const { generation } = command?.plan ?? {};
    const isDue = generation === records.at(-1)?.generation && nowMs - changedMs > SWITCHED_WITHIN_MS;
    if (generation && isDue && isHealthy(agent) && (agent.live.generation < generation || !isServing(agent)))
      throw new Error("a healthy agent waits");
  }
}

/** An agent without its store needs two witnesses, unless it has the lowest id. */
function checkLastWriter(world: World): void {
  const { agents, nowMs } = world;
  const newest = Math.max(...agents.map(({ live }) => live.generation));
  const [behind, ...others] = agents.filter((it) => !isServing(it) || it.live.generation < newest);
  const isPassed = behind !== undefined && others.length === 0 && agents.length > 1 && isServing(behind);
  world.passedMs = isPassed ? (world.passedMs ?? nowMs) : undefined;
  if (
    behind &&
    nowMs - (world.passedMs ?? nowMs) > NOTICED_WITHIN_MS &&
    outlookAt(behind, world)?.isLeftBehind !== true
  )
    throw new Error("an agent acknowledges writes after its peers have switched");
}

function checkEnd({ agents, records }: World): void {
  const generation = records.at(-1)?.generation ?? 1;
  for (const agent of agents.filter(({ isDead }) => !isDead)) {
    const { state, trouble, live, quarantined, stage } = agent;
    if (quarantined.some((it) => it.hasLateWrites && it.isMarked !== true))
      throw new Error("writes that were acknowledged after the commit are not reported");
    if (trouble !== undefined) continue;
    if (live.generation !== generation || state?.stage.name !== "current") throw new Error("an agent never finishes");
    if (isUnsaved(agent)) throw new Error("acknowledged writes are neither kept nor saved");
    if (stage !== undefined) throw new Error("an abandoned stage is never deleted");
  }
}
