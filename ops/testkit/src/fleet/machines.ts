/**
 * The machines that really run in a fleet, and since when. This is the truth that the observer compares answers with, so nothing here is
 * ever read back from an agent.
 */
import { assert, must } from "@patina/base";
import { hostNameOf } from "../loopback/names.ts";
import type { Host } from "./host.ts";

const PORT = 8000;
/** One machine in so many is registered by a host name. */
const NAMED_EVERY = 10;
const ROWS_PER_WRITE = 1000;
/** Machines have the addresses from 127.1.0.1 to 127.254.255.255. */
const MACHINES_MAX = 254 * 65_536 - 1;

export interface NewMachine {
  readonly app: string;
  readonly worker: Host;
  /** Default: the app's name and a number. */
  readonly id?: string;
  /** Default: 1. */
  readonly weight?: number;
}

export interface Machine extends NewMachine {
  readonly id: string;
  /** No other machine of the fleet has it. */
  readonly ip: string;
  /** `HOST:PORT`, as in its row. */
  readonly address: string;
}

/** By `performance.now`. A time that has not come is infinite. */
export interface Life {
  readonly machine: Machine;
  /** When the write of its row was acknowledged. */
  registeredMs: number;
  endedMs: number;
  /** When the deletion of its row was acknowledged. */
  deletedMs?: number;
}

export class Machines {
  readonly #lives = new Map<Machine, Life>();

  /** All machines that have ever run. */
  lives(app?: string): Readonly<Life>[] {
    return [...this.#lives.values()].filter(({ machine }) => app === undefined || machine.app === app);
  }

  running(app?: string): Machine[] {
    return this.lives(app).flatMap(({ machine, endedMs }) => (endedMs === Infinity ? [machine] : []));
  }

  /** Starts machines of an app on these workers in turn. */
  async spread(app: string, count: number, workers: readonly Host[]): Promise<Machine[]> {
    return this.start(
      Array.from({ length: count }, (_, n) => ({ app, worker: must(workers[n % workers.length], "a worker") })),
    );
  }

  /** Each worker writes the rows of its machines at its own agent. */
  async start(wanted: readonly NewMachine[]): Promise<Machine[]> {
    const machines = wanted.map((machine) => this.#create(machine));
    await this.register(machines);
    return machines;
  }

  /** Writes the rows of running machines, as their workers do again after a loss. */
  async register(machines: readonly Machine[]): Promise<void> {
    await inBatches(machines, async (worker, batch) => {
      const body = batch.map(({ id, app, address, weight }) => {
        return {
          id,
          app,
          address,
          worker: worker.name,
          state: "started",
          ...(weight && { tags: `patina.weight=${weight}` }),
        };
      });
      await worker.client.request("/v1/tables/machines/rows", { method: "PUT", body });
      for (const machine of batch) this.#lifeOf(machine).registeredMs = performance.now();
    });
  }

  /** Counts a machine whose row another program writes, from the moment at which `untilWritten` resolves. */
  async adopt(machine: Machine, untilWritten: () => Promise<unknown>): Promise<void> {
    this.#lives.set(machine, { machine, registeredMs: Infinity, endedMs: Infinity });
    await untilWritten();
    this.#lifeOf(machine).registeredMs = performance.now();
  }

  /** Starts the machine again on another worker, lets `moveRow` move its row there, and ends it on the old one. */
  async move(machine: Machine, worker: Host, moveRow: (moved: Machine) => Promise<unknown>): Promise<Machine> {
    const moved = this.#create({ ...machine, worker });
    await moveRow(moved);
    this.#lifeOf(moved).registeredMs = performance.now();
    this.die([machine]);
    return moved;
  }

  /** Ends machines, and lets their workers delete the rows. */
  async stop(machines: readonly Machine[]): Promise<void> {
    await inBatches(machines, async (worker, batch) => {
      this.die(batch);
      await worker.client.request("/v1/tables/machines/rows", {
        method: "DELETE",
        body: batch.map(({ id }) => ({ id })),
      });
      for (const machine of batch) this.#lifeOf(machine).deletedMs = performance.now();
    });
  }

  /** Ends machines without a word to any agent. */
  die(machines: readonly Machine[]): void {
    for (const life of machines.map((machine) => this.#lifeOf(machine)))
      life.endedMs = Math.min(life.endedMs, performance.now());
  }

  /** Lets ended machines count as running again, without a word to any agent: their worker's drain has ended. */
  revive(machines: readonly Machine[]): void {
    for (const machine of machines)
      this.#lives.set(machine, { machine, registeredMs: performance.now(), endedMs: Infinity });
  }

  #create({ app, worker, id, weight }: NewMachine): Machine {
    const n = this.#lives.size + 1;
    assert(n <= MACHINES_MAX, "every machine has an address of its own");
    const ip = `127.${1 + (n >> 16)}.${(n >> 8) & 255}.${n & 255}`;
    const address = `${n % NAMED_EVERY === 0 ? hostNameOf("machine", ip) : ip}:${PORT}`;
    const machine = { id: id ?? `${app}-${n}`, app, worker, ip, address, ...(weight && { weight }) };
    this.#lives.set(machine, { machine, registeredMs: Infinity, endedMs: Infinity });
    return machine;
  }

  #lifeOf(machine: Machine): Life {
    return must(this.#lives.get(machine), "a machine of this fleet");
  }
}

async function inBatches(
  machines: readonly Machine[],
  write: (worker: Host, batch: readonly Machine[]) => Promise<void>,
): Promise<void> {
  const writing = [...new Set(machines.map(({ worker }) => worker))].map(async (worker) => {
    const own = machines.filter((machine) => machine.worker === worker);
    for (let at = 0; at < own.length; at += ROWS_PER_WRITE) await write(worker, own.slice(at, at + ROWS_PER_WRITE));
  });
  await Promise.all(writing);
}
