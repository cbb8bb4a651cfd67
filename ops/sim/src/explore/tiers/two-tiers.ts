/**
 * A few regions with their publishers, and two global agents, in virtual time. Publishers, admission and maps are the production
 * classes. Everything waits in `due` as plain data, so that a world can be copied at any moment.
 *
 *   steps ─► machines ─► Publisher ─► request ─► Core ─► answer ─► Publisher
 *                                     └ a trap may hold, lose or repeat it
 */
import { type Hlc, HlcClock, hlcFromMs, must, type Now, rendezvous, unreachable } from "@patina/base";
import { Publisher, type PublisherEffect, type PublisherInput, testPublisherConfig } from "@patina/publisher";
import { answerAudit } from "../../tiers/global/answer-audit.ts";
import type { IndexState } from "../../tiers/global/index-table.ts";
import { Core } from "./core.ts";
import { apiOf, ExploredView, type Machine, MachineRows } from "./region-view.ts";

const START_MS = 1_000_000;
export const WALL_MS = 1_800_000_000_000;
const EVENTS_MAX = 100_000;
const TRAVEL_MS = 1;
const ANSWER_WITHIN_MS = 400;
const COMPARE_AFTER_MS = 200;
/** After this time without a peer, an agent considers its data complete. */
const ALONE_AFTER_MS = 1500;
/** The global tier refuses requests, and agents delay changes, whose time is this far off. */
const CLOCK_ERROR_MAX_MS = 60_000;
const CORES = 2;

type Asked = Extract<PublisherEffect, { kind: "send" | "heartbeat" | "read-sums" | "read-index" | "read-standing" }>;

/** A message between a publisher and a global agent. `life` is that of the publisher's process. */
export interface Message {
  readonly kind: "request" | "answer";
  readonly agent: string;
  readonly life: number;
  readonly call: number;
  readonly core: number;
  readonly asked: Asked;
  readonly sentMs: number;
  /** Answers only; undefined for a refusal. */
  readonly input?: PublisherInput | "taken" | undefined;
}

type Due =
  | Message
  | { readonly kind: "timer"; readonly agent: string; readonly life: number; readonly input: PublisherInput }
  | { readonly kind: "late"; readonly agent: string; readonly life: number; readonly call: number }
  | { readonly kind: "compare"; readonly agent: string; readonly life: number }
  | { readonly kind: "join-cores" };

interface Scheduled {
  readonly atMs: number;
  /** Orders events of the same time. */
  readonly turn: number;
  readonly event: Due;
}

export interface Agent {
  readonly name: string;
  readonly region: string;
  readonly generation: number;
  rows: MachineRows;
  /** Undefined while the process is down, like `publisher`. */
  view: ExploredView | undefined;
  publisher: Publisher | undefined;
  clock: HlcClock;
  /** Numbers the processes, so that messages of an earlier one are dropped. */
  life: number;
  startedMs: number;
  /** What each open call gives to the publisher if it fails. */
  readonly failures: Map<number, PublisherInput>;
  /** How far its wall clock is ahead. */
  aheadMs: number;
  /** Neither sends changes nor receives any. */
  isDeaf: boolean;
  /** A copy of its disk that was saved earlier. */
  saved: MachineRows | undefined;
  /** `straggler`: runs on although its region was restored. `retired`: ended with the restore. */
  standing: "member" | "straggler" | "retired";
}

/** What happens to the next message of a kind. */
export interface Trap {
  readonly fate: "hold" | "lose" | "twice";
  readonly what: string;
}

