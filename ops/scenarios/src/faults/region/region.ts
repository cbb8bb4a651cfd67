/** The region under test and its global tier: agents with a disk, a clock and a supervisor each, and the network between them. */
import { copyFileSync, mkdirSync } from "node:fs";
import { join } from "node:path";
import { messageOf, must, type Rng } from "@patina/base";
import { Cluster, ExpectationFailed, isFakeTimeInstalled, Network, until, untilEqual } from "@patina/testkit";
import { Agent } from "./agent.js";

export const REGION = "iad";
const AGENTS = 5;
const ROUTERS = 3;

export class Region {
  readonly dir: string;
  readonly network: Network;
  readonly agents: readonly Agent[];
  /** The agents of the global tier. */
  readonly routers: readonly Agent[];

  private constructor(dir: string, network: Network, agents: readonly Agent[], routers: readonly Agent[]) {
    this.dir = dir;
    this.network = network;
    this.agents = agents;
    this.routers = routers;
  }

  /** Writes the files of all agents, without starting them. Works only in a sandbox. */
  static async create(dir: string): Promise<Region> {
    const network = new Network(AGENTS + ROUTERS);
    const authorities = join(dir, "authorities");
    const apis = Array.from({ length: ROUTERS }, (_, n) => `http://${network.apiOf(AGENTS + n)}`);
    const region = await Cluster.create(network, AGENTS, dir, { takesCheckpoints: true, config: { global: { apis } } });
    const global = await Cluster.create(network, ROUTERS, dir, {
      takesCheckpoints: true,
      role: "global",
      firstPlace: AGENTS,
      config: { borders: { authorities } },
    });
    mkdirSync(authorities);
    copyFileSync(join(region.member(0).dir, "tls", "ca.crt"), join(authorities, `${REGION}.crt`));
    const hasFakeTime = isFakeTimeInstalled();
    const [agents, routers] = [region, global].map(({ members }) => members.map((it) => new Agent(it, hasFakeTime)));
    return new Region(dir, network, agents ?? [], routers ?? []);
  }

  get checkpoints(): string {
    return join(this.dir, "checkpoints");
  }

  agent(index: number): Agent {
    return must(this.agents[index], "an agent of the region");
  }

  /** `amount` is a number from 0 to 1. */
  router(amount: number): Agent {
    return must(this.routers[Math.floor(amount * this.routers.length)], "an agent of the global tier");
  }

  others(than: Agent): Agent[] {
    return this.agents.filter((agent) => agent !== than);
  }

  random(rng: Rng): Agent {
    return must(rng.pick(this.agents), "an agent of the region");
  }

  get all(): Agent[] {
    return [...this.agents, ...this.routers];
  }

  /** Ends all faults that the kernel causes. */
  heal(): void {
    this.network.heal();
    for (const { disk, clock, member } of this.all) {
      disk.freeSpace();
      clock.set(0);
      member.thaw();
    }
  }

  /** Waits until all agents are ready and equal. Returns how long that took, in ms. */
  async settle(withinMs: number): Promise<number> {
    let waiting = "";
    const readyMs = await until(
      "all agents are ready",
      async () => {
        const answers = await Promise.all(this.all.map(async (agent) => ({ agent, ...(await agent.readiness()) })));
        waiting = answers
          .flatMap(({ agent, ready, reasons }) => (ready ? [] : [`\n  ${agent.name}: ${reasons[0] ?? ""}`]))
          .join("");
        return waiting === "";
      },
      withinMs,
    ).catch((thrown: unknown) => {
      throw new ExpectationFailed(`${messageOf(thrown)}${waiting}`);
    });
    const equalMs = [this.agents, this.routers].map(async (agents) =>
      untilEqual(
        agents.map(({ member }) => member),
        withinMs,
      ),
    );
    return readyMs + Math.max(...(await Promise.all(equalMs)));
  }
}
