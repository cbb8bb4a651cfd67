/**
 * The surroundings of one agent's `Switch`: its disk, its store and its process. Each effect takes one tick for each of
 * its steps, so that a fault can strike between any two of them.
 */
import { must } from "@patina/base";
import {
  initialSwitchState,
  knowsWhetherBehind,
  type Outlook,
  outlookOf,
  type Plan,
  type PollAnswer,
  progressForPeers,
  type Restore,
  type StartFacts,
  Switch,
  type SwitchEffect,
  type SwitchFacts,
  type SwitchInput,
  type SwitchState,
} from "@patina/replication";

export type Trouble = "no-room" | "no-store" | "hang" | "doom";

interface Database {
  readonly generation: number;
  hasWrites?: true;
  /** It has acknowledged a write although its agent had read a later restore. */
  hasLateWrites?: true;
  isMarked?: boolean;
  isSaved?: true;
}

export interface Agent {
  readonly node: string;
  /** Undefined while no process runs. */
  state: SwitchState<Restore> | undefined;
  isDead?: true;
  /** Its process has begun as blocked or without its store, and gets no clients before it has polled its peers. */
  isStarting?: boolean;
  trouble: Trouble | undefined;
  live: Database;
  readonly quarantined: Database[];
  /** The checkpoint of a finished stage. */
  stage: string | undefined;
  /** The effects that are under way. */
  jobs: SwitchEffect<Restore, Plan>[];
  /** The last finished step of a switch. */
  step: "closed" | "swapped" | "withdrawn" | undefined;
  /** The latest generation whose lists it has given to clients. */
  listed: number;
}

export interface Surroundings {
  readonly nowMs: number;
  readonly records: readonly Restore[];
  readonly agents: readonly Agent[];
}

export function isServing({ state, isStarting }: Agent): boolean {
  return state !== undefined && isStarting !== true && state.stage.name !== "switching";
}

export function outlookAt({ state }: Agent, { nowMs }: Surroundings): Outlook | undefined {
  return state && outlookOf(state, nowMs);
}

export function tell(agent: Agent, world: Surroundings, input: SwitchInput<Restore, Plan>): void {
  if (agent.state === undefined) return;
  for (const effect of new Switch<Restore, Plan>(agent.state).handle(input, factsOf(agent, world), world.nowMs)) {
    if (effect.kind === "mark") agent.live.isMarked = effect.isMarked;
    if (effect.kind === "build" || effect.kind === "discard") {
      agent.stage = undefined;
      agent.jobs = agent.jobs.filter(({ kind }) => kind !== "build");
    }
    if (effect.kind !== "mark" && effect.kind !== "discard") agent.jobs.push(effect);
  }
}

function factsOf(agent: Agent, { agents }: Surroundings): SwitchFacts {
  const peers = agents.filter((it) => it !== agent);
  return {
    peers: peers.map((peer) => {
      const isCaughtUp = isServing(peer) && peer.live.generation === agent.live.generation;
      return { node: peer.node, state: isCaughtUp ? "alive" : "suspect", isCaughtUp };
    }),
    roster: agents.map(({ node }) => node),
    writers: "nothing",
  };
}

function hasStore({ trouble }: Agent): boolean {
  return trouble !== "no-store" && trouble !== "hang";
}

/** What `GenerationWatch.check` does. Returns whether it has found a restore. */
export function checkStore(agent: Agent, world: Surroundings): boolean {
  const restore = world.records.at(-1);
  if (!hasStore(agent) || restore === undefined || restore.generation <= agent.live.generation) return false;
  tell(agent, world, { kind: "read", restore });
  return true;
}

export function kill(agent: Agent): void {
  Object.assign(agent, { state: undefined, jobs: [], step: undefined });
}

