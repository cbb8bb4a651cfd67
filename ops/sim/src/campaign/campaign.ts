/** Runs many seeds in a few threads. Each thread takes every n-th seed, and reports results as they are ready. */
import { once } from "node:events";
import { Worker } from "node:worker_threads";
import type { Outcome, SIMULATIONS } from "../run/simulation.ts";

export interface Campaign {
  readonly what: keyof typeof SIMULATIONS;
  readonly from: number;
  readonly count: number;
  readonly jobs: number;
  /** Runs each seed twice, and reports it if the traces differ. */
  readonly isTwice: boolean;
}

/** The seeds of one thread. */
export interface Share {
  readonly what: keyof typeof SIMULATIONS;
  readonly from: number;
  readonly end: number;
  readonly step: number;
  readonly isTwice: boolean;
}

/** Resolves after all seeds. Rejects if a thread dies. */
export async function runSeeds(
  { what, from, count, jobs, isTwice }: Campaign,
  onResult: (outcome: Outcome) => void,
): Promise<void> {
  const threads = Array.from({ length: Math.min(jobs, count) }, async (_, i) => {
    const workerData: Share = { what, from: from + i, end: from + count, step: jobs, isTwice };
    const worker = new Worker(new URL("./seeds.worker.ts", import.meta.url), { workerData });
    worker.on("message", onResult);
    await once(worker, "exit"); // Rejects on `error`.
  });
  await Promise.all(threads);
}
