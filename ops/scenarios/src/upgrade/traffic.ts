/** Sends 100 requests a second to the agents that serve: resolutions, queries and writes. No request is tried twice. */
import { messageOf, must } from "@patina/base";
import { systemNow } from "@patina/system";
import type { BalancedAgent } from "./agents.js";

const EVERY_MS = 10;
const TIMEOUT_MS = 20_000;
const WRITE_EVERY = 7;

export class Traffic {
  /** By cluster. */
  readonly tokens = new Map<string, string>();
  readonly failures: string[] = [];
  sent = 0;
  written = 0;
  readonly #timer: NodeJS.Timeout;

  /** The app `hello` has the machine `m-1`. */
  constructor(agents: readonly BalancedAgent[]) {
    const beganMs = systemNow().monotonicMs;
    this.#timer = setInterval(() => {
      const serving = agents.filter(({ isServing }) => isServing);
      while (this.sent < (systemNow().monotonicMs - beganMs) / EVERY_MS) {
        void this.#send(must(serving[this.sent % serving.length], "an agent"), this.sent++);
      }
    }, EVERY_MS);
  }

  stop(): void {
    clearInterval(this.#timer);
  }

  async #send(agent: BalancedAgent, number: number): Promise<void> {
    agent.pending++;
    try {
      if (agent.cluster === "global") await this.#expect(agent, "/v1/apps/hello/placement", undefined, "m-1");
      else if (number % WRITE_EVERY !== 0)
        await this.#expect(agent, "/v1/queries", "SELECT id FROM machines WHERE app = 'hello'", "m-1");
      else {
        await this.#expect(
          agent,
          "/v1/transactions",
          [`INSERT INTO machines (id, app) VALUES ('w-${number}', 'written')`],
          "version",
        );
        this.written++;
      }
    } catch (thrown) {
      this.failures.push(`${agent.name}: ${messageOf(thrown)}`);
    } finally {
      agent.pending--;
    }
  }

  async #expect({ api, cluster }: BalancedAgent, path: string, body: unknown, part: string): Promise<void> {
    const token = this.tokens.get(cluster);
    const response = await fetch(api + path, {
      headers: token === undefined ? {} : { authorization: `Bearer ${token}` },
      signal: AbortSignal.timeout(TIMEOUT_MS),
      ...(body === undefined ? {} : { method: "POST", body: JSON.stringify(body) }),
    });
    const text = await response.text();
    if (!response.ok || !text.includes(part)) throw new Error(`${path}: ${response.status} ${text}`);
  }
}
