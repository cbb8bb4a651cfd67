/**
 * Plays the turns of a rollback, from its commit on, with the agents' own decisions. Time passes in half seconds, and a
 * fault can strike after each change of any agent's stage. The model has no rows: every start restores the same data.
 */
import {
  isInLine,
  isOwnTurn,
  type Outstanding,
  type PeerProgress,
  placeOf,
  settlingStep,
  TURN_LIMITS,
} from "@patina/backup";
import type { Explorable } from "../search.js";

const TICK_MS = 500;
const DOWNLOAD_MS = 2000;
const RESTART_MS = 8000;
const STORE_POLL_MS = 30_000;

type Stage = "unaware" | "downloading" | "waiting" | "restarting" | "settling" | "settled" | "dead";

interface Agent {
  readonly node: string;
  stage: Stage;
  /** When it learned of the restore, exited or started. */
  sinceMs: number;
  observation: string;
  observedMs: number;
  hasSkippedMissing: boolean;
  /** A `hang` keeps its download from ending, and a `wedge` leaves it in line for ever. */
  fault?: "hang" | "wedge";
}

interface World {
  nowMs: number;
  hasCommand: boolean;
  faults: number;
  readonly agents: Agent[];
}

const PROGRESS: Record<Stage, PeerProgress> = {
  unaware: "unaware",
  downloading: "downloading",
  waiting: "waiting",
  restarting: "absent",
  dead: "absent",
  settling: "switched",
  settled: "settled",
};

export function exploredTurns(size: number, faultsMax: number): Explorable<World> {
  const agentAt = (_: unknown, index: number): Agent => ({ node: `n${index}`, ...entering("unaware", 0) });
  return {
    begin: () => ({ nowMs: 0, hasCommand: true, faults: 0, agents: Array.from({ length: size }, agentAt) }),
    choicesOf: (world) => {
      if (isOver(world)) return [];
      const isTelling = world.hasCommand && world.agents.some(({ stage }) => stage === "unaware");
      const faults = world.faults < faultsMax ? world.agents.flatMap(faultsOf) : [];
      return ["wait", ...(isTelling ? ["kill-command"] : []), ...faults];
    },
    copyOf: (world) => ({ ...world, agents: world.agents.map((it) => ({ ...it })) }),
    takeStep,
    fingerprintOf: (world) => JSON.stringify(world),
    heal: () => undefined, // The others must finish even if a fault lasts.
    // Every history can go on with `wait` until it is over, and each tick checks the rules.
    settle: () => [],
    reachedBy: ({ agents }) => agents.map((it) => (it.hasSkippedMissing ? "skipped" : it.stage)),
  };
}

function faultsOf({ node, stage }: Agent): string[] {
  if (stage === "dead" || stage === "settled") return [];
  const stalls = stage === "downloading" ? ["hang", "wedge"] : [];
  return ["crash", "kill", ...stalls].map((fault) => `${fault} ${node}`);
}

function takeStep(world: World, step: string): void {
  const [kind, node] = step.split(" ");
  const agent = world.agents.find((it) => it.node === node);
  if (agent !== undefined) {
    world.faults++;
    if (kind === "hang" || kind === "wedge") agent.fault = kind;
    else enter(world, agent, kind === "crash" ? "restarting" : "dead");
  } else if (kind === "kill-command") {
    world.hasCommand = false;
  } else {
    const stages = (): string => world.agents.map((it) => `${it.stage} ${it.hasSkippedMissing}`).join();
    for (const before = stages(); stages() === before;) tick(world);
  }
}

function tick(world: World): void {
  world.nowMs += TICK_MS;
  const untold = world.agents.find(({ stage }) => stage === "unaware");
  for (const agent of world.agents) if (agent.fault !== "wedge") advance(world, agent);
  if (world.hasCommand && untold?.stage === "unaware") enter(world, untold, "downloading");
  check(world);
}

function advance(world: World, agent: Agent): void {
  const elapsedMs = world.nowMs - agent.sinceMs;
  if (agent.stage === "unaware" && elapsedMs >= STORE_POLL_MS) return enter(world, agent, "downloading");
  if (agent.stage === "restarting" && elapsedMs >= RESTART_MS) return enter(world, agent, "settling");
  if (agent.stage !== "settling" && !isInLine(PROGRESS[agent.stage])) return;

  const { ahead, polled } = placeOf(
    agent.node,
    world.agents.map(({ node }) => node),
  );
  const peers = world.agents.filter(({ node }) => polled.includes(node));
  const seen = new Map(peers.map(({ node, stage }) => [node, PROGRESS[stage]]));
  for (const peer of peers) if (peer.stage === "unaware") enter(world, peer, "downloading");
  if (agent.stage === "settling") {
    const isAnyMissing =
      !agent.hasSkippedMissing && world.agents.some(({ stage }) => stage !== "settling" && stage !== "settled");
    let outstanding: Outstanding = isAnyMissing ? "agents" : "rows";
    if ([...seen.values()].some(isInLine)) outstanding = "turns";
    const step = settlingStep(outstanding, elapsedMs, observe(world, agent, outstanding));
    if (step === "skip-missing") agent.hasSkippedMissing = true;
    if (step === "finish") enter(world, agent, "settled");
    return;
  }
  if (elapsedMs >= DOWNLOAD_MS && agent.fault !== "hang") agent.stage = "waiting";
  const progress = ahead.map((node) => seen.get(node) ?? "absent");
  const unchangedMs = observe(world, agent, progress.join());
  const isDownloading = agent.stage === "downloading";
  if (isOwnTurn({ ahead: progress, elapsedMs, unchangedMs, isDownloading })) enter(world, agent, "restarting");
}

function check({ agents, faults, nowMs }: World): void {
  const count = (...stages: Stage[]): number => agents.filter(({ stage }) => stages.includes(stage)).length;
  const lines = Math.ceil(agents.length / TURN_LIMITS.lineLength);
  if (count("restarting", "dead") > lines + faults) throw new Error("too many agents are down together");
  const isAnyInLine = agents.some(({ stage, fault }) => isInLine(PROGRESS[stage]) && fault !== "wedge");
  // A line waits only for so long for another line's faulty agent.
  if (count("settled") > 0 && isAnyInLine && (lines === 1 || faults === 0))
    throw new Error("an agent has settled while another awaits its turn");
  const usualMs = STORE_POLL_MS + TURN_LIMITS.lineLength * (RESTART_MS + 5000);
  if (nowMs > usualMs + faults * 2 * TURN_LIMITS.settleMs) throw new Error("the rollback takes too long");
}

function isOver({ agents }: World): boolean {
  return agents.every(({ stage, fault }) => stage === "settled" || stage === "dead" || fault === "wedge");
}

/** Returns for how long the observation has been the same. */
function observe({ nowMs }: World, agent: Agent, observation: string): number {
  if (observation !== agent.observation) Object.assign(agent, { observation, observedMs: nowMs });
  return nowMs - agent.observedMs;
}

function enter({ nowMs }: World, agent: Agent, stage: Stage): void {
  Object.assign(agent, entering(stage, nowMs));
  delete agent.fault;
}

function entering(stage: Stage, nowMs: number): Omit<Agent, "node"> {
  return { stage, sinceMs: nowMs, observation: "", observedMs: nowMs, hasSkippedMissing: false };
}
