/**
 * Plays a history of hosts, such as `crash b c; wait 2m; reuse b`, and keeps what is really true for the invariants. A scheduler writes each
 * machine as soon as its host's agent is ready.
 */
import { asAppError, assert, must, type RowWrite, type Write } from "@patina/base";
import { WHOLE_REGION } from "@patina/endpoints";
import type { Direction } from "../plan/fault.ts";
import { PERFECT_NETWORK } from "../plan/plan.ts";
import { HostWorld, type SimHost } from "./host-world.ts";
import { Invariants, type Truth, type TrueMachine } from "./invariants.ts";
import { SimRegistrars } from "./registrars.ts";

export interface HistoryOptions {
  readonly seed?: number;
  readonly hosts?: number;
  readonly routers?: number;
  readonly areProbesInconclusive?: boolean;
}

const [MINUTE_MS, HOUR_MS, DAY_MS] = [60_000, 3_600_000, 86_400_000];
const AUTO_REMOVE_SECONDS = 600;
const HOSTS_MAX = 8;
/** Long enough for every timer below ten minutes. */
const SETTLE_MS = 100_000;
/** What a wait skips after it has settled. Each skip is followed by time that is played. */
const SKIPS_MS: Readonly<Record<string, readonly number[]>> = {
  "2m": [],
  "20m": [18 * MINUTE_MS],
  "2h": [18 * MINUTE_MS, 2 * HOUR_MS],
  "2d": [18 * MINUTE_MS, 2 * DAY_MS],
  "5d": [18 * MINUTE_MS, DAY_MS + HOUR_MS, 4 * DAY_MS],
};

export class HostHistory {
  readonly world: HostWorld;
  readonly truth: Truth = {
    machines: [],
    offSinceMs: new Map(),
    retired: new Set(),
    copied: new Set(),
    wasReady: new Set(),
  };
  readonly invariants: Invariants;
  /** Machines that wait for their host's agent to be ready, and hosts that have booted. */
  readonly #unwritten = new Set<TrueMachine>();
  readonly #booted = new Set<SimHost>();
  readonly #registrars = new SimRegistrars();

  private constructor({ seed = 1, routers = 1, areProbesInconclusive = false }: HistoryOptions) {
    this.world = new HostWorld(seed, routers);
    this.world.areProbesInconclusive = areProbesInconclusive;
    this.invariants = new Invariants(this.world, this.truth);
    this.world.onSecond = () => {
      this.#schedule();
      this.#registrars.eachSecond(this.world.running);
      this.invariants.eachSecond();
    };
  }

  /** Runs `work` on a settled region with `auto-remove 10m`, in which each host has one machine. */
  static async with<T>(options: HistoryOptions, work: (history: HostHistory) => Promise<T>): Promise<T> {
    const history = new HostHistory(options);
    try {
      for (let n = 0; n < (options.hosts ?? 3); n++) history.#join(undefined, 0);
      await history.world.run(20_000);
      await history.#operate(async (it) => it.setAdminState(WHOLE_REGION, "auto-remove", AUTO_REMOVE_SECONDS));
      return await work(history);
    } finally {
      history.world.close();
    }
  }

  host(id: string): SimHost {
    return must(
      this.world.hosts.find((host) => host.id === id),
      `a host ${id}`,
    );
  }

  /** Returns false if one of the steps cannot happen now. */
  async play(steps: string): Promise<boolean> {
    for (const step of steps.split("; ")) {
      const [verb = "", ...words] = step.split(" ");
      if (!(await this.#take(verb, words))) return false;
    }
    return true;
  }

  async #take(verb: string, words: readonly string[]): Promise<boolean> {
    const [word = ""] = words;
    if (verb === "wait") await this.#wait(word);
    else if (verb === "add") return this.#mayJoin(0) && this.#join(undefined, 0);
    else if (verb === "block" || verb === "deafen") this.#block(verb, words);
    else if (verb === "pause") this.world.pause(this.host(word), Number.parseInt(words[1] ?? "") * 1000);
    else if (["heal", "firewall", "router", "slow", "lossy"].includes(verb)) this.#changeNetwork(verb, words);
    else {
      const hosts = words.flatMap((id) => this.world.hosts.filter((host) => host.id === id));
      if (hosts.length < words.length) return false;
      for (const host of hosts) if (!(await this.#act(verb, host))) return false;
    }
    return true;
  }

  /** `2m` and longer settle and check. Seconds, such as `3s`, only pass. */
  async #wait(span: string): Promise<void> {
    const skips = SKIPS_MS[span];
    assert(
      skips !== undefined || /^\d+s$/.test(span),
      `a wait takes seconds, or one of ${Object.keys(SKIPS_MS).join(", ")}`,
    );
    if (skips === undefined) return this.world.run(Number.parseInt(span) * 1000);
    for (const skipMs of [0, ...skips]) {
      this.world.skip(skipMs);
      await this.world.run(SETTLE_MS);
      await this.invariants.whenSettled();
    }
  }

  #changeNetwork(verb: string, [index = "0", sides = ""]: readonly string[]): void {
    const { hosts, routers, network } = this.world;
    if (verb === "slow") network.conditions = SLOW;
    else if (verb === "lossy") network.conditions = { ...PERFECT_NETWORK, lossProbability: 0.1 };
    else if (verb === "router")
      must(routers.all[Number(index)], "a router").sides = sides.match(/\d/g)?.map(Number) ?? [];
    else {
      for (const host of hosts) host.side = verb === "heal" ? 0 : host.index;
      if (verb === "heal") this.world.blocked = [];
      for (const host of hosts) host.apiSide = 0;
      for (const router of routers.all) router.sides = verb === "heal" ? [0] : "all";
      routers.areLinked = true;
    }
    this.world.rewire();
  }

  /** `block b c` closes gossip between two hosts, and `deafen b` drops all gossip on its way to one host. */
  #block(verb: string, ids: readonly string[]): void {
    const { world } = this;
    const [one = 0, other = 0] = ids.map((id) => this.host(id).index);
    const senders = verb === "block" ? [other] : world.hosts.map(({ index }) => index);
    const toOne = senders.map((from): Direction => [from, one]);
    world.blocked = [...world.blocked, ...toOne, ...(verb === "block" ? [[one, other] as const] : [])];
    world.rewire();
  }

