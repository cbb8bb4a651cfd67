/** How long a starting agent waits for an answer of its store, and what it advises if it has to go on waiting. */
import { setTimeout as delay } from "node:timers/promises";
import { AppError } from "@patina/base";
import { isOutage, type ObjectStore } from "@patina/checkpoint";

const NO_SEED_HINT =
  "No seed has told this node the region's generation. If a member runs, add it to gossip.seeds: the node then copies its data instead.";

export async function answerWithin<T>(answer: Promise<T>, ms: number | undefined, { url }: ObjectStore): Promise<T> {
  if (ms === undefined) return answer;
  const answered = new AbortController();
  const late = delay(ms, undefined, { signal: answered.signal }).then(() => {
    throw new AppError("object-store-timeout", `${url} has not answered within ${ms} ms`);
  });
  return Promise.race([answer, late]).finally(() => answered.abort());
}

/** A store that refuses this node knows the remedy. Seeds are a way around an outage, which the operator may be unable to end. */
export function hintWhileWaiting(error: AppError): string {
  if (error.hint === undefined) return error.code === "object-store-moved" ? "" : NO_SEED_HINT;
  return isOutage(error) ? `${error.hint} ${NO_SEED_HINT}` : error.hint;
}
