/**
 * Implements Corrosion's `GET /v1/health`. The check fails if the agent reports a problem, or exceeds a threshold given
 * in the URL, such as `gaps` or `p99_lag`. An agent that has received no recent changes counts as healthy, whereas
 * Corrosion fails the check because it has no lag samples.
 */
import { isUpFor } from "@patina/base";
import { realText } from "@patina/queries";
import type { CorrosionAgent } from "../ports.js";
import type { Exchange } from "./exchange.js";

export function health(agent: CorrosionAgent, exchange: Exchange): void {
  const limit = (name: string): number | undefined => exchange.number(name, /^-?\d*\.?\d+(e-?\d+)?$/);
  const requestedStatus = exchange.number("failure_status") ?? 503;
  const failureStatus = requestedStatus >= 200 && requestedStatus <= 599 ? requestedStatus : 503;
  const { problems, lagP99, unapplied } = agent.health();
  if (problems.length > 0) return exchange.answer(failureStatus, JSON.stringify({ error: problems.join("; ") }));
  const gaps = [...agent.holdings().values()].reduce((sum, holding) => sum + holding.gaps.size, 0);
  const members = agent.peers().filter(({ state }) => isUpFor("work", state)).length;
  // Lag may be the sender's fault. With `queue_size`, it counts only while more changes than that are queued here.
  const isLate = lagP99 > (limit("p99_lag") ?? Infinity) && unapplied > (limit("queue_size") ?? -1);
  const isFailing = isLate || gaps > (limit("gaps") ?? Infinity) || unapplied > (limit("max_queue") ?? Infinity);
  const body = `{"response":{"gaps":${gaps},"members":${members},"p99_lag":${realText(lagP99)},"queue_size":${unapplied}}}`;
  exchange.answer(isFailing ? failureStatus : 200, body);
}
