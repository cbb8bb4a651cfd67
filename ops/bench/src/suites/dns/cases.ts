/** What one round of each case measures. */
import { setTimeout as delay } from "node:timers/promises";
import { STRACE } from "@patina/testkit";
import { DNSPERF, loadDns } from "../../load/generators.ts";
import { askedWhile } from "../../load/steady-questions.ts";
import { MachinePuts } from "../../machine-puts.ts";
import { cpuMsOf } from "../../meters/process-tree.ts";
import type { Consul } from "../../peers/consul.ts";
import type { Measured } from "../../report.ts";
import { secondsOf } from "../../rounds.ts";
import { type Case, machineOf } from "../busy/cases.ts";
import { playAtConsul } from "../busy/others.ts";
import type { BusyRegion } from "../busy/patina.ts";
import { measuresOf, type Outcome } from "../busy/suite.ts";
import { askOnce, type KnownNames } from "./names.ts";

/** The names are known already, so only the asking process has to warm up. */
const PACE = { warmUpMs: 800 };
const STEADY_PER_SECOND = 10_000;
const IN_FLIGHT = 32;
/** The amount of work for each second of a round, in the cases that run as fast as they can. */
const WORK = { writes: 80, blocks: 3 };
const SHOWN = /(DNS|HTTP) (p99|lost)$/;

export interface Round {
  readonly name: string;
  readonly seconds: number;
  readonly dir: string;
  readonly known: KnownNames;
}

type Measure<Subjects extends unknown[]> = (round: Round, ...subjects: Subjects) => Promise<Measured[]>;

export interface DnsCase {
  readonly name: string;
  /** Of one round. */
  readonly seconds: number;
  readonly syncMs?: number;
  readonly needs?: string;
  readonly p99MsMax?: number;
  readonly patina: Measure<[BusyRegion]>;
  readonly consul?: Measure<[client: Consul, server: Consul]>;
  readonly coreDns?: Measure<[]>;
}

function shown(name: string, outcome: Outcome): Measured[] {
  return measuresOf(name, outcome).filter((it) => SHOWN.test(it.name));
}

function atEveryServer(measure: Measure<[]>): Pick<DnsCase, "patina" | "consul" | "coreDns"> {
  return { patina: measure, consul: measure, coreDns: measure };
}

function during(work: Case["work"]): DnsCase["patina"] {
  return async (round, region) =>
    shown(round.name, await region.askWhile(await region.prepare({ ...round, work }), PACE));
}

function duringWrites(syncMs: number): Omit<DnsCase, "name" | "seconds"> {
  const work = "writes here";
  return {
    syncMs,
    ...(syncMs > 0 && { needs: STRACE }),
    patina: during(work),
    consul: async (round, client, server) =>
      shown(round.name, await playAtConsul({ ...round, work, syncMs }, client, server, PACE)),
  };
}

async function peakRate({ name, seconds, dir, known }: Round): Promise<Measured[]> {
  const target = { address: known.address, questions: known.names.map((it) => `${it} A`) };
  const load = await loadDns(target, { dir, inFlight: IN_FLIGHT, durationMs: seconds * 1000 });
  return [
    { name, unit: "answers/s", values: [load.answers / load.seconds] },
    { name: `${name}: DNS lost`, unit: "%", values: [(load.failures * 100) / (load.answers + load.failures)] },
  ];
}

async function steadyRate({ name, seconds, known }: Round): Promise<Measured[]> {
  const questions = { dns: known, dnsPerSecond: STEADY_PER_SECOND, ...PACE };
  return shown(name, { ...(await askedWhile(questions, async () => delay(seconds * 1000))), writes: [] });
}

/** Each write waits for the previous one, so that no two share a commit or a refresh of the name. */
function writeCost(machines: number): DnsCase["patina"] {
  return async ({ name, seconds }, region) => {
    const { asked } = region;
    const [app, puts, writes] = [`size-${machines}`, new MachinePuts(asked.plainApi), WORK.writes * seconds];
    const rowOf = (n: number) => ({
      ...machineOf(n),
      id: `${app}-${n % machines}`,
      app,
      worker: asked.name,
      state: "started",
    });
    await puts.put(Array.from({ length: machines }, (_, n) => rowOf(n)));
    await askOnce(asked.dns, [app]);
    await region.untilQuiet();
    const beforeMs = cpuMsOf(asked.pid);
    for (let n = 0; n < writes; n++) await puts.put(rowOf(machines + n));
    puts.close();
    return [{ name: `${name}: processor time`, unit: "ms", values: [(cpuMsOf(asked.pid) - beforeMs) / writes] }];
  };
}

/** The worker takes the rows as fast as it can, while its DNS and `/endpoints` are being asked. */
async function bulkRate({ name, seconds }: Round, region: BusyRegion): Promise<Measured[]> {
  const [blocks, puts] = [
    region.newBlocks(WORK.blocks * seconds, region.asked),
    new MachinePuts(region.asked.plainApi),
  ];
  const values: number[] = [];
  const load = async (): Promise<void> => {
    for (const block of blocks) await puts.put(block);
  };
  await region.askWhile(async () => void values.push(blocks.flat().length / (await secondsOf(load))), PACE);
  puts.close();
  return [{ name, unit: "rows/s", values }];
}

/** In the order of the run. Bulk loads leave their rows behind, and slow disks need a restart. */
export const CASES: readonly DnsCase[] = [
  { name: "peak", seconds: 2, needs: DNSPERF, ...atEveryServer(peakRate) },
  { name: "10000-a-second", seconds: 2, ...atEveryServer(steadyRate) },
  { name: "writes", seconds: 4, p99MsMax: 3, ...duringWrites(0) },
  { name: "write-cost", seconds: 2, patina: writeCost(10) },
  { name: "write-cost-900", seconds: 2, patina: writeCost(900) },
  { name: "bulk-load", seconds: 2, p99MsMax: 5, patina: during("bulk load") },
  { name: "bulk-rate", seconds: 2, patina: bulkRate },
  { name: "syncs-50ms", seconds: 3, p99MsMax: 5, ...duringWrites(50) },
  { name: "syncs-2s", seconds: 3, p99MsMax: 5, ...duringWrites(2000) },
];
