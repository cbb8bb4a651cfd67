/** A region whose hosts come and go, in virtual time and with the production timers. Hours and days are skipped, as in tests with real agents. */
import { copyFileSync, existsSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { type Now, Rng } from "@patina/base";
import { type AskHost, HOST_PROBES, ROLL_CALL } from "@patina/endpoints";
import type { NodeEffect, NodeInput } from "@patina/replication";
import { emptyDatabase } from "../machine/empty-database.ts";
import { addressOf, hexDigits, indexOfAddress } from "../machine/machine.ts";
import { SCRATCH_DIR } from "../machine/scratch.ts";
import { Streams } from "../network/streams.ts";
import { VirtualNetwork } from "../network/virtual-network.ts";
import type { Direction } from "../plan/fault.ts";
import { PERFECT_NETWORK } from "../plan/plan.ts";
import { EventQueue } from "../world/event-queue.ts";
import { type HostDisk, HostProcess, REGION_SCHEMA } from "./host-process.ts";
import { type Running, SimRouters, SimWitness } from "./routers.ts";

export interface SimHost {
  /** `a`, `b`, … in the order of their coming. */
  readonly id: string;
  readonly index: number;
  readonly worker: string;
  readonly address: string;
  readonly disk: HostDisk;
  /** Hosts gossip only with those on their own side. */
  side: number;
  /** The same for the API port. It differs from `side` behind a firewall that blocks only gossip. */
  apiSide: number;
  /** Its process handles nothing until this time, as if its virtual machine were suspended. */
  pausedUntilMs?: number;
  /** Its datagrams arrive, and nothing that it sends over a stream does, much as behind a wrong MTU. */
  isStalled?: boolean;
  /** Counts its processes. Inputs for an earlier one are dropped. */
  life: number;
  process: HostProcess | undefined;
}

const EPOCH_MS = 1_800_000_000_000;
const HEARTBEAT_SECONDS = 5;
const PROBE_MS = 5;
/** The longest chain of promises between an outcome and the next write. */
const PROMISE_TURNS = 30;

export class HostWorld {
  readonly hosts: SimHost[] = [];
  readonly routers: SimRouters;
  readonly network: VirtualNetwork;
  /** The directions in which gossip is blocked between hosts of one side. */
  blocked: readonly Direction[] = [];
  /** Probes of the API port prove nothing, as if the region were too large for them. */
  areProbesInconclusive = false;
  /** Runs after each second. */
  onSecond: () => void = () => undefined;
  readonly #rng: Rng;
  readonly #home = mkdtempSync(join(SCRATCH_DIR, "patina-sim-hosts-"));
  readonly #queue = new EventQueue<() => void>();
  readonly #streams: Streams;
  readonly #witnesses = new Map<HostProcess, SimWitness>();
  #queueMs = 0;
  #skippedMs = 0;
  #mayHavePromises = false;

  constructor(seed: number, routers: number) {
    this.#rng = new Rng(seed);
    this.routers = new SimRouters(routers);
    this.network = new VirtualNetwork(this.#rng.fork(), PERFECT_NETWORK);
    this.#streams = new Streams(this.network, ({ node, life }, atMs, input, isStillOpen) =>
      this.#deliver(node, life, atMs, input, isStillOpen),
    );
    this.#tick(1);
  }

  get nowMs(): number {
    return this.#queueMs + this.#skippedMs;
  }

  get running(): (SimHost & Running)[] {
    return this.hosts.filter((host): host is SimHost & Running => host.process !== undefined);
  }

  /** A stopped host with an empty disk, or with a copy of another host's. */
  add(worker: string | undefined, side: number, original?: SimHost): SimHost {
    const index = this.hosts.length;
    const id = String.fromCharCode("a".charCodeAt(0) + index);
    const path = join(this.#home, `${id}.db`);
    if (original === undefined) writeFileSync(path, emptyDatabase(REGION_SCHEMA));
    for (const ending of original === undefined ? [] : ["", "-wal"])
      if (existsSync(`${original?.disk.path}${ending}`)) copyFileSync(`${original?.disk.path}${ending}`, path + ending);
    const disk = { nodeId: hexDigits(this.#rng, 32), remembered: [], silent: [], ...original?.disk, path };
    const host = {
      id,
      index,
      worker: worker ?? id,
      address: addressOf(index),
      disk,
      side,
      apiSide: this.hosts.find((it) => it.side === side)?.apiSide ?? side,
      life: 0,
      process: undefined,
    };
    this.hosts.push(host);
    this.rewire();
    return host;
  }

  start(host: SimHost, seedHosts: readonly SimHost[] = this.hosts): void {
    const { index, disk, worker, address } = host;
    const life = ++host.life;
    const now = (): Now => ({ monotonicMs: this.nowMs, wallMs: Math.floor(EPOCH_MS + this.nowMs) });
    const witness = new SimWitness(() => this.nowMs);
    const seeds = seedHosts.flatMap((it) => (it === host ? [] : it.address));
    const give = (input: NodeInput): void => this.#deliver(index, life, this.#queueMs, input);
    const [rng, askHost] = [this.#rng.fork(), this.#probesOf(host)];
    host.process = new HostProcess({ disk, worker, address, seeds, rng, now, witness, askHost, give });
    this.#witnesses.set(host.process, witness);
    this.#handle(host, { kind: "start" });
    host.process.parts.start();
  }

  #probesOf(host: SimHost): AskHost {
    return (node, onResult) => {
      const isReached = (it: SimHost): boolean => it.apiSide === host.apiSide && !this.#isPaused(it);
      const target = this.running.find((it) => it !== host && it.disk.nodeId === node && isReached(it));
      if (this.areProbesInconclusive) this.after(host, PROBE_MS, () => onResult("inconclusive"));
      else if (target === undefined) this.after(host, HOST_PROBES.timeoutMs, () => onResult("failed"));
      else this.after(host, PROBE_MS, () => onResult("replied"));
    };
  }

  pause(host: SimHost, ms: number): void {
    host.pausedUntilMs = this.#queueMs + ms;
  }

  #isPaused({ pausedUntilMs = 0 }: SimHost): boolean {
    return this.#queueMs < pausedUntilMs;
  }

  /** With `isOrderly` the agent says goodbye. Otherwise its host loses power, and the others hear nothing. */
  stop(host: SimHost, isOrderly: boolean): void {
    if (isOrderly) this.#handle(host, { kind: "leave" });
    host.process?.close();
    host.process = undefined;
    host.life++;
    this.#streams.reset(host.index, this.#queueMs, isOrderly ? 5 : 10_000);
  }

  /** Call it after hosts have changed their sides. */
  rewire(): void {
    const pairs = this.hosts.flatMap((a) =>
      this.hosts.flatMap((b) => (a.side === b.side ? [] : [[a.index, b.index] as const])),
    );
    this.network.partition([...pairs, ...this.blocked]);
    this.#streams.breakParted(this.#queueMs);
  }

  /** Ends a stall. The streams have lost frames, so they break. */
  unstall(host: SimHost): void {
    host.isStalled = false;
    this.#streams.reset(host.index, this.#queueMs);
  }

  async run(ms: number): Promise<void> {
    const endMs = this.#queueMs + ms;
    for (let next = this.#queue.pop(); next !== undefined; next = this.#queue.pop()) {
      if (next.atMs > endMs) {
        this.#queue.pushBack(next);
        break;
      }
      this.#queueMs = next.atMs;
      next.item();
      for (let turn = 0; this.#mayHavePromises && turn < PROMISE_TURNS; turn++) await Promise.resolve();
      this.#mayHavePromises = false;
    }
    this.#queueMs = endMs;
  }

  /** Sets a timer that ends with the host's present process. Returns a function that cancels it. */
  after(host: SimHost, ms: number, run: () => void): () => void {
    const { life } = host;
    let isCancelled = false;
    this.#queue.push(this.#queueMs + ms, () => (isCancelled || host.life !== life ? undefined : run()));
    return () => void (isCancelled = true);
  }

  every(ms: number, run: () => void): void {
    this.#queue.push(this.#queueMs + ms, () => {
      run();
      this.every(ms, run);
    });
  }

  skip(ms: number): void {
    this.#skippedMs += ms;
  }

  close(): void {
    for (const { process } of this.running) process.close();
    rmSync(this.#home, { recursive: true });
  }

  #tick(second: number): void {
    this.#queue.push(second * 1000, () => {
      const { running, routers } = this;
      if (second % HEARTBEAT_SECONDS === 0) routers.beat(running, this.nowMs);
      for (const host of running.filter((it) => !this.#isPaused(it))) {
        if ((second * 1000) % ROLL_CALL.askEveryMs === 0)
          this.#witnesses.get(host.process)?.ask(routers.reaching(host.side), host);
        host.process.parts.tick();
      }
      this.onSecond();
      this.#mayHavePromises = true;
      this.#tick(second + 1);
    });
  }

  #deliver(index: number, life: number, atMs: number, input: NodeInput, isStillOpen?: () => boolean): void {
    this.#queue.push(atMs, () => {
      const host = this.hosts[index];
      if (host?.life !== life) return;
      if (this.#isPaused(host)) this.#deliver(index, life, host.pausedUntilMs ?? 0, input, isStillOpen);
      else if (isStillOpen?.() !== false) this.#handle(host, input);
    });
  }

  #handle(host: SimHost, input: NodeInput): void {
    const { process } = host;
    for (const effect of process?.agent.handle(input, process.now()) ?? []) this.#perform(host, effect);
  }

  #perform({ index: node, life, address, process, isStalled }: SimHost, effect: NodeEffect): void {
    const nowMs = this.#queueMs;
    if (effect.kind === "wake")
      this.#deliver(node, life, nowMs + effect.afterMs, { kind: "wake", timer: effect.timer });
    else if (effect.kind === "send")
      this.#streams.send({ node, life, stream: effect.stream }, effect.bytes, nowMs, isStalled);
    else if (effect.kind === "close-stream")
      this.#streams.close({ node, life, stream: effect.stream }, effect.reason, nowMs);
    else if (effect.kind === "datagram") {
      const to = this.hosts[indexOfAddress(effect.to)];
      const input = { kind: "datagram", from: address, bytes: effect.bytes } as const;
      for (const atMs of to ? this.network.datagramArrivals(node, to.index, nowMs) : [])
        this.#deliver(to?.index ?? -1, to?.life ?? 0, atMs, input);
    } else if (effect.kind === "open-stream") {
      const to = this.hosts[indexOfAddress(effect.address)];
      const listener = to?.process && { node: to.index, life: to.life };
      this.#streams.open({ node, life, stream: effect.stream }, listener, nowMs);
    } else {
      this.#mayHavePromises = true;
      if (effect.kind === "outcome") process?.onOutcome(effect.ticket, effect.outcome);
      else process?.emit(effect.event);
    }
  }
}
