/**
 * Compares lookups with the acknowledged writes. A list that lacks a write must be at least as old as that write, and
 * an app that has a machine must not be `absent`. Whether a worker can know that it lacks a write is decided from the
 * simulated network and the member table, and never from the agents' own measurements.
 */
import type { HostWorld, SimHost } from "../hosts/host-world.ts";
import type { Lookup, StandaloneWorker } from "./standalone-worker.ts";

/** A write that adds the machine `id`, and deletes the writer's previous machine of the app. */
export interface Deploy {
  readonly app: string;
  readonly id: string;
  readonly writer: SimHost;
  readonly atMs: number;
}

/** The guaranteed time within which an agent notices missing changes. */
const NOTICE_MS = 3000;
/** After a start or a partition, an agent first has to find its peers. */
const CONNECT_MS = 2000;

export class WriteHistory {
  /** The first violation of each rule. */
  readonly violations = new Map<string, string>();
  /** How often a lookup was judged while it lacked a write. */
  judgedCount = 0;
  readonly #world: HostWorld;
  #deploys: Deploy[] = [];
  /** For each process, when it must have noticed each write that it lacks. */
  readonly #deadlines = new Map<StandaloneWorker, Map<Deploy, number>>();
  #rewiredMs = 0;

  constructor(world: HostWorld) {
    this.#world = world;
  }

  add(deploy: Deploy): void {
    this.#deploys.push(deploy);
  }

  latest(app: string, writer: SimHost): Deploy | undefined {
    return this.#deploys.findLast((it) => it.app === app && it.writer === writer);
  }

  /** Removing a worker deletes its machines. */
  dropWritesOf(writer: SimHost): void {
    this.#deploys = this.#deploys.filter((it) => it.writer !== writer);
  }

  noteRewiring(): void {
    this.#rewiredMs = this.#world.nowMs;
  }

  violated(rule: string, text: string): void {
    if (!this.violations.has(rule)) this.violations.set(rule, `${rule}: ${text} at ${this.#world.nowMs} ms`);
  }

  check(worker: StandaloneWorker): void {
    const { nowMs } = this.#world;
    const before = this.#deadlines.get(worker);
    const deadlines = new Map<Deploy, number>();
    this.#deadlines.set(worker, deadlines);
    for (const app of this.#apps()) {
      const lookup = worker.lookUp(app);
      for (const deploy of this.#missingFrom(app, lookup)) {
        const dueMs = before?.get(deploy) ?? Math.max(nowMs, this.#rewiredMs + CONNECT_MS) + NOTICE_MS;
        if (!this.#canKnowOf(worker.host, deploy, nowMs > dueMs)) continue;
        deadlines.set(deploy, dueMs);
        if (nowMs >= dueMs) this.#judge(worker.host, deploy, lookup);
      }
    }
  }

  /** Whether the worker has every write, and says so. */
  isSettled(worker: StandaloneWorker): boolean {
    const isRight = (app: string): boolean => {
      const { isComplete, ageMs, ids } = worker.lookUp(app);
      const expected = this.#world.hosts.flatMap((writer) => this.latest(app, writer)?.id ?? []);
      return isComplete && ageMs === 0 && ids.length === expected.length && expected.every((id) => ids.includes(id));
    };
    return worker.process.isReady && worker.lookUp("never-deployed").result === "absent" && this.#apps().every(isRight);
  }

  #apps(): string[] {
    return [...new Set(this.#deploys.map(({ app }) => app))];
  }

  #missingFrom(app: string, { ids }: Lookup): Deploy[] {
    return this.#world.hosts.flatMap((writer) => {
      const written = this.#deploys.filter((it) => it.app === app && it.writer === writer);
      return written.slice(written.findLastIndex(({ id }) => ids.includes(id)) + 1);
    });
  }

  #canKnowOf(host: SimHost, { writer }: Deploy, hasNoticed: boolean): boolean {
    const reached: SimHost[] = this.#world.running.filter(({ side }) => side === host.side);
    if (reached.includes(writer)) return true;
    // Two workers of three are a majority, which does not wait for the third.
    if (reached.length > 1 && host.disk.refusesAll !== true) return false;
    // A worker that such a majority has recorded as dead no longer counts, even if the majority then breaks up.
    // The survivor cannot tell it from a host without power, for which it must not wait.
    if (host.process?.database.members.departure(writer.disk.nodeId)?.how === "dead") return false;
    return writer.process !== undefined || hasNoticed;
  }

  #judge({ id: name }: SimHost, { app, id, atMs }: Deploy, { result, ageMs }: Lookup): void {
    this.judgedCount++;
    if (result === "absent") this.violated("absent", `${name} calls ${app} absent`);
    if (result === "found" && ageMs < this.#world.nowMs - atMs)
      this.violated("age", `${name} lacks ${id} of ${atMs} ms, but gives ${app} an age of ${ageMs} ms`);
  }
}
