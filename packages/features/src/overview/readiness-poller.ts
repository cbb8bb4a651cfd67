/**
 * Remembers whether each running member of the cluster is ready, and which problems it reports. A cluster may have
 * 5,000 members, so each round polls only the next few. There is no timer: `pollIfDue` is called for each requested
 * health report, so nothing is polled while nobody is looking.
 */
import { PatinaClient } from "@patina/api";
import type { Answer, API } from "@patina/contract";
import { systemNow } from "@patina/system";

/** How many members one round polls. At this rate, 5,000 members take about three minutes. */
const ASKED_PER_ROUND = 50;
const ROUND_EVERY_MS = 2000;
const TIMEOUT_MS = 1500;

export class ReadinessPoller {
  /** Each node's last readiness response. It has no reasons if the member rejected this agent's certificate. */
  readonly byNode = new Map<string, Answer<typeof API.getReadiness>>();
  #lastRoundMs = -Infinity;
  /** The position in the list of running members at which the next round starts. */
  #pollOffset = 0;

  /** Starts a round without waiting for it. `running` has the API URL of each running member, by node id. */
  pollIfDue(running: ReadonlyMap<string, string>): void {
    for (const node of this.byNode.keys()) if (!running.has(node)) this.byNode.delete(node);
    const { monotonicMs } = systemNow();
    if (monotonicMs - this.#lastRoundMs < ROUND_EVERY_MS) return;
    this.#lastRoundMs = monotonicMs;
    if (this.#pollOffset >= running.size) this.#pollOffset = 0;
    const batch = [...running].slice(this.#pollOffset, this.#pollOffset + ASKED_PER_ROUND);
    this.#pollOffset += ASKED_PER_ROUND;
    for (const [node, api] of batch) {
      new PatinaClient(api, { timeoutMs: TIMEOUT_MS }).readiness().then(
        (readiness) => this.byNode.set(node, readiness),
        () => this.byNode.delete(node), // Membership decides whether the agent is dead.
      );
    }
  }
}
