/**
 * Patina beside the program `corrosion`, if it is on the PATH. Each round starts new agents of one system, then of the other, and gives
 * both the same work through the same client. Patina syncs each acknowledged write to disk, and Corrosion does not.
 */
import { setTimeout as delay } from "node:timers/promises";
import { messageOf, must } from "@patina/base";
import { isInstalled } from "@patina/base/testing";
import { until } from "@patina/testkit";
import { cpuMsOf, memoryMibOf } from "../../meters/process-tree.ts";
import { closedLoopRate } from "../../pacing.ts";
import { CORROSION } from "../../peers/corrosion.ts";
import { type Figure, figure, unmeasured } from "../../report.ts";
import { median } from "../../rounds.ts";
import { withScratch } from "../../scratch.ts";
import { putMachine, SqlAgents, type System } from "../../subjects/sql-agents.ts";
import { manyQueries } from "../live/many-queries.ts";
import { measuredOf, NumberedWrites, type Reading, spreadOf } from "../live/readings.ts";
import type { SuiteOptions } from "../suite.ts";

const FULL = { rounds: 3, seconds: 4, rows: 100_000 };
const QUICK = { rounds: 1, seconds: 0.5, rows: 2000 };
const NOTICED_WITHIN_MS = 120_000;

type Work = readonly [name: string, agents: number, work: (cluster: SqlAgents) => Promise<Reading[]>];

export async function corrosionFigures({ isQuick, rng }: SuiteOptions): Promise<Figure[]> {
  if (!isInstalled(CORROSION)) return [unmeasured(`${CORROSION}: absent`)];
  const { rounds, seconds, rows } = isQuick ? QUICK : FULL;
  const works: readonly Work[] = [
    ["idling and latency", 3, async (it) => [...(await idle(it, seconds)), ...(await latencies(it, seconds))]],
    ["throughput", 3, async (it) => throughput(it, seconds)],
    ["catching up", 3, async (it) => catchingUp(it, rows)],
    ["many live queries", 2, async (it) => manyQueries(it, 1, seconds)],
  ];
  const figures: Figure[] = [];
  for (const work of works) figures.push(...(await compare(work, rounds, rng)));
  return figures;
}

async function compare([name, agents, work]: Work, rounds: number, rng: SuiteOptions["rng"]): Promise<Figure[]> {
  const readings: Record<System, Reading[]> = { Patina: [], Corrosion: [] };
  for (let round = 0; round < rounds; round++) {
    for (const system of rng.shuffle<System>(["Patina", "Corrosion"])) {
      try {
        readings[system].push(...(await withScratch(async (dir) => SqlAgents.with(system, dir, agents, work))));
      } catch (thrown) {
        // Corrosion can fall behind on slow cores. That must not discard the other figures of the suite.
        if (system === "Patina") throw thrown;
        return [unmeasured(`${name}: Corrosion failed: ${messageOf(thrown)}`)];
      }
    }
  }
  const theirs = measuredOf(readings.Corrosion, "Corrosion: ");
  return measuredOf(readings.Patina, "Patina: ").flatMap((ours, i) => {
    const versus = must(theirs[i], "the same reading");
    return [figure(versus), figure(ours, { versus, better: ours.unit === "/s" ? "more" : "less" })];
  });
}

async function idle(cluster: SqlAgents, seconds: number): Promise<Reading[]> {
  await delay(seconds * 1000); // The work of the start is not counted.
  const beforeMs = cpuMsOf(cluster.service(1).pid);
  await delay(seconds * 2000);
  return [
    ["an idle agent, processor", "%", (cpuMsOf(cluster.service(1).pid) - beforeMs) / (seconds * 20)],
    ["an idle agent, memory", "MiB", memoryMibOf(cluster.service(1).pid)],
  ];
}

async function latencies(cluster: SqlAgents, seconds: number): Promise<Reading[]> {
  const writes = new NumberedWrites(cluster.client(0));
  await cluster.client(1).follow(["SELECT id, n FROM machines", []], writes.onSeen);
  await writes.paced((n) => putMachine(n, n), 500, seconds); // Warms up.
  const readings: Reading[] = [];
  for (const rate of [20, 200, 1000]) {
    const { seenMs, acknowledgedMs } = await writes.paced((n) => putMachine(n, n), rate, seconds);
    readings.push(...spreadOf(`write → live query at another agent, ${rate}/s`, seenMs));
    readings.push([`write acknowledged, ${rate}/s`, "ms", median(acknowledgedMs)]);
  }
  return readings;
}

async function throughput(cluster: SqlAgents, seconds: number): Promise<Reading[]> {
  let row = 0;
  const rateOf = async (length: number, inFlight: number): Promise<number> => {
    const write = async (): Promise<void> =>
      cluster.client(0).transact(Array.from({ length }, () => putMachine(row++, 0)));
    return length * (await closedLoopRate(write, inFlight, seconds));
  };
  await rateOf(1, 8); // Warms up.
  return [
    ["writes, one after the other", "/s", await rateOf(1, 1)],
    ["writes, 64 in flight", "/s", await rateOf(1, 64)],
    ["rows in transactions of 100, 4 in flight", "/s", await rateOf(100, 4)],
  ];
}

async function catchingUp(cluster: SqlAgents, rows: number): Promise<Reading[]> {
  const secondsUntilAlive = async (count: number): Promise<number> =>
    (await until(`${count} others are alive`, async () => (await cluster.aliveAt(0)) === count, NOTICED_WITHIN_MS)) /
    1000;
  await cluster.service(2).kill();
  const readings: Reading[] = [["a killed agent no longer counts as alive", "s", await secondsUntilAlive(1)]];
  const beganMs = performance.now();
  await cluster.load(rows, (row) => putMachine(row, 0));
  readings.push([`${rows.toLocaleString("en-US")} rows written`, "s", (performance.now() - beganMs) / 1000]);
  readings.push(["until the second agent has them", "s", (await cluster.copied(1)) / 1000]);
  cluster.service(2).launch();
  readings.push(["until an agent that was down has them", "s", (await cluster.copied(2)) / 1000]);
  readings.push(["memory of an agent with them", "MiB", memoryMibOf(cluster.service(1).pid)]);
  await secondsUntilAlive(2);
  cluster.service(2).freeze();
  return [...readings, ["a frozen agent no longer counts as alive", "s", await secondsUntilAlive(1)]];
}
