/**
 * Plays the turns of a rollback, from its commit on. Time passes in half seconds, and a fault can begin or end after
 * each change in any agent's progress. A client writes at every agent in every tick.
 *
 * The model has no rows. A start saves whatever its old database has beyond the checkpoint, so the model checks that
 * the writes which an agent acknowledged after missing its turn are also reported.
 */
import { placeOf, TURN_LIMITS } from "@patina/backup";
import type { Explorable } from "../search.ts";
import {
  acceptsWrites,
  advance,
  type Agent,
  cannotStart,
  isLeftBehind,
  isNew,
  isOld,
  progressOf,
  restart,
  RESTART_MS,
  STORE_POLL_MS,
} from "./turn-agent.ts";

const TICK_MS = 500;
/** A history ends once nothing has changed for this long, which exceeds every limit. */
const QUIET_MS = TURN_LIMITS.settleMs + 10_000;
/** The time in which an agent notices what a peer has done. */
const NOTICE_MS = 2000;
const TURN_MS = RESTART_MS + 3500;

export interface TurnsScope {
  readonly agents: number;
  readonly faults: number;
  readonly keepLeased: boolean;
}

interface World {
  nowMs: number;
  changedMs: number;
  hasCommand: boolean;
  readonly keepLeased: boolean;
  faults: readonly string[];
  /** The agents that a fault has taken down, or has kept from returning after their exit. */
  struck: readonly string[];
  /** When the new generation first acknowledged a write. */
  resumedMs?: number;
  /** The agents that have acknowledged a write in the old generation, although they had read the restore. */
  lateWriters: readonly string[];
  readonly agents: Agent[];
}

export function exploredTurns({ agents: size, faults: faultsMax, keepLeased }: TurnsScope): Explorable<World> {
  const nodes = Array.from({ length: size }, (_, index) => `n${index}`);
  const agentOf = (node: string): Agent => ({
    node,
    place: placeOf(node, nodes),
    stage: "unaware",
    sinceMs: 0,
    peers: {},
  });
  return {
    begin: () => {
      const agents = nodes.map(agentOf);
      return { nowMs: 0, changedMs: 0, hasCommand: true, keepLeased, faults: [], struck: [], lateWriters: [], agents };
    },
    choicesOf: (world) => {
      const repairs = world.agents.some(needsRepair) ? ["repair"] : [];
      if (isOver(world)) return repairs;
      const isTelling = world.hasCommand && world.agents.some(isUntold);
      const faults = world.faults.length < faultsMax ? faultsOf(world) : [];
      return ["wait", ...(isTelling ? ["kill-command"] : []), ...faults, ...repairs];
    },
    copyOf: (world) => ({ ...world, agents: world.agents.map((it) => ({ ...it })) }),
    takeStep,
    fingerprintOf: (world) => JSON.stringify(world, (key, value: unknown) => (key === "place" ? undefined : value)),
    heal: () => undefined, // The others must finish even if a fault lasts.
    // Every history can go on with `wait` until it is over, and each tick checks the rules.
    settle: () => [],
    reachedBy: (world) => world.agents.flatMap((agent) => eventsOf(agent, world)),
  };
}

function eventsOf(agent: Agent, world: World): string[] {
  const events = {
    lost: (agent.settling?.lost.length ?? 0) > 0,
    "left-behind": isLeftBehind(agent),
    hearsay: agent.hearsayMs !== undefined,
    resumed: world.lateWriters.includes(agent.node),
    "resumed-early":
      world.faults.length === 0 && agent.settling?.acceptsWrites === true && agent.settling.awaited.length > 0,
  };
  return [progressOf(agent, world), ...Object.entries(events).flatMap(([name, holds]) => (holds ? name : []))];
}

function faultsOf({ agents }: World): string[] {
  const own = agents.flatMap(({ node, stage, trouble }) => {
    if (stage === "dead" || stage === "settled") return [];
    const troubles = stage === "settling" || trouble !== undefined ? [] : ["no-room", "no-store"];
    const stalls = stage === "departing" && trouble === undefined ? ["hang", "wedge"] : [];
    return ["crash", "kill", ...troubles, ...stalls].map((fault) => `${fault} ${node}`);
  });
  return agents.some(isOld) ? [...own, "no-room all", "no-store all", "doom all"] : own;
}

function takeStep(world: World, step: string): void {
  const [kind = "", node] = step.split(" ");
  if (kind === "wait") return wait(world);
  world.changedMs = world.nowMs;
  if (kind === "kill-command") world.hasCommand = false;
  else if (kind === "repair") for (const agent of world.agents.filter(needsRepair)) repair(world, agent);
  else world.faults = [...world.faults, step];
  for (const agent of world.agents.filter((it) => it.node === node || (node === "all" && isOld(it)))) {
    if (kind === "crash" || kind === "kill") restart(agent, world.nowMs, kind === "crash" ? "restarting" : "dead");
    else if (kind === "doom") agent.isDoomed = true;
    else agent.trouble = kind as Agent["trouble"];
    if (!isOld(agent)) world.struck = [...world.struck, agent.node];
  }
}

