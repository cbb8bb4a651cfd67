/**
 * Compares one writer that waits for each answer with many simultaneous ones, whose writes share a sync to disk. One agent,
 * without HTTP.
 */
import { join } from "node:path";
import { startAgent } from "../../subjects/agent.ts";
import { BUSY_ATTEMPTS, isBusy, rowsWrite } from "../../subjects/databases.ts";
import { Machines } from "../../subjects/machines.ts";
import { closedLoopRate } from "../../pacing.ts";
import { type Figure, figure, type Measured } from "../../report.ts";
import { interleave } from "../../rounds.ts";
import type { SuiteOptions } from "../suite.ts";

const MACHINES = 1000;
const WRITERS = 64;
const GOAL = 10;
const FULL = { rounds: 5, seconds: 1 };
const QUICK = { rounds: 2, seconds: 0.3 };

export async function groupCommitFigures({ isQuick, dir, rng }: SuiteOptions): Promise<Figure[]> {
  const { rounds, seconds } = isQuick ? QUICK : FULL;
  const machines = new Machines(MACHINES, rng.fork());
  const agent = await startAgent(join(dir, "agent"), []);
  try {
    let written = 0;
    let steps = 0;
    agent.driver.observeSteps((input) => void (steps += input.kind === "write" ? 1 : 0));
    const write = async (): Promise<void> => {
      const change = rowsWrite([machines.change(written++ % MACHINES)]);
      for (let attempt = 1; ; attempt++) {
        const outcome = await agent.driver.write(change);
        if (outcome.ok) return;
        if (!isBusy(outcome.error) || attempt === BUSY_ATTEMPTS) throw outcome.error; // The retries count as time of the write.
      }
    };
    const perSync: number[] = [];
    const many = async (round: number): Promise<number> => {
      const [writtenBefore, stepsBefore] = [written, steps];
      const rate = await closedLoopRate(write, WRITERS, seconds);
      if (round > 0) perSync.push((written - writtenBefore) / (steps - stepsBefore));
      return rate;
    };
    const results = await interleave({ one: () => closedLoopRate(write, 1, seconds), many }, { rounds, rng });
    const rate = (name: string, values: readonly number[]): Measured => ({ name, unit: "writes/s", values });
    const one = rate("acknowledged writes at FULL, 1 writer", results.one);
    const all = rate(`acknowledged writes at FULL, ${WRITERS} writers`, results.many);
    return [
      figure(one),
      figure(all, { versus: one, better: "more", goal: { of: "ratio", atLeast: GOAL } }),
      figure({ name: `writes that share a sync, ${WRITERS} writers`, unit: "", values: perSync }),
    ];
  } finally {
    await agent.stop();
  }
}
