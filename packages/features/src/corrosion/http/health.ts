/**
 * Imitates `GET /v1/health` of Corrosion, Fly.io's replicated SQLite service. The check fails if the agent reports a
 * problem, or exceeds a threshold given in the URL, such as `gaps` or `p99_lag`. An agent that has received no recent
 * changes counts as healthy, whereas Corrosion fails the check because it has no lag samples.
 */
import { isUpFor } from "@patina/base";
import { realText } from "@patina/queries";
import type { CorrosionAgent } from "../ports.ts";
import type { Exchange } from "./exchange.ts";

const DECIMAL_NUMBER = /^-?\d*\.?\d+(e-?\d+)?$/;
/** A threshold that even an empty queue exceeds. */
const ANY_QUEUE_SIZE = -1;

export function health(agent: CorrosionAgent, exchange: Exchange): void {
  const threshold = (name: string): number | undefined => exchange.number(name, DECIMAL_NUMBER);
  const exceeds = (value: number, name: string): boolean => value > (threshold(name) ?? Infinity);
  const requestedStatus = exchange.number("failure_status") ?? 503;
  const failureStatus = requestedStatus >= 200 && requestedStatus <= 599 ? requestedStatus : 503;
  const { problems, lagP99, unapplied } = agent.health();
  if (problems.length > 0) return exchange.answer(failureStatus, JSON.stringify({ error: problems.join("; ") }));
  // Gaps are other agents' transactions that this replica knows to be missing.
  const gaps = [...agent.holdings().values()].reduce((sum, holding) => sum + holding.gaps.size, 0);
  const members = agent.peers().filter(({ state }) => isUpFor("work", state)).length;
  // Lag may be the sender's fault. With `queue_size`, it counts only while more changes than that are queued here.
  const isLate = exceeds(lagP99, "p99_lag") && unapplied > (threshold("queue_size") ?? ANY_QUEUE_SIZE);
  const isFailing = isLate || exceeds(gaps, "gaps") || exceeds(unapplied, "max_queue");
  const body = `{"response":{"gaps":${gaps},"members":${members},"p99_lag":${realText(lagP99)},"queue_size":${unapplied}}}`;
  exchange.answer(isFailing ? failureStatus : 200, body);
}