export class TwoTiers {
  nowMs = START_MS;
  agents: Agent[] = [];
  cores: Core[] = [];
  due: Scheduled[] = [];
  held: Message[] = [];
  traps: Trap[] = [];
  turns = 0;
  /** The global agents do not hear each other. */
  areCoresApart = false;
  /** The first agent of each region is cut off from the others of its region. */
  isRegionApart = false;
  definition = 1;
  hidden: string | undefined;
  /** By region. */
  generations: Readonly<Record<string, number>> = {};
  backup: MachineRows | undefined;
  /** How often each kind of step was taken. */
  used: Readonly<Record<string, number>> = {};
  /** Since when each app runs at every agent of its region, by region and app. */
  runningSinceMs = new Map<string, number>();
  problems: readonly string[] = [];
  reached = new Set<string>();

  constructor(regions: number, agentsPerRegion: number) {
    this.cores = Array.from({ length: CORES }, (_, i) => new Core(i));
    for (const region of ["iad", "fra"].slice(0, regions)) {
      this.generations = { ...this.generations, [region]: 1 };
      for (let i = 0; i < agentsPerRegion; i++) this.addAgent(region, new MachineRows());
    }
    this.later(COMPARE_AFTER_MS, { kind: "join-cores" });
  }

  get regions(): readonly string[] {
    return Object.keys(this.generations);
  }

  now(aheadMs = 0): Now {
    return { monotonicMs: this.nowMs, wallMs: WALL_MS + this.nowMs + aheadMs };
  }

  /** The agents of the region's present generation. */
  membersOf(region: string): readonly Agent[] {
    return this.agents.filter((agent) => agent.region === region && agent.standing === "member");
  }

  addAgent(region: string, rows: MachineRows): void {
    const generation = must(this.generations[region], "a region");
    const agent: Agent = {
      name: `${region}-${generation}-${this.agents.length}`,
      region,
      generation,
      rows,
      ...{
        view: undefined,
        publisher: undefined,
        clock: new HlcClock(),
        life: 0,
        startedMs: 0,
        failures: new Map<number, PublisherInput>(),
      },
      ...{ aheadMs: 0, isDeaf: false, saved: undefined, standing: "member" },
    };
    this.agents.push(agent);
    this.start(agent);
  }

  start(agent: Agent): void {
    const { name, generation, rows } = agent;
    const view = new ExploredView(name, rows);
    Object.assign(view, { hidden: this.hidden, definition: this.definition });
    agent.life = ++this.turns;
    agent.startedMs = this.nowMs;
    agent.failures.clear();
    agent.clock = new HlcClock(rows.high);
    agent.view = view;
    agent.publisher = new Publisher({ view, generation, globals: this.cores.length, config: testPublisherConfig });
    this.tellMembers(agent);
    this.give(agent, { kind: "start" });
    this.later(COMPARE_AFTER_MS, { kind: "compare", agent: name, life: agent.life });
  }

  stop(agent: Agent): void {
    Object.assign(agent, { view: undefined, publisher: undefined, life: 0 });
    this.tellMembers();
  }

  /** Tells every agent which peers it sees. The publisher of `starting` does not run yet. */
  tellMembers(starting?: Agent): void {
    for (const agent of this.agents) {
      if (agent.view === undefined) continue;
      agent.view.peers = this.peersOf(agent).map((peer) => {
        const state = peer.view !== undefined && !this.areApart(agent, peer) ? "alive" : "dead";
        return { nodeId: peer.name, api: apiOf(peer.name), state };
      });
      if (agent !== starting) this.give(agent, { kind: "region-changed" });
    }
  }

  peersOf({ name, region, generation }: Agent): readonly Agent[] {
    return this.agents.filter((peer) => peer.name !== name && peer.region === region && peer.generation === generation);
  }

  /** Writes a machine at this agent. Its peers hear of it at once, unless they are deaf or cut off. */
  write(agent: Agent, machine: Omit<Machine, "hlc">): void {
    const hlc = agent.clock.tick(this.now(agent.aheadMs).wallMs);
    this.take(agent, [{ ...machine, hlc }]);
    for (const peer of this.peersOf(agent)) if (this.hears(peer, agent)) this.takeFrom(agent, peer);
  }

