/** What must hold in every history of hosts, judged by what really runs. `ops/guide/inside/hosts.md` has the limits. */
import { ROLL_CALL } from "@patina/endpoints";
import type { HostWorld, SimHost } from "./host-world.ts";
import type { Running } from "./routers.ts";

export interface TrueMachine {
  readonly id: string;
  host: SimHost;
  /**
   * `orphan`: its host has a new disk, and has not written it again. `disputed`: it was handed to a name while two hosts
   * seemed to have it. `void`: an operator has overruled its row.
   */
  status: "unwritten" | "written" | "orphan" | "disputed" | "void";
}

export interface Truth {
  readonly machines: TrueMachine[];
  /** Hosts without power. */
  readonly offSinceMs: Map<SimHost, number>;
  /** Hosts that live on under another disk. */
  readonly retired: Set<SimHost>;
  /** Names of which a host was copied. A copy passes for its original. */
  readonly copied: Set<string>;
  readonly wasReady: Set<SimHost>;
}

export type Invariant =
  | "served"
  | "reported"
  | "dead"
  | "revived"
  | "kept"
  | "drained"
  | "ready"
  | "agreed"
  | "quiet"
  | "one-sided";
type Agent = SimHost & Running;

/** No agent has anything to write for this long, once all has settled. */
const QUIET_MS = 5000;

export class Invariants {
  readonly violations: string[] = [];
  readonly #world: HostWorld;
  readonly #truth: Truth;
  /** By `AGENT MACHINE`, for dead machines that a settled agent has hidden: since when the host has been off. */
  readonly #hidden = new Map<string, number>();
  /** By process, the dead machines that it has hidden while it reached a router, each with the time since which the host has been off. */
  readonly #witnessed = new WeakMap<object, Map<string, number>>();
  readonly #readyProcesses = new WeakSet<object>();
  /** One side of a cut has been without routers, so the other may rightly have dropped its rows. */
  #wasUnwitnessed = false;

  constructor(world: HostWorld, truth: Truth) {
    this.#world = world;
    this.#truth = truth;
  }

  violated(invariant: Invariant, text: string): void {
    if (!this.violations.includes(`${invariant}: ${text}`)) this.violations.push(`${invariant}: ${text}`);
  }

  /** The operator answers for the machines that an adoption may revive. */
  noteAdoption(worker: string): void {
    for (const machine of this.#truth.machines) {
      const isUnsure = machine.status !== "written" || this.#truth.offSinceMs.has(machine.host);
      if (machine.host.worker === worker && isUnsure) machine.status = "void";
    }
  }

