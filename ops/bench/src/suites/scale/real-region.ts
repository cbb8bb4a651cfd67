/** What real agents of one region cost: idle, and for each change that another one writes. */
import { setTimeout as delay } from "node:timers/promises";
import { Fleet, LAST_RELEASE } from "@patina/testkit";
import { MachinePuts } from "../../machine-puts.ts";
import { type Cost, costOf } from "../../meters/cost.ts";
import { closedLoopRate, pacedLatencies } from "../../pacing.ts";
import { type Figure, figure, figureAlone } from "../../report.ts";
import { interleave } from "../../rounds.ts";
import type { SuiteOptions } from "../suite.ts";
import { besideRelease, regionOf, type Release, releases, TODAY } from "./releases.ts";

const PER_SECOND = 500;
const IN_FLIGHT = 64;
const ROWS = 100_000;
/** Until then the agents compare as often as after a change, and threads that their start has needed still run. */
const CALM_MS = 50_000;

interface Measures {
  readonly idle: Cost;
  readonly changes: readonly Cost[];
  readonly rates: readonly number[];
}

/** Today's agents must match the baseline release, apart from the noise between two runs. */
const RATIO_MIN = 0.8;

export async function threeAgentsFigures(options: SuiteOptions): Promise<Figure[]> {
  const all = await withRegions(releases(), async (fleets) => measure(fleets, options));
  const perChange = (key: "cpuMs" | "diskBytes", unit: number): number[][] =>
    all.map(({ changes }) => changes.map((cost) => cost[key] / unit / (cost.seconds * PER_SECOND)));
  const noWorse = { goal: { of: "ratio", atLeast: RATIO_MIN } } as const;
  const [memory = [], earlierMemory] = all.map(({ idle }) => [idle.rssMib]);
  return [
    ...besideRelease(
      "3 idle agents: processor",
      "% of a core",
      all.map(({ idle }) => [shareOf(idle)]),
      noWorse,
    ),
    ...besideRelease(
      "3 idle agents: wake-ups",
      "1/s",
      all.map(({ idle }) => [idle.wakeUps / idle.seconds]),
    ),
    figureAlone({ name: "3 idle agents: memory (RSS)", unit: "MiB", values: memory }, { of: "value", atMost: 75 }),
    ...(earlierMemory ? [figure({ name: `the same, ${LAST_RELEASE}`, unit: "MiB", values: earlierMemory })] : []),
    ...besideRelease("a change at 500/s from one writer: a receiver's processor", "ms", perChange("cpuMs", 1), noWorse),
    ...besideRelease(
      "a change at 500/s from one writer: a receiver's disk",
      "kB",
      perChange("diskBytes", 1000),
      noWorse,
    ),
    ...besideRelease(
      "writes with 64 in flight",
      "1/s",
      all.map(({ rates }) => rates),
      { better: "more", ...noWorse },
    ),
  ];
}

/** As many idle agents as two cores can start within minutes. */
export async function manyAgentsFigures({ isQuick }: SuiteOptions): Promise<Figure[]> {
  const size = isQuick ? 5 : 100;
  const idle = await Fleet.with(regionOf(TODAY, size), async (fleet) => idleCost(fleet, isQuick));
  return [
    figure({ name: `${size} idle agents: processor`, unit: "% of a core", values: [shareOf(idle)] }),
    figure({ name: `${size} idle agents: memory (RSS)`, unit: "MiB", values: [idle.rssMib] }),
  ];
}

export function shareOf({ cpuMs, seconds }: Cost): number {
  return cpuMs / seconds / 10;
}

async function idleCost({ workers }: Fleet, isQuick: boolean): Promise<Cost> {
  await delay(isQuick ? 0 : CALM_MS);
  return costOf(
    workers.map(({ pid }) => pid),
    async () => delay(isQuick ? 1000 : 20_000),
  );
}

/** A region of three for each release, all running at once. */
async function withRegions<T>(
  [release, ...others]: readonly Release[],
  use: (fleets: readonly Fleet[]) => Promise<T>,
): Promise<T> {
  if (release === undefined) return use([]);
  return Fleet.with(regionOf(release, 3), async (first) => withRegions(others, async (rest) => use([first, ...rest])));
}

async function measure(fleets: readonly Fleet[], { isQuick, rng }: SuiteOptions): Promise<Measures[]> {
  const idles = await Promise.all(fleets.map(async (fleet) => idleCost(fleet, isQuick)));
  const writers = fleets.map((fleet) => new Writer(fleet));
  const [rounds, seconds] = isQuick ? [1, 0.5] : [3, 4];
  const inTurns = async <T>(turn: (writer: Writer) => Promise<T>): Promise<Record<string, T[]>> =>
    interleave(Object.fromEntries(writers.map((writer, n) => [n, async () => turn(writer)])), { rounds, rng });
  for (const writer of writers) await writer.fill(isQuick ? 1000 : ROWS);
  for (const writer of writers) await writer.rate(2 * seconds); // The rate triples while V8 compiles the code.
  const rates = await inTurns(async (writer) => writer.rate(seconds / 2));
  const changes = await inTurns(async (writer) => writer.receiversCost(seconds));
  for (const writer of writers) writer.close();
  return idles.map((idle, n) => ({ idle, rates: rates[n] ?? [], changes: changes[n] ?? [] }));
}

/** Changes one column of machines all over the table, at the first agent. */
class Writer {
  readonly #fleet: Fleet;
  readonly #puts: MachinePuts;
  #rows = 0;
  #written = 0;

  constructor(fleet: Fleet) {
    this.#fleet = fleet;
    this.#puts = new MachinePuts(fleet.host("iad-1").plainApi);
  }

  async fill(rows: number): Promise<void> {
    for (; this.#rows < rows; this.#rows += 1000)
      await this.#puts.put(Array.from({ length: 1000 }, (_, n) => this.#machine(this.#rows + n)));
    await this.#fleet.untilEqual("iad");
  }

  async rate(seconds: number): Promise<number> {
    const rate = await closedLoopRate(async () => this.#put(), IN_FLIGHT, seconds);
    await this.#fleet.untilEqual("iad");
    return rate;
  }

  /** Includes a time after the last change, in which the agents write their logs back. */
  async receiversCost(seconds: number): Promise<Cost> {
    const receivers = this.#fleet.workers.slice(1).map(({ pid }) => pid);
    const cost = await costOf(receivers, async () => {
      await pacedLatencies(async () => this.#put(), PER_SECOND, seconds);
      await delay(seconds * 625);
    });
    return { ...cost, seconds };
  }

  close(): void {
    this.#puts.close();
  }

  async #put(): Promise<number> {
    await this.#puts.put(this.#machine((++this.#written * 7919) % this.#rows));
    return performance.now();
  }

  #machine(n: number): object {
    return { id: `machine-${n}`, app: `app-${n >> 2}`, state: "started", updated_ms: this.#written };
  }
}
