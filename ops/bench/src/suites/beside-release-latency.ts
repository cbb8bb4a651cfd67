/** The time from a write at one agent to a live query at another: three of today's agents beside three of an earlier release. */
import { buildRelease } from "@patina/testkit";
import { type Delivery, LOST_AFTER_MS, pacedLatencies, within } from "../pacing.ts";
import { type Figure, figure, type Measured } from "../report.ts";
import { interleave, percentile } from "../rounds.ts";
import { RealAgents } from "../subjects/real-agents.ts";
import type { SuiteOptions } from "./suite.ts";

const [AGENTS, VALUE_BYTES] = [3, 400];
/** Few writes leave the agents idle, so the p99 shows their regular work and not a queue. */
const WRITES_A_SECOND = 20;
const FULL = { rounds: 9, seconds: 10, warmUps: 3000 };
const QUICK = { rounds: 1, seconds: 1, warmUps: 50 };

export async function latencyBesideSuite({ beside, isQuick, rng }: SuiteOptions): Promise<Figure[]> {
  const { rounds, seconds, warmUps } = isQuick ? QUICK : FULL;
  const turnOf = (deliver: Delivery) => async () => pacedLatencies(deliver, WRITES_A_SECOND, seconds);
  const latencies = await withWarmAgents(buildRelease(beside), warmUps, async (before) =>
    withWarmAgents(undefined, warmUps, async (today) =>
      interleave({ before: turnOf(before), today: turnOf(today) }, { rounds, rng }),
    ),
  );
  return [0.5, 0.99].flatMap((share) => {
    const name = `a write → a live query at another agent, p${share * 100} at ${WRITES_A_SECOND}/s`;
    const of = (who: keyof typeof latencies): Measured => ({
      name: who === "today" ? name : `${name}: ${beside}`,
      unit: "ms",
      values: latencies[who].map((round) => percentile(round, share)),
    });
    return [figure(of("before")), figure(of("today"), { versus: of("before"), better: "less" })];
  });
}

async function withWarmAgents<T>(
  release: string | undefined,
  warmUps: number,
  use: (deliver: Delivery) => Promise<T>,
): Promise<T> {
  const agents = await RealAgents.start(AGENTS, VALUE_BYTES, release);
  // Every delivery has a new number, so that a late one cannot be taken for another.
  let last = 0;
  const deliver = async (): Promise<number> => agents.deliver(++last);
  try {
    for (let n = 0; n < warmUps; n++) await within(LOST_AFTER_MS, deliver(), "a warm-up");
    return await use(deliver);
  } finally {
    await agents.stop();
  }
}