  /** Changes the schema's view, which then leaves out `hidden`. */
  define(hidden: string | undefined): void {
    this.hidden = hidden;
    this.definition++;
    for (const { view } of this.agents) Object.assign(view ?? {}, { hidden, definition: this.definition });
    for (const agent of this.agents) this.give(agent, { kind: "region-changed" });
  }

  /** Both agents exchange what they have. Returns false if the agent has no peer to hear. */
  compare(agent: Agent): boolean {
    const peer = this.peersOf(agent).find((each) => this.hears(each, agent));
    if (peer === undefined || agent.view === undefined) return false;
    this.takeFrom(peer, agent);
    this.takeFrom(agent, peer);
    agent.view.mayPublish = true;
    return true;
  }

  joinCores(): void {
    if (this.areCoresApart) return;
    for (const core of this.cores) {
      for (const other of this.cores) if (other !== core) core.join(other.table.states());
    }
    for (const core of this.cores) core.hasSynced = true;
  }

  give(agent: Agent, input: PublisherInput): void {
    const { publisher, aheadMs } = agent;
    if (publisher === undefined) return;
    for (const effect of publisher.handle(input, this.now(aheadMs))) this.perform(agent, effect);
  }

  later(afterMs: number, event: Due): void {
    this.due.push({ atMs: this.nowMs + afterMs, turn: ++this.turns, event });
  }

  pass(forMs: number): void {
    const endMs = this.nowMs + forMs;
    for (let events = 0; ; events++) {
      let next: Scheduled | undefined;
      for (const each of this.due) if (next === undefined || isBefore(each, next)) next = each;
      if (next === undefined || next.atMs > endMs) break;
      if (events > EVENTS_MAX) throw new Error("a loop that never rests");
      this.due.splice(this.due.indexOf(next), 1);
      this.nowMs = next.atMs;
      this.happen(next.event);
    }
    this.nowMs = endMs;
  }

  private hears(peer: Agent, agent: Agent): boolean {
    if (peer.view === undefined || agent.view === undefined) return false;
    return !peer.isDeaf && !agent.isDeaf && !this.areApart(agent, peer);
  }

  private areApart(agent: Agent, peer: Agent): boolean {
    const first = this.membersOf(agent.region)[0];
    return this.isRegionApart && (agent === first || peer === first);
  }

  private takeFrom(from: Agent, to: Agent): void {
    const latest: Hlc = hlcFromMs(this.now(to.aheadMs).wallMs + CLOCK_ERROR_MAX_MS);
    this.take(
      to,
      [...from.rows.machines.values()].filter(({ hlc }) => hlc <= latest),
    );
  }

  private take(agent: Agent, machines: readonly Machine[]): void {
    const apps = agent.rows.merge(machines);
    agent.clock.observe(agent.rows.high);
    if (apps.length > 0) this.give(agent, { kind: "touched", apps });
  }

  private perform(agent: Agent, effect: PublisherEffect): void {
    const { name, life } = agent;
    switch (effect.kind) {
      case "wake":
        return this.later(effect.afterMs, {
          kind: "timer",
          agent: name,
          life,
          input: { kind: "wake", timer: effect.timer },
        });
      case "send":
      case "heartbeat":
      case "read-sums":
      case "read-index":
      case "read-standing":
        return this.ask(agent, effect);
      case "held":
        if (effect.apps > 0) this.reached.add("the brake held withdrawals");
        return;
      case "repair":
        this.reached.add(effect.missing > 0 ? "an audit found a row missing" : "an audit found a ghost");
        return;
      case "role":
        return;
      case "unreadable":
      case "refused":
        throw new Error(`${name} says ${effect.kind} of ${effect.app}`);
      default:
        return unreachable(effect);
    }
  }

