/** What real agents of one region cost: idle, and for each change that another one writes. */
import { setTimeout as delay } from "node:timers/promises";
import { type Cluster, untilEqual } from "@patina/testkit";
import { MachinePuts } from "../../machine-puts.js";
import { type Cost, costOf } from "../../meters/cost.js";
import { closedLoopRate, pacedLatencies } from "../../pacing.js";
import { type Figure, figure, figureAlone } from "../../report.js";
import type { SuiteOptions } from "../suite.js";
import { besideRelease, releases, TODAY, withRegion } from "./releases.js";

const PER_SECOND = 500;
const IN_FLIGHT = 64;
const ROWS = 5000;
/** Until then the agents compare as often as after a change, and threads that their start has needed still run. */
const CALM_MS = 50_000;

interface Measures {
  readonly idle: Cost;
  readonly changes: readonly Cost[];
  readonly rates: readonly number[];
}

export async function threeAgentsFigures({ isQuick, dir }: SuiteOptions): Promise<Figure[]> {
  const all: Measures[] = [];
  for (const release of releases())
    all.push(await withRegion({ release, size: 3, dir }, async (cluster) => measure(cluster, isQuick)));
  const perChange = (key: "cpuMs" | "diskBytes", unit: number): number[][] =>
    all.map(({ changes }) => changes.map((cost) => cost[key] / unit / (cost.seconds * PER_SECOND)));
  const ratio = (atLeast: number) => ({ goal: { of: "ratio", atLeast } }) as const;
  const [memory = [], earlierMemory] = all.map(({ idle }) => [idle.rssMib]);
  return [
    ...besideRelease(
      "3 idle agents: processor",
      "% of a core",
      all.map(({ idle }) => [shareOf(idle)]),
      ratio(4),
    ),
    ...besideRelease(
      "3 idle agents: wake-ups",
      "1/s",
      all.map(({ idle }) => [idle.wakeUps / idle.seconds]),
    ),
    figureAlone({ name: "3 idle agents: memory (RSS)", unit: "MiB", values: memory }, { of: "value", atMost: 75 }),
    ...(earlierMemory ? [figure({ name: "the same, b5eda3d", unit: "MiB", values: earlierMemory })] : []),
    ...besideRelease(
      "a change at 500/s from one writer: a receiver's processor",
      "ms",
      perChange("cpuMs", 1),
      ratio(3),
    ),
    ...besideRelease(
      "a change at 500/s from one writer: a receiver's disk",
      "kB",
      perChange("diskBytes", 1000),
      ratio(5),
    ),
    ...besideRelease(
      "writes with 64 in flight",
      "1/s",
      all.map(({ rates }) => rates),
      { better: "more", ...ratio(2) },
    ),
  ];
}

/** As many idle agents as two cores can start within minutes. */
export async function manyAgentsFigures({ isQuick, dir }: SuiteOptions): Promise<Figure[]> {
  const size = isQuick ? 5 : 100;
  const idle = await withRegion({ release: TODAY, size, dir }, async (cluster) => idleCost(cluster, isQuick));
  return [
    figure({ name: `${size} idle agents: processor`, unit: "% of a core", values: [shareOf(idle)] }),
    figure({ name: `${size} idle agents: memory (RSS)`, unit: "MiB", values: [idle.rssMib] }),
  ];
}

export function shareOf({ cpuMs, seconds }: Cost): number {
  return cpuMs / seconds / 10;
}

async function idleCost({ members }: Cluster, isQuick: boolean): Promise<Cost> {
  await delay(isQuick ? 0 : CALM_MS);
  return costOf(
    members.map(({ pid }) => pid),
    async () => delay(isQuick ? 1000 : 20_000),
  );
}

async function measure(cluster: Cluster, isQuick: boolean): Promise<Measures> {
  const idle = await idleCost(cluster, isQuick);
  const puts = new MachinePuts(cluster.member(0).client.url);
  let written = 0;
  const put = async (): Promise<number> => {
    const n = (++written * 7919) % ROWS; // Neighbours in the table are far apart in time.
    await puts.put({ id: `machine-${n}`, app: `app-${n >> 2}`, state: "started", updated_ms: written });
    return performance.now();
  };
  const receivers = cluster.others(cluster.member(0)).map(({ pid }) => pid);
  const [rounds, seconds] = isQuick ? [1, 1] : [3, 5];
  const [changes, rates]: [Cost[], number[]] = [[], []];
  await closedLoopRate(put, IN_FLIGHT, seconds);
  for (let round = 0; round < rounds; round++) {
    rates.push(await closedLoopRate(put, IN_FLIGHT, seconds / 2));
    await untilEqual(cluster.members);
  }
  await pacedLatencies(put, PER_SECOND, seconds);
  for (let round = 0; round < rounds; round++)
    changes.push(await costOf(receivers, async () => pacedLatencies(put, PER_SECOND, seconds)));
  puts.close();
  return { idle, changes, rates };
}
