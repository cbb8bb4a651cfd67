/**
 * Writes a simulated workload into a fleet, for `patina dev` and `patina tour`. As with real workers, all writes for
 * one machine go through the same agent, in order. Each agent has its own queue of statements, called a lane. The lanes
 * are written in parallel, with many statements per transaction.
 */
import { PatinaClient } from "@patina/api/client";
import { hash32, must } from "@patina/base";
import type { Fleet } from "@patina/operator";
import { type Instance, insertStatement, regionOfInstance } from "./instance.ts";

const STATEMENTS_PER_TRANSACTION = 200;
const RETRY_AFTER_MS = 300;
const RETRIES_MAX = 100;

export interface Job {
  readonly region: string;
  /** The machine's id. Jobs with the same key go to the same agent of the region. */
  readonly key: string;
  /** Builds the statement for the worker that writes it. */
  readonly statement: (worker: string) => unknown;
}

export class Loader {
  readonly #agents: ReadonlyMap<string, readonly { readonly name: string; readonly client: PatinaClient }[]>;

  constructor(fleet: Fleet) {
    this.#agents = new Map(
      Object.entries(fleet.regions).map(([region, agents]) => {
        return [region, agents.map(({ name, api }) => ({ name, client: new PatinaClient(api) }))];
      }),
    );
  }

  /** Resolves when every job is durable on one agent. `onWritten` is called after each batch. */
  async write(jobs: readonly Job[], onWritten: (count: number) => void = () => undefined): Promise<void> {
    const lanes = new Map<string, { client: PatinaClient; statements: unknown[] }>();
    for (const { region, key, statement } of jobs) {
      const agents = must(this.#agents.get(region), `region ${region}`);
      const { name, client } = must(agents[hash32(key) % agents.length], "an agent");
      let lane = lanes.get(name);
      if (lane === undefined) lanes.set(name, (lane = { client, statements: [] }));
      lane.statements.push(statement(name));
    }
    await Promise.all([...lanes.values()].map((lane) => writeLane(lane, onWritten)));
  }
}

/** Jobs that insert the machines in state `started`. */
export function startJobs(instances: readonly Instance[], regions: readonly string[]): Job[] {
  const sizes = new Map<string, number>();
  for (const { app } of instances) sizes.set(app, (sizes.get(app) ?? 0) + 1);
  return instances.map((instance) => ({
    region: regionOfInstance(instance, must(sizes.get(instance.app), "a size"), regions),
    key: instance.id,
    statement: (worker) => insertStatement(instance, worker, "started"),
  }));
}

async function writeLane(
  { client, statements }: { client: PatinaClient; statements: unknown[] },
  onWritten: (count: number) => void,
) {
  for (let at = 0; at < statements.length; at += STATEMENTS_PER_TRANSACTION) {
    const batch = statements.slice(at, at + STATEMENTS_PER_TRANSACTION);
    await withRetries(() => client.transact(batch));
    onWritten(batch.length);
  }
}

/**
 * Retries after any error. This is safe even if a failed attempt was committed, because the statements are idempotent.
 */
async function withRetries<T>(work: () => Promise<T>): Promise<T> {
  for (let attempt = 1; ; attempt++) {
    try {
      return await work();
    } catch (thrown) {
      if (attempt === RETRIES_MAX) throw thrown;
      await new Promise((resolve) => setTimeout(resolve, RETRY_AFTER_MS));
    }
  }
}
