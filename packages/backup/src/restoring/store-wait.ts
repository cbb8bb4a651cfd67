/**
 * Two functions for an agent that needs the object store during startup. One puts a timeout on a store request. The
 * other chooses the hint that the agent logs while it has no data and must wait for the store.
 */
import { setTimeout as delay } from "node:timers/promises";
import { AppError } from "@patina/base";
import { isOutage, type ObjectStore } from "@patina/checkpoint";

const NO_SEED_HINT =
  "No seed has told this node the region's generation. If a member runs, add it to gossip.seeds: the node then copies its data instead.";

/**
 * Throws `object-store-timeout` unless `answer` settles within `ms`. An undefined `ms` means no timeout. The request
 * itself is not cancelled.
 */
export async function withStoreTimeout<T>(
  answer: Promise<T>,
  ms: number | undefined,
  { url }: ObjectStore,
): Promise<T> {
  if (ms === undefined) return answer;
  const answered = new AbortController();
  const timeout = delay(ms, undefined, { signal: answered.signal }).then(() => {
    throw new AppError("object-store-timeout", `${url} has not answered within ${ms} ms`);
  });
  return Promise.race([answer, timeout]).finally(() => answered.abort());
}

/**
 * If the store rejects this node, the error's own hint is the remedy. During an outage, which the operator may be
 * unable to fix, the hint also suggests copying from a seed.
 */
export function hintWhileWaiting(error: AppError): string {
  if (error.hint === undefined) return error.code === "object-store-moved" ? "" : NO_SEED_HINT;
  return isOutage(error) ? `${error.hint} ${NO_SEED_HINT}` : error.hint;
}