function needsRepair(agent: Agent): boolean {
  return cannotStart(agent) || agent.isDoomed === true;
}

function repair({ nowMs }: World, agent: Agent): void {
  agent.isDoomed = false;
  if (cannotStart(agent)) agent.trouble = undefined;
  if (agent.stage === "restarting") agent.sinceMs = nowMs; // Its supervisor starts it once more.
}

function wait(world: World): void {
  const observe = (): string => world.agents.map((it) => eventsOf(it, world)).join();
  const before = observe();
  while (!isOver(world)) {
    tick(world);
    if (observe() === before) continue;
    world.changedMs = world.nowMs;
    break;
  }
  if (isOver(world)) checkEnd(world);
}

function tick(world: World): void {
  const seen = new Map(world.agents.map((it) => [it.node, progressOf(it, world)]));
  world.nowMs += TICK_MS;
  const untold = world.agents.find(isUntold);
  if (world.hasCommand && untold !== undefined) untold.hasHeard = true;
  for (const agent of world.agents) if (agent.trouble !== "wedge") advance(agent, world, seen);
  for (const agent of world.agents.filter(acceptsWrites)) {
    if (isNew(agent)) world.resumedMs ??= world.nowMs;
    else if (agent.stage === "departing" && !world.lateWriters.includes(agent.node))
      world.lateWriters = [...world.lateWriters, agent.node];
  }
  checkServing(world);
  checkWrites(world);
}

function checkServing({ agents, struck, faults }: World): void {
  if (faults.includes("doom all")) {
    // Nobody can know that the first starts will fail, but the last agent must learn from them.
    if (faults.length === 1 && agents.length > 1 && !agents.some((it) => isOld(it) || isNew(it)))
      throw new Error("no name server is left");
    return;
  }
  const lines = Math.ceil(agents.length / TURN_LIMITS.lineLength);
  const down = agents.filter((it) => !isOld(it) && !isNew(it) && !struck.includes(it.node));
  if (down.length > lines) throw new Error("too many agents are down together");
}

function checkWrites(world: World): void {
  const { agents, nowMs, faults, resumedMs, lateWriters } = world;
  if (agents.some(({ node, isMarked }) => lateWriters.includes(node) && isMarked !== true))
    throw new Error("writes that were acknowledged after the commit would not be reported");
  const isOneLine = agents.length <= TURN_LIMITS.lineLength;
  const isServingOldLists = (it: Agent): boolean =>
    it.departure?.linedUpMs !== undefined && !it.departure.wasOutOfLine && !isLeftBehind(it) && it.trouble !== "wedge";
  if (resumedMs !== undefined && agents.some(isServingOldLists) && (isOneLine || faults.length === 0))
    throw new Error("writes have resumed while an agent awaits its turn");

  const switched = agents.filter((it) => isNew(it) && nowMs - it.sinceMs > NOTICE_MS);
  const writer = agents.find((it) => isOld(it) && it.trouble !== "wedge" && acceptsWrites(it));
  // An agent that lacks its store needs two witnesses, unless it has the lowest id.
  const witnessesMin = writer?.stage === "departing" ? 1 : Math.max(2, Math.ceil(agents.length / 2));
  if (writer !== undefined && (writer.stage === "departing" || cannotStart(writer)) && switched.length >= witnessesMin)
    throw new Error("an agent acknowledges writes after its peers have switched");
}

function checkEnd({ agents, faults, resumedMs, hasCommand }: World): void {
  const isStuck = (it: Agent): boolean =>
    it.stage === "dead" || it.trouble === "wedge" || needsRepair(it) || isRetryHanging(it);
  // The last agent that serves waits for a peer that has failed to start.
  const isAwaitingRepair = agents.filter((it) => isOld(it) || isNew(it)).length === 1 && agents.some(needsRepair);
  if (!isAwaitingRepair && agents.some((it) => it.stage !== "settled" && !isStuck(it)))
    throw new Error("an agent never finishes");
  // Without a lasting wait for the repair, the pause is that of a healthy line, and of one turn for each dead agent.
  if (resumedMs === undefined || !faults.every((it) => it.startsWith("kill "))) return;
  const usualMs =
    (hasCommand ? agents.length * TICK_MS : STORE_POLL_MS) + Math.min(agents.length, TURN_LIMITS.lineLength) * TURN_MS;
  if (resumedMs > usualMs + faults.length * TURN_LIMITS.turnMs)
    throw new Error("a dead agent is awaited more than once");
}

/** A blocked agent lines up only after a whole download, and keeps serving until then. */
function isRetryHanging({ trouble, obstacle }: Agent): boolean {
  return trouble === "hang" && obstacle !== undefined;
}

function isUntold({ stage, hasHeard }: Agent): boolean {
  return stage === "unaware" && hasHeard !== true;
}

function isOver({ agents, nowMs, changedMs }: World): boolean {
  return nowMs - changedMs >= QUIET_MS || agents.every(({ stage }) => stage === "settled" || stage === "dead");
}
