/**
 * Measures the time from a write at one agent until a client sees it at another one. Three secured agents on loopback are
 * compared with etcd, whose servers do not encrypt their traffic, and with a pipeline of only Node and SQLite. The
 * agents count the bytes sent per change.
 */
import { must } from "@patina/base";
import { isInstalled } from "@patina/base/testing";
import { type Delivery, LOST_AFTER_MS, pacedLatencies, within } from "../../pacing.ts";
import { ETCD_SERVER, EtcdCluster } from "../../peers/etcd.ts";
import { MinimalPipeline } from "../../subjects/minimal-pipeline.ts";
import { RealAgents } from "../../subjects/real-agents.ts";
import { type Figure, figure, type Measured, unmeasured } from "../../report.ts";
import { interleave, percentile, type Turn } from "../../rounds.ts";
import type { SuiteOptions } from "../suite.ts";

const VALUE_BYTES = 400;
const AGENTS = "put at an agent → seen at another";
const BARE = "the same way with nothing on it but Node and SQLite";
const RATES = [20, 200, 1000] as const;
const BYTES_AT_RATE = 200;

/** The warm-up deliveries are not counted, so that running processes are measured and not starting ones. */
const FULL = { rounds: 5, seconds: 4, warmUps: 3000 };
const QUICK = { rounds: 1, seconds: 0.5, warmUps: 50 };
const WARM_UP_LANES = 8;

interface Contender {
  readonly name: string;
  readonly deliver: Delivery;
}

export async function latencyFigures({ isQuick, dir, rng }: SuiteOptions): Promise<Figure[]> {
  const { rounds, seconds, warmUps } = isQuick ? QUICK : FULL;
  const closing: (() => Promise<void>)[] = [];
  try {
    const agents = await RealAgents.start(3, VALUE_BYTES);
    closing.push(() => agents.stop());
    const bare = await MinimalPipeline.start(dir, VALUE_BYTES);
    closing.push(() => bare.stop());
    const peers: Contender[] = [{ name: BARE, deliver: (n) => bare.deliver(n) }];
    if (isInstalled(ETCD_SERVER)) {
      const etcd = await EtcdCluster.start(dir, VALUE_BYTES);
      closing.push(() => etcd.stop());
      peers.push({ name: "etcd put → watched at another", deliver: (n) => etcd.deliver(n) });
    }
    for (const each of [{ name: AGENTS, deliver: (n: number) => agents.deliver(n) }, ...peers])
      await warmUp(each, warmUps);
    const figures: Figure[] = [];
    for (const rate of RATES) {
      const paced = new PacedContenders(agents, peers, rate);
      const measured = await interleave(paced.turns(seconds), { rounds, rng });
      figures.push(...paced.figures(measured));
    }
    return isInstalled(ETCD_SERVER) ? figures : [...figures, unmeasured(`${ETCD_SERVER}: absent`)];
  } finally {
    for (const close of closing.reverse()) await close();
  }
}

/** Every delivery has a new number, so that a late one cannot be taken for another. */
let numbered = 1;

async function warmUp({ name, deliver }: Contender, deliveries: number): Promise<void> {
  const first = (numbered += 1_000_000);
  let started = 0;
  const lane = async (): Promise<void> => {
    while (started < deliveries) await within(LOST_AFTER_MS, deliver(first + started++), `${name}: a warm-up`);
  };
  await Promise.all(Array.from({ length: WARM_UP_LANES }, lane));
}

class PacedContenders {
  readonly #agents: RealAgents;
  readonly #peers: readonly Contender[];
  readonly #rate: number;
  readonly #bytesPerChange: number[] = [];

  constructor(agents: RealAgents, peers: readonly Contender[], rate: number) {
    this.#agents = agents;
    this.#peers = peers;
    this.#rate = rate;
  }

  turns(seconds: number): Record<string, Turn<number[]>> {
    const paced = ({ deliver }: Contender): Turn<number[]> => {
      return () => {
        const first = (numbered += 1_000_000);
        return pacedLatencies((n) => deliver(first + n), this.#rate, seconds);
      };
    };
    const agents = paced({ name: AGENTS, deliver: (n) => this.#agents.deliver(n) });
    const counted: Turn<number[]> = async (round) => {
      const before = await this.#agents.sentBytes();
      const latencies = await agents(round);
      this.#bytesPerChange.push(((await this.#agents.sentBytes()) - before) / latencies.length);
      return latencies;
    };
    return Object.fromEntries([[AGENTS, counted], ...this.#peers.map((it) => [it.name, paced(it)] as const)]);
  }

  figures(measured: Readonly<Record<string, number[][]>>): Figure[] {
    const figures = [0.5, 0.99].flatMap((share) => {
      const of = (name: string): Measured => {
        const values = must(measured[name], name).map((latencies) => percentile(latencies, share));
        return { name: `${name}, p${share * 100} at ${this.#rate}/s`, unit: "ms", values };
      };
      const goal = { of: "ratio", atLeast: 1 } as const;
      const versusPeers = this.#peers.map(({ name }) => {
        const isJudged = share === 0.99 && name !== BARE;
        return figure(of(AGENTS), { versus: of(name), better: "less", ...(isJudged ? { goal } : {}) });
      });
      return [...this.#peers.map(({ name }) => figure(of(name))), ...versusPeers];
    });
    if (this.#rate !== BYTES_AT_RATE) return figures;
    const wire = { unit: "B", values: this.#bytesPerChange };
    return [
      ...figures,
      figure({ name: `sent per ${VALUE_BYTES}-byte change by three agents, at ${this.#rate}/s`, ...wire }),
    ];
  }
}