  private ask(agent: Agent, asked: Asked): void {
    const { name, life, region, aheadMs } = agent;
    const call = ++this.turns;
    const order = rendezvous(
      region,
      this.cores.map(({ index }) => String(index)),
    );
    agent.failures.set(call, failureOf(asked));
    this.later(ANSWER_WITHIN_MS, { kind: "late", agent: name, life, call });
    const sentMs = this.now(aheadMs).wallMs;
    this.travel({ kind: "request", agent: name, life, call, core: Number(order[asked.to]), asked, sentMs });
  }

  private travel(message: Message): void {
    const what = `${message.asked.kind}${message.kind === "answer" ? "-answer" : ""}`;
    const trap = this.traps.find((each) => each.what === what);
    this.traps = this.traps.filter((each) => each !== trap);
    if (trap?.fate === "hold" || trap?.fate === "twice") this.held.push(message);
    if (trap === undefined || trap.fate === "twice") this.later(TRAVEL_MS, message);
  }

  private happen(event: Due): void {
    if (event.kind === "request") return this.serve(event);
    if (event.kind === "join-cores") return this.joinCores();
    const agent = this.agents.find(({ name }) => name === event.agent);
    if (agent === undefined || agent.life !== event.life) return;
    if (event.kind === "timer") return this.give(agent, event.input);
    if (event.kind === "compare") return this.compareSoon(agent, event);
    const failure = agent.failures.get(event.call);
    if (failure === undefined) return; // The call is over.
    agent.failures.delete(event.call);
    const input = event.kind === "late" ? failure : (event.input ?? failure);
    if (input !== "taken") this.give(agent, input);
  }

  /** Repeats until the agent has found a peer, or has been alone for long enough. */
  private compareSoon(agent: Agent, event: Extract<Due, { kind: "compare" }>): void {
    const { view, startedMs } = agent;
    if (view === undefined || this.compare(agent)) return;
    const isAlone = view.peers.every(({ state }) => state === "dead");
    if (isAlone && this.nowMs - startedMs >= ALONE_AFTER_MS) view.mayPublish = true;
    else this.later(COMPARE_AFTER_MS, event);
  }

  /** A global agent handles a request. */
  private serve(request: Message): void {
    const core = must(this.cores[request.core], "a global agent");
    const agent = must(
      this.agents.find(({ name }) => name === request.agent),
      "an agent",
    );
    this.travel({ ...request, kind: "answer", input: this.answerOf(core, agent, request) });
  }

  private answerOf(core: Core, { region, generation }: Agent, { asked, sentMs }: Message): Message["input"] {
    const now = this.now();
    const what = { holder: region, region, generation };
    if (asked.kind === "read-sums" || asked.kind === "read-index")
      return answerAudit({ memoryIndex: core.memoryIndex, table: core.table }, region, asked);
    if (asked.kind === "read-standing") return { kind: "standing", standing: core.standingOf(region, generation, now) };
    if (Math.abs(sentMs - now.wallMs) > CLOCK_ERROR_MAX_MS) return undefined; // The signature is too old or too new.
    const outcome =
      asked.kind === "send"
        ? core.publish(what, asked.rows, now)
        : core.heartbeat({ ...what, sentMs }, asked.beat, now);
    if ("code" in outcome) {
      this.reached.add(`refused: ${outcome.code}`);
      return undefined;
    }
    this.spread(core, outcome);
    return asked.kind === "send" ? { kind: "sent" } : "taken";
  }

  private spread(from: Core, states: readonly IndexState[]): void {
    if (!this.areCoresApart) for (const core of this.cores) if (core !== from) core.join(states);
  }
}

function isBefore(a: Scheduled, b: Scheduled): boolean {
  return a.atMs !== b.atMs ? a.atMs < b.atMs : a.turn < b.turn;
}

function failureOf({ kind, to }: Asked): PublisherInput {
  if (kind === "send") return { kind: "send-failed" };
  if (kind === "read-sums" || kind === "read-index") return { kind: "index-failed" };
  return { kind: kind === "heartbeat" ? "heartbeat-failed" : "standing-failed", to };
}
