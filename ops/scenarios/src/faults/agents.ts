/** A fleet's agents as the faults and the clients see them. Several faults can hit one agent at a time. */
import { PatinaClient } from "@patina/api";
import { must, type Rng } from "@patina/base";
import { type Fleet, type Host, RESTART_AFTER_MS, until, untilEqual } from "@patina/testkit";
import { Disk } from "./disk.ts";

export const REGION = "iad";
/** Longer than an agent keeps a write that waits for the other members, unless it hears none of them. */
export const ANSWER_WITHIN_MS = 5000;

export class Agent {
  readonly host: Host;
  readonly name: string;
  readonly client: PatinaClient;
  readonly disk: Disk;
  /** Number of disks that were emptied, put back to an older copy, or given up by the agent. */
  disksLost = 0;
  /** Number of faults that keep the agent down. */
  #heldBy = 0;

  constructor(host: Host) {
    this.host = host;
    this.name = host.name;
    this.client = new PatinaClient(host.api, { timeoutMs: ANSWER_WITHIN_MS });
    this.disk = new Disk(host);
  }

  /** Ends the agent, and does this work. It starts again a second after the last fault that holds it down. */
  async restart(how: "stop" | "kill", whileDown?: () => void): Promise<void> {
    this.#heldBy++;
    await this.host[how]();
    whileDown?.();
    setTimeout(() => {
      if (--this.#heldBy === 0) this.host.launch();
    }, RESTART_AFTER_MS);
  }
}

export class Region {
  readonly fleet: Fleet;
  readonly agents: readonly Agent[];
  readonly routers: readonly Agent[];

  constructor(fleet: Fleet) {
    this.fleet = fleet;
    this.agents = fleet.workers.map((host) => new Agent(host));
    this.routers = fleet.hosts("global").map((host) => new Agent(host));
  }

  /** `amount` is a number from 0 to 1. */
  router(amount: number): Agent {
    return must(this.routers[Math.floor(amount * this.routers.length)], "an agent of the global tier");
  }

  random(rng: Rng): Agent {
    return must(rng.pick(this.agents), "an agent of the region");
  }

  /** Waits until all agents are ready and equal. Returns how long that took, in ms. */
  async settle(withinMs: number): Promise<number> {
    const { fleet } = this;
    let waiting: string[] = [];
    const areReady = async (): Promise<boolean> => {
      const answers = await Promise.all(fleet.hosts().map(async (host) => ({ host, ...(await host.readiness()) })));
      waiting = answers.flatMap(({ host, ready, reasons }) => (ready ? [] : `${host.name}: ${reasons[0]}`));
      return waiting.length === 0;
    };
    const readyMs = await until(() => ["all agents are ready", ...waiting].join("\n  "), areReady, withinMs);
    const equalMs = await Promise.all(
      fleet.clusters.map(async (cluster) => untilEqual(fleet.hosts(cluster), withinMs)),
    );
    return readyMs + Math.max(...equalMs);
  }
}
