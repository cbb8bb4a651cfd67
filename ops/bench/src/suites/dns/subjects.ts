/** The compared servers. Each is set up once, when the first case needs it, and has the same apps. */
import { execFileSync } from "node:child_process";
import { setTimeout as delay } from "node:timers/promises";
import { isInstalled } from "@patina/base/testing";
import { buildRelease, DEFAULT_APP, Fleet } from "@patina/testkit";
import { memoryMibOf } from "../../meters/process-tree.ts";
import { CONSUL, type Consul, CONSUL_DOMAIN } from "../../peers/consul.ts";
import { COREDNS, startCoreDns } from "../../peers/coredns.ts";
import { Servers } from "../../peers/servers.ts";
import { askedApps, machineOf } from "../busy/cases.ts";
import { startClientWithSyncs, startFilledConsul } from "../busy/others.ts";
import { busyFleet, BusyRegion } from "../busy/patina.ts";
import type { SuiteOptions } from "../suite.ts";
import type { DnsCase, Round } from "./cases.ts";
import { type Sample, TODAY } from "./figures.ts";
import { askOnce, type KnownNames } from "./names.ts";

const FULL = { rows: 20_000, rounds: 3, secondsMax: Infinity, idleMs: 30_000 };
const QUICK = { rows: 2000, rounds: 1, secondsMax: 1, idleMs: 1000 };

export class Subjects {
  readonly #options: SuiteOptions;
  readonly #size: typeof FULL;
  readonly #releases: ReadonlyMap<string, string | undefined>;
  readonly #servers = new Servers();
  readonly #fleets: Fleet[] = [];
  readonly #regions = new Map<string, BusyRegion>();
  #consul: Promise<Consul> | undefined;
  #coreDns: ReturnType<typeof startCoreDns> | undefined;

  constructor(options: SuiteOptions) {
    this.#options = options;
    this.#size = options.isQuick ? QUICK : FULL;
    this.#releases = new Map([
      [TODAY, undefined],
      [options.beside, buildRelease(options.beside)],
    ]);
  }

  /** Uses new fleets, with one worker for each round. Both run at once, so that they share Node's pages alike. */
  async *idleMemory(): AsyncGenerator<Sample> {
    const { rounds, idleMs } = this.#size;
    const fleets = new Map<string, Fleet>();
    try {
      for (const [who, release] of this.#releases) fleets.set(who, await Fleet.start(busyFleet(release, rounds)));
      for (const { machines, workers } of fleets.values()) {
        await machines.spread(DEFAULT_APP, workers.length, workers);
        for (const { dns } of workers) await askOnce(dns, [DEFAULT_APP]);
      }
      await delay(idleMs);
      for (const [who, { workers }] of fleets) {
        const values = workers.map(({ pid }) => memoryMibOf(pid));
        yield { who, measures: [{ name: "memory: PSS of an idle worker", unit: "MiB", values }] };
      }
    } finally {
      for (const fleet of fleets.values()) await fleet.stop();
    }
  }

  async *measure(it: DnsCase): AsyncGenerator<Sample> {
    yield* this.#atPatina(it);
    if (isInstalled(COREDNS)) yield* this.#atCoreDns(it);
    if (isInstalled(CONSUL)) yield* this.#atConsul(it);
  }

  async stop(): Promise<void> {
    await this.#servers.stop();
    for (const fleet of this.#fleets) {
      await fleet.killAgents(); // A stop would take long on a slow disk.
      await fleet.stop();
    }
  }

  /** The two releases take turns, so that other load on the machine affects both. */
  async *#atPatina(it: DnsCase): AsyncGenerator<Sample> {
    const [{ rng }, { rows, rounds }] = [this.#options, this.#size];
    for (const [who, release] of this.#releases) {
      if (this.#regions.has(who)) continue;
      const fleet = await Fleet.start(busyFleet(release));
      this.#fleets.push(fleet);
      this.#regions.set(who, await BusyRegion.fill(fleet, { release, rows, rng }));
    }
    const regions = [...this.#regions.values()];
    await Promise.all(regions.map(async (region) => region.setDisk(it.syncMs ?? 0)));
    for (let round = 0; round < rounds; round++) {
      for (const [who, region] of rng.shuffle([...this.#regions])) {
        const known = await askOnce(region.asked.dns);
        await Promise.all(regions.map(async (each) => each.untilQuiet()));
        yield { who, measures: await it.patina(this.#roundOf(it, known), region) };
      }
    }
  }

  async *#atCoreDns(it: DnsCase): AsyncGenerator<Sample> {
    if (it.coreDns === undefined) return;
    const { rows, rounds } = this.#size;
    const machines = Array.from({ length: rows }, (_, n) => machineOf(n));
    const { dns } = await (this.#coreDns ??= startCoreDns(this.#servers, this.#options.dir, machines));
    const [who, round] = [versionOf(COREDNS), this.#roundOf(it, await askOnce(dns))];
    for (let n = 0; n < rounds; n++) yield { who, measures: await it.coreDns(round) };
  }

  /** The client agent is stopped after each case, because its backlog of writes would disturb the next one. */
  async *#atConsul(it: DnsCase): AsyncGenerator<Sample> {
    if (it.consul === undefined) return;
    const [{ dir }, { rows, rounds }, clients] = [this.#options, this.#size, new Servers()];
    const server = await (this.#consul ??= startFilledConsul(this.#servers, dir, rows));
    try {
      const client = await startClientWithSyncs(clients, dir, server, it.syncMs ?? 0);
      const [who, round] = [versionOf(CONSUL), this.#roundOf(it, await askOnce(client.dns, askedApps, CONSUL_DOMAIN))];
      for (let n = 0; n < rounds; n++) yield { who, measures: await it.consul(round, client, server) };
    } finally {
      await clients.stop();
    }
  }

  #roundOf({ name, seconds }: DnsCase, known: KnownNames): Round {
    return { name, known, dir: this.#options.dir, seconds: Math.min(seconds, this.#size.secondsMax) };
  }
}

/** Such as `Consul v1.7.3`. */
function versionOf(program: string): string {
  return execFileSync(program, ["--version"], { encoding: "utf8" }).split("\n")[0] ?? program;
}
