/** Writes at a steady rate from a thread of its own, so that the memory of this thread does not affect the latencies. */
import { once } from "node:events";
import { Worker } from "node:worker_threads";

export interface SteadyOrder {
  /** The API of the agent to write to. */
  readonly url: string;
  readonly perSecond: number;
}

/** Returns how long each write took while `during` ran, in ms. Throws if a write or `during` fails. */
export async function latenciesWhile(order: SteadyOrder, during: () => Promise<unknown>): Promise<readonly number[]> {
  const worker = new Worker(new URL("./steady-writes.worker.ts", import.meta.url), { workerData: order });
  try {
    const failed = once(worker, "message") as Promise<[readonly number[]]>;
    await Promise.race([during(), failed]);
    worker.postMessage("over");
    const [latencies] = await failed;
    return latencies;
  } finally {
    await worker.terminate();
  }
}
