/**
 * Regional agents as separate, secured processes on loopback, used like a client uses them: a row is written at one agent over
 * HTTP, and a subscription at another one receives it.
 */
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { Cluster, placesOnLoopback } from "@patina/testkit";
import { MachinePuts, PUT_ROWS } from "../machine-puts.js";
import { Arrivals } from "../meters/arrivals.js";
import { subscribe } from "../meters/subscription.js";

export class RealAgents {
  readonly cluster: Cluster;
  readonly #puts: MachinePuts;
  readonly #arrivals = new Arrivals();
  readonly #padding: string;
  readonly #ended = new AbortController();

  private constructor(cluster: Cluster, valueBytes: number) {
    this.cluster = cluster;
    this.#padding = "x".repeat(valueBytes);
    this.#puts = new MachinePuts(cluster.member(0).client.url);
  }

  /** Resolves once the agents see each other and the subscription is active. On failure, stops everything and throws. */
  static async start(dir: string, size: number, valueBytes: number): Promise<RealAgents> {
    const home = join(dir, `agents-${size}`);
    mkdirSync(home);
    const agents = new RealAgents(await Cluster.create(await placesOnLoopback(size), size, home), valueBytes);
    try {
      await agents.cluster.start();
      await subscribe(agents.cluster.member(1).client.url, agents.#arrivals, agents.#ended.signal);
      return agents;
    } catch (thrown) {
      await agents.stop();
      throw thrown;
    }
  }

  /** Resolves with the time at which the subscriber at another agent received the row. */
  async deliver(n: number): Promise<number> {
    const seen = this.#arrivals.of(n);
    await this.#puts.put({ id: `machine-${n % PUT_ROWS}`, app: "bench", address: this.#padding, updated_ms: n });
    return seen;
  }

  /** Bytes that all agents have sent to each other. */
  async sentBytes(): Promise<number> {
    const each = await Promise.all(this.cluster.members.map((member) => member.metric("patina_sent_bytes_total")));
    return each.reduce((sum, bytes) => sum + bytes, 0);
  }

  async stop(): Promise<void> {
    this.#ended.abort();
    this.#puts.close();
    await Promise.all(this.cluster.members.map((member) => member.kill()));
  }
}