/** A start applies any restore that it can read, and does not end until it has the room for that. */
export function start(agent: Agent, { records, nowMs }: Surroundings): void {
  const restore = hasStore(agent) ? records.at(-1) : undefined;
  const mustRestore = restore !== undefined && restore.generation > agent.live.generation;
  const isUnopened = agent.live.generation > 1 && agent.live.hasWrites === undefined;
  if (agent.trouble === (mustRestore ? "no-room" : isUnopened && "doom")) return;
  let withdrawn: StartFacts<Restore>["withdrawn"];
  if (mustRestore && agent.trouble === "doom") withdrawn = { restore, cause: "doom" };
  else if (mustRestore) swap(agent, restore);
  agent.stage = undefined;
  agent.isStarting = withdrawn !== undefined || !hasStore(agent);
  agent.state = initialSwitchState({ self: agent.node, generation: agent.live.generation, withdrawn }, nowMs);
}

function swap(agent: Agent, { generation }: Restore): void {
  agent.quarantined.push(agent.live);
  agent.live = { generation };
  agent.stage = undefined;
}

/** Lets one tick pass. */
export function advance(agent: Agent, world: Surroundings): void {
  if (agent.state === undefined) {
    if (agent.isDead === undefined) start(agent, world);
    return;
  }
  for (const job of [...agent.jobs]) {
    const ended = work(agent, world, job);
    if (ended === undefined || !agent.jobs.includes(job)) continue;
    agent.jobs = agent.jobs.filter((it) => it !== job);
    tell(agent, world, ended);
  }
  tell(agent, world, { kind: "tick" });
  if (agent.isStarting === true && knowsWhetherBehind(agent.state, world.nowMs)) agent.isStarting = false;
  if (isServing(agent) && agent.trouble !== "no-room") for (const old of agent.quarantined) old.isSaved = true;
}

/** Returns the input that reports the effect's end, unless it goes on. */
function work(
  agent: Agent,
  world: Surroundings,
  job: SwitchEffect<Restore, Plan>,
): SwitchInput<Restore, Plan> | undefined {
  const { trouble } = agent;
  if (!agent.jobs.includes(job)) return undefined;
  if (job.kind === "switch") return takeSwitchStep(agent, world, job.restore);
  if (job.kind === "poll") return { kind: "polled", node: job.node, answer: poll(world, job) };
  if (trouble === "hang") return undefined;
  if (job.kind === "build") {
    if (trouble === "no-room" || trouble === "no-store") return { kind: "built", id: job.id, cause: trouble };
    agent.stage = ("plan" in job.target ? job.target.plan : job.target.restore).checkpoint;
    return { kind: "built", id: job.id, cause: undefined };
  }
  if (checkStore(agent, world)) return { kind: "looked" };
  return { kind: "looked", cause: "no restore", isEmpty: hasStore(agent) };
}

function poll(world: Surroundings, { node, generation }: { node: string; generation: number }): PollAnswer {
  const peer = must(
    world.agents.find((it) => it.node === node),
    "a peer",
  );
  if (peer.state === undefined) return peer.isDead ? "silent" : "exited";
  tell(peer, world, { kind: "asked", generation });
  return { generation: peer.live.generation, progress: progressForPeers(peer.state) };
}

function takeSwitchStep(agent: Agent, world: Surroundings, restore: Restore): SwitchInput<Restore, Plan> | undefined {
  const { step, trouble } = agent;
  agent.step = undefined;
  if (step === undefined) {
    if (!world.records.some(({ checkpoint }) => checkpoint === restore.checkpoint))
      throw new Error("an agent switches to a restore that is not committed");
    if (agent.stage !== restore.checkpoint) throw new Error("an agent closes its database without a finished stage");
    agent.step = "closed";
  } else if (step === "withdrawn" || (step === "closed" && trouble === "no-room")) {
    return { kind: "switched", cause: "cannot reopen" };
  } else if (step === "closed") {
    swap(agent, restore);
    agent.step = "swapped";
  } else if (trouble === "doom") {
    if (agent.live.hasWrites) throw new Error("a database with acknowledged writes is withdrawn");
    agent.live = must(agent.quarantined.pop(), "the old database");
    agent.step = "withdrawn";
  } else return { kind: "switched", cause: undefined };
  return undefined;
}
