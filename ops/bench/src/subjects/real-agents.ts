/**
 * Regional agents as separate, secured processes on loopback, used like a client uses them: a row is written at one agent over
 * HTTP, and a subscription at another one receives it.
 */
import { Fleet, NO_CHECKPOINTS } from "@patina/testkit";
import { MachinePuts, PUT_ROWS } from "../machine-puts.ts";
import { Arrivals } from "../meters/arrivals.ts";
import { subscribe } from "../meters/subscription.ts";
import { usersRegion } from "./users-region.ts";

export class RealAgents {
  readonly #fleet: Fleet;
  readonly #puts: MachinePuts;
  readonly #arrivals = new Arrivals();
  readonly #padding: string;
  readonly #ended = new AbortController();

  private constructor(fleet: Fleet, valueBytes: number) {
    this.#fleet = fleet;
    this.#padding = "x".repeat(valueBytes);
    this.#puts = new MachinePuts(fleet.host("iad-1").plainApi);
  }

  /**
   * Resolves once the agents see each other and the subscription is active. On failure, stops everything and throws. `release` is
   * the directory of an earlier release.
   */
  static async start(size: number, valueBytes: number, release?: string): Promise<RealAgents> {
    const of = release === undefined ? {} : { release, madeBy: release };
    const agents = new RealAgents(await Fleet.start({ ...usersRegion(size, NO_CHECKPOINTS), ...of }), valueBytes);
    try {
      await subscribe(agents.#fleet.host("iad-2").plainApi, agents.#arrivals, agents.#ended.signal);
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
    const each = await Promise.all(this.#fleet.workers.map((member) => member.metric("patina_sent_bytes_total")));
    return each.reduce((sum, bytes) => sum + bytes, 0);
  }

  async stop(): Promise<void> {
    this.#ended.abort();
    this.#puts.close();
    await this.#fleet.stop();
  }
}
