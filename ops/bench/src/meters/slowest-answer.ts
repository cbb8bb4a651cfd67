/** Shows from outside how long an agent's main thread is held up. */
import { setTimeout as delay } from "node:timers/promises";
import type { PatinaClient } from "@patina/api";
import { secondsOf } from "../rounds.ts";

const ASK_EVERY_MS = 5;

/** The longest wait for `/livez` while the work runs, in ms. */
export async function slowestAnswerMs(agent: PatinaClient, work: () => Promise<unknown>): Promise<number> {
  const done = new AbortController();
  let slowest = 0;
  const ask = async (): Promise<void> => {
    while (!done.signal.aborted) {
      slowest = Math.max(slowest, await secondsOf(async () => agent.request("/livez")));
      await delay(ASK_EVERY_MS);
    }
  };
  await agent.request("/livez"); // The first request also opens the connection.
  await Promise.all([ask(), work().finally(() => done.abort())]);
  return slowest * 1000;
}