  eachSecond(): void {
    for (const { id, process } of this.#world.running) {
      if (this.#readyProcesses.has(process) && process.replica.may("be-ready") && !process.isReady)
        this.violated("ready", `${id} was ready, and no longer is`);
      if (process.isReady) this.#readyProcesses.add(process);
    }
    for (const agent of this.#world.running) this.#checkWitnessed(agent);
    for (const { id, host, status } of this.#truth.machines) {
      const offMs = this.#truth.offSinceMs.get(host);
      if (offMs === undefined || status === "void" || this.#truth.copied.has(host.worker)) continue;
      for (const { id: at, process } of this.#world.running)
        if (this.#hidden.get(`${at} ${id}`) === offMs && process.isReady && process.passing().includes(id))
          this.violated("revived", `the dead ${id} passes again at ${at}`);
    }
  }

  async whenSettled(): Promise<void> {
    const headsOf = (): string =>
      this.#world.running.map(({ process: { database } }) => database.holdings().get(database.origin)?.head).join();
    const before = headsOf();
    await this.#world.run(QUIET_MS);
    if (headsOf() !== before && this.#truth.copied.size === 0) this.violated("quiet", "agents go on writing");
    const agents = this.#world.running.filter(({ process }) => process.replica.may("serve"));
    for (const agent of agents) {
      const passing = agent.process.passing();
      for (const machine of this.#truth.machines) this.#checkMachine(agent, machine, passing.includes(machine.id));
      const peer = agents.find(({ side }) => side === agent.side);
      const other = this.#isBlind(agent) || this.#truth.copied.size > 0 ? passing : peer?.process.passing();
      if (other?.join() !== passing.join())
        this.violated("agreed", `${agent.id} and ${peer?.id} list different machines`);
    }
  }

  /** While a router answers, a dead host's machines never pass again, however recently the host was declared dead. */
  #checkWitnessed({ id: at, process, side }: Agent): void {
    if (this.#world.routers.reaching(side).length === 0) return void this.#witnessed.delete(process);
    const hidden = this.#witnessed.get(process) ?? new Map<string, number>();
    this.#witnessed.set(process, hidden);
    for (const { id, host, status } of this.#truth.machines) {
      const offMs = this.#truth.offSinceMs.get(host);
      if (offMs === undefined || status !== "written" || this.#truth.copied.has(host.worker)) continue;
      const state = process.parts.workers.stateOf(host.disk.nodeId);
      // A router still names a host for a moment after its last call.
      if (state === "silent" && this.#world.nowMs - offMs > ROLL_CALL.heardMs + ROLL_CALL.validMs)
        hidden.set(id, offMs);
      else if (state === "doubted" && hidden.get(id) === offMs && process.passing().includes(id))
        this.violated("revived", `the dead ${id} passes again at ${at}, although a router answers`);
    }
  }

  /** It hears neither half of its region nor a router, and its probes prove nothing, so it keeps what passed. */
  #isBlind({ process, side }: Agent): boolean {
    const { areProbesInconclusive, routers } = this.#world;
    return process.isMinority && areProbesInconclusive && routers.reaching(side).length === 0;
  }

  #checkMachine(agent: Agent, machine: TrueMachine, passes: boolean): void {
    const { id, host, status } = machine;
    const { database } = agent.process;
    const { drain, removal } = database.orders.of(host.worker);
    if (passes && drain !== undefined) this.violated("drained", `${id} passes at ${agent.id} under a drain`);
    if (status === "void" || status === "unwritten" || this.#truth.copied.has(host.worker)) return;
    const hasRow = database.read("SELECT 1 FROM machines WHERE id = ?", [id]).length > 0;
    const offMs = this.#truth.offSinceMs.get(host);
    if (offMs !== undefined) {
      if (!passes && hasRow) this.#hidden.set(`${agent.id} ${id}`, offMs);
      else if (passes && !this.#isBlind(agent) && status !== "disputed")
        this.violated("dead", `the dead ${id} passes at ${agent.id}`);
      return;
    }
    if (host.process === undefined || removal !== undefined || status === "orphan") return;
    if (host.side !== agent.side) return this.#checkAcrossCut(agent, machine, passes, hasRow);
    if (!hasRow) return this.violated("kept", `the row of ${id} is gone at ${agent.id}`);
    if (passes || drain !== undefined) return;
    const peers = this.#world.running.filter(({ side }) => side === agent.side);
    const hasRival = peers.some((it) => it !== host && it.worker === host.worker);
    if (status === "written" && !hasRival) this.violated("served", `${id} runs, and gets no traffic at ${agent.id}`);
    else if (peers.every(({ process }) => process.problems().length === 0))
      this.violated("reported", `status passes, and ${id} gets no traffic`);
  }

  #checkAcrossCut(
    { id: at, process, side, apiSide }: Agent,
    { id, host }: TrueMachine,
    passes: boolean,
    hasRow: boolean,
  ): void {
    const { routers } = this.#world;
    const { members, orders } = process.database;
    const absenceIn = orders.of(host.worker)[`absence/${host.disk.nodeId}`]?.detail;
    const ownAbsence = host.process?.database.orders.of(process.database.owners.self.worker)[
      `absence/${process.nodeId}`
    ]?.detail;
    const isDividedSince = routers.reaching(side).length > 0 && routers.reaching(host.side).length > 0;
    if (isDividedSince && [absenceIn, ownAbsence].every((it) => it?.droppedIn !== undefined) && !this.#wasUnwitnessed)
      this.violated("one-sided", `${at} and ${host.id} have dropped each other's rows`);
    this.#wasUnwitnessed ||= !isDividedSince;
    const shareRouter = routers.reaching(side).some((router) => router.reaches(host.side));
    const isUnrecorded = members.voters().includes(host.disk.nodeId);
    const isHeld = Object.keys(orders.of(host.worker)).some((kind) => kind === "drain" || kind === "shutdown");
    const isOnlyName = this.#world.hosts.every((it) => it === host || it.worker !== host.worker);
    const isDue = process.isMinority && host.process?.isMinority === true && shareRouter && isUnrecorded && isOnlyName;
    if (!hasRow || isHeld || passes) return;
    if (isDue) this.violated("served", `${at} hides ${id}, although a router hears its host`);
    const isProbed =
      process.isMinority && !this.#world.areProbesInconclusive && members.roster().includes(host.disk.nodeId);
    if (isProbed && apiSide === host.apiSide && isOnlyName)
      this.violated("served", `${at} hides ${id}, although its host replies at the API port`);
  }
}