  async #act(verb: string, host: SimHost): Promise<boolean> {
    const { world, truth } = this;
    const { process } = host;
    if (truth.retired.has(host) && verb !== "reuse") return false;
    switch (verb) {
      case "cut":
      case "site":
        return this.#cut(host, verb === "site");
      case "wall":
        return this.#wall(host);
      case "stall":
        return (host.isStalled = true);
      case "unstall":
        world.unstall(host);
        return true;
      case "crash":
        return !truth.offSinceMs.has(host) && this.#powerOff(host);
      case "stop":
        if (process !== undefined) world.stop(host, true);
        return process !== undefined;
      case "shutdown":
        return process !== undefined && this.#shutDown(host);
      case "start":
        if (process !== undefined) return false;
        if (truth.offSinceMs.delete(host)) this.#booted.add(host);
        world.start(host);
        return true;
      case "reuse":
        return this.#mayJoin(0, host.worker) && this.#join(host.worker, 0);
      case "reimage":
      case "wipe":
        return this.#reimage(host, verb === "reimage");
      case "clone":
        return this.#clone(host);
      case "hand":
        return this.#handTo(host);
      case "register":
      case "abandon":
      case "fail":
      case "fill":
      case "free":
        return this.#registrars.act(verb, host);
      default:
        return this.#order(verb, host);
    }
  }

  /** A site takes the second router with it. */
  #cut(host: SimHost, isSite: boolean): boolean {
    const { routers } = this.world;
    const [first, second] = routers.all;
    if (isSite && (first === undefined || second === undefined)) return false;
    host.side = isSite || host.side === 0 ? 1 : 0;
    host.apiSide = host.side;
    if (isSite && first && second) [first.sides, second.sides, routers.areLinked] = [[0], [1], false];
    this.world.rewire();
    return true;
  }

  /** A firewall closes gossip at this host alone. */
  #wall(host: SimHost): true {
    host.side = HOSTS_MAX + host.index;
    for (const router of this.world.routers.all) router.sides = "all";
    this.world.rewire();
    return true;
  }

  #powerOff(host: SimHost): true {
    if (host.process !== undefined) this.world.stop(host, false);
    if (!this.truth.offSinceMs.has(host)) this.truth.offSinceMs.set(host, this.world.nowMs);
    return true;
  }

  async #shutDown(host: SimHost): Promise<true> {
    const { parts, nodeId } = must(host.process, "a running agent");
    if (parts.ownName.writeRefusalError === undefined && host.disk.isFull !== true)
      await this.#await(parts.lifeCycle.setAdminState(host.worker, "shutdown", nodeId));
    this.world.stop(host, true);
    return this.#powerOff(host);
  }

  /** A signer on that side must run, and refuses a name whose agent it hears. */
  #mayJoin(side: number, worker?: string, except?: SimHost): boolean {
    const peers = this.world.running.filter((it) => it.side === side && it !== except);
    return (
      this.world.hosts.length < HOSTS_MAX &&
      peers.some((it) => it.process.isReady) &&
      peers.every((it) => it.worker !== worker)
    );
  }

  #join(worker: string | undefined, side: number): true {
    const host = this.world.add(worker, side);
    this.#unwritten.add(this.#newMachine(host));
    this.world.start(host);
    return true;
  }

  /** The host gets a new disk and certificate, and its machines run on. */
  #reimage(host: SimHost, writesAgain: boolean): boolean {
    if (!this.#mayJoin(host.side, host.worker, host)) return false;
    this.#powerOff(host);
    this.truth.retired.add(host);
    const next = this.world.add(host.worker, host.side);
    for (const machine of this.truth.machines.filter((it) => it.host === host && it.status !== "void")) {
      Object.assign(machine, { host: next, status: "orphan" });
      if (writesAgain) this.#unwritten.add(machine);
    }
    this.world.start(next);
    return true;
  }

  /** A signer refuses the copy of a host that it hears. */
  #clone(host: SimHost): boolean {
    if (!this.#mayJoin(0, host.worker) || !this.truth.wasReady.has(host)) return false;
    this.truth.copied.add(host.worker);
    const copy = this.world.add(host.worker, 0, host);
    this.#unwritten.add(this.#newMachine(copy));
    this.world.start(copy);
    return true;
  }

  async #handTo(host: SimHost): Promise<boolean> {
    const peers = this.world.running.filter(({ side }) => side === host.side);
    const giver = peers.find(
      (it) => it.worker !== host.worker && it.process.isReady && !it.process.parts.ownName.writeRefusalError,
    );
    const isOutranked = peers.some((it) => it.worker === host.worker && it.index < host.index);
    if (giver === undefined || host.process?.replica.may("update-records") !== true || isOutranked) return false;
    // An elder that has just crashed still counts as heard.
    const { workers } = host.process.parts;
    const isContested = workers.olderNodes.some((node) => ["up", "waiting", "awaited"].includes(workers.stateOf(node)));
    const machine = this.#newMachine(host);
    const handoffs = [{ table: "machines", key: [machine.id], to: host.worker }];
    for (const write of [writeOf(machine, giver.worker), { kind: "handoffs", handoffs } as const])
      await this.#await(giver.process.write(write));
    const isRival = (it: SimHost): boolean => it !== host && it.worker === host.worker && it.side !== host.side;
    machine.status = isContested || this.world.hosts.some(isRival) ? "disputed" : "written";
    return true;
  }

  async #order(verb: string, { worker }: SimHost): Promise<boolean> {
    const own = this.truth.machines.filter(({ host }) => host.worker === worker);
    const isDone = await this.#operate(async (lifeCycle) => {
      lifeCycle.assertKnown(worker);
      if (verb === "drain") return lifeCycle.setAdminState(worker, "drain", undefined);
      if (verb === "remove") return lifeCycle.remove(worker);
      assert(verb === "adopt" || verb === "resume", `${verb} is a step`);
      if (verb === "adopt") await lifeCycle.requestAdoption(worker);
      return lifeCycle.resume(worker);
    });
    // The operator answers for what these orders do to rows.
    if (isDone && verb === "remove") for (const machine of own) machine.status = "void";
    if (isDone && verb === "adopt") this.invariants.noteAdoption(worker);
    return isDone;
  }

  /** At an agent of the first side. Returns false if it refuses. */
  async #operate(
    work: (lifeCycle: NonNullable<SimHost["process"]>["parts"]["lifeCycle"]) => Promise<unknown>,
  ): Promise<boolean> {
    const at = this.world.running.find(({ side, process }) => side === 0 && process.isReady);
    const working =
      at &&
      work(at.process.parts.lifeCycle).then(
        () => true,
        (thrown: unknown) =>
          ["bad-request", "member-unknown"].includes(asAppError(thrown).code) ? false : Promise.reject(thrown as Error),
      );
    return working === undefined ? false : this.#await(working);
  }

  /** Lets virtual time pass until the work is done. */
  async #await<T>(work: Promise<T>): Promise<T> {
    const done: unknown[] = [];
    void work.catch(() => undefined).then(() => done.push(true));
    while (done.length === 0) await this.world.run(200);
    return work;
  }

  #newMachine(host: SimHost): TrueMachine {
    const number = this.truth.machines.filter(({ id }) => id.startsWith(host.id)).length + 1;
    const machine: TrueMachine = { id: `${host.id}${number}`, host, status: "unwritten" };
    this.truth.machines.push(machine);
    return machine;
  }

  #schedule(): void {
    for (const host of this.world.running) {
      const { process, worker } = host;
      if (!process.isReady) continue;
      const { writeRefusalError: refusal } = process.parts.ownName;
      if (refusal !== undefined && !this.truth.wasReady.has(host) && !this.truth.copied.has(worker))
        this.invariants.violated("ready", `${host.id} became ready, and refuses writes: ${refusal.message}`);
      this.truth.wasReady.add(host);
      if (refusal !== undefined) continue;
      if (this.#booted.delete(host))
        process.parts.lifeCycle.clearAdminState(worker, ["shutdown"]).catch(() => this.#booted.add(host));
      for (const machine of [...this.#unwritten].filter((it) => it.host === host && it.status !== "void")) {
        this.#unwritten.delete(machine);
        void process.write(writeOf(machine, worker)).then((outcome) => outcome.ok && (machine.status = "written"));
      }
    }
  }
}

const SLOW = { ...PERFECT_NETWORK, delayMinMs: 20, delayMaxMs: 150, lossProbability: 0.01 };

function writeOf({ id }: TrueMachine, worker: string): Write {
  const row: RowWrite = {
    table: "machines",
    values: { id, app: "web", worker, state: "started", address: `${id}:80` },
  };
  return { kind: "rows", rows: [row] };
}
